// Package remote lets a training loop in another process train for an agent. docs/reference/TRAINER.md describes
// the protocol. Listener and Trainer are the agent's side, and Client is a minimal client.
package remote

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"

	"github.com/starling-ml/starling/internal/frame"
	"github.com/starling-ml/starling/train/tensor"
)

// Version is the version of the protocol.
const Version = 1

// Limits of a message.
const (
	maxBody  = 4 << 20
	maxState = 4 << 30
)

// Message is a message in either direction. Its kind determines which fields are set.
type Message struct {
	Kind string `json:"kind"`

	Version    int           `json:"version,omitempty"`
	Parameters string        `json:"parameters,omitempty"`
	Tensors    []tensor.Spec `json:"tensors,omitempty"`
	Software   string        `json:"software,omitempty"`
	PID        int           `json:"pid,omitempty"`
	Release    string        `json:"release,omitempty"` // attach: version of the Python package; welcome: of the agent

	tensor.Identity
	Ignored   []string `json:"ignored,omitempty"`   // attach: tensors that the client has, but neither declares nor hashes
	Inferred  []string `json:"inferred,omitempty"`  // attach: tensors whose policy the run may override
	Export    bool     `json:"export,omitempty"`    // attach: the client has an export message; welcome: it must send it
	Described bool     `json:"described,omitempty"` // welcome: the agent has read the base

	Copy    []string `json:"copy,omitempty"`    // attach, buffers: see Trainer.Copies and Trainer.SaveBuffers
	Buffers bool     `json:"buffers,omitempty"` // attach: the client answers collect

	Steps  *int               `json:"steps,omitempty"` // nil: 1
	Loss   *float64           `json:"loss,omitempty"`
	Values map[string]float64 `json:"values,omitempty"`
	Done   bool               `json:"done,omitempty"`
	Given  bool               `json:"given,omitempty"` // the parameters are in the memory

	NotFinite []string `json:"not_finite,omitempty"` // log: the figures that are NaN or infinite

	LossNotFinite bool `json:"loss_not_finite,omitempty"` // step: Loss is omitted because it is NaN or infinite

	Asynchronous bool    `json:"asynchronous,omitempty"` // attach: see Trainer.Asynchronous; welcome: the agent knows it
	Waited       float64 `json:"waited,omitempty"`       // given: seconds that the copy waited for the device's steps

	Run     string  `json:"run,omitempty"`
	Peer    string  `json:"peer,omitempty"`
	Name    string  `json:"name,omitempty"`
	Seed    uint64  `json:"seed,omitempty"`
	Bytes   int64   `json:"bytes,omitempty"`
	Offsets []int64 `json:"offsets,omitempty"`
	Path    string  `json:"path,omitempty"`
	First   bool    `json:"first,omitempty"` // save: the model has no steps yet

	InPlace bool          `json:"in_place,omitempty"` // attach: the client supports it; welcome: it is in use
	Reader  bool          `json:"reader,omitempty"`   // likewise, for a reader and the message add
	Resumed *uint64       `json:"resumed,omitempty"`  // attach: the client's last step on an earlier connection
	Last    bool          `json:"last,omitempty"`
	Abort   bool          `json:"abort,omitempty"`
	Spans   []tensor.Span `json:"spans,omitempty"`

	Result  string `json:"result,omitempty"`  // welcome: see Config.Result
	Batches uint32 `json:"batches,omitempty"` // step: fingerprint of the client's batches
	Split   uint32 `json:"split,omitempty"`   // step: fingerprint of the client's split of the data

	Clocked bool    `json:"clocked,omitempty"` // welcome: see Config.Clocked
	Total   uint64  `json:"total,omitempty"`   // step: see Step
	Rate    float64 `json:"rate,omitempty"`
	Stride  int     `json:"stride,omitempty"`
	From    uint64  `json:"from,omitempty"`

	Sharing bool  `json:"sharing,omitempty"` // welcome: see Config.Sharing
	Sums    bool  `json:"sums,omitempty"`    // welcome: see Config.Sums
	Batch   Batch `json:"batch,omitzero"`    // step: see Step

	Audits     bool `json:"audits,omitempty"`      // welcome: the agent takes samples on the connection for sums
	SkipsTurns bool `json:"skips_turns,omitempty"` // welcome: see Config.SkipsTurns

	Limit Limit `json:"limit,omitzero"` // step: see Step
	Epoch Epoch `json:"epoch,omitzero"`

	*Place

	Why  string `json:"why,omitempty"`
	Code Code   `json:"code,omitempty"`
	Text string `json:"text,omitempty"`

	Blob []byte `json:"-"`

	spooled *os.File // the state of a bye, if it is not in Blob
}

// Place is a peer's position in its run, and the data on which it trains.
type Place struct {
	Step  uint64 `json:"step"`
	Round uint64 `json:"round"`
	Data  *Data  `json:"data,omitempty"` // nil if unchanged

	// A run with a clock sets these for the next step.
	Clock   *float64 `json:"clock,omitempty"`   // the run's position, in steps of the script as written
	Advance float64  `json:"advance,omitempty"` // by which the step is expected to move it
	Gain    float64  `json:"gain,omitempty"`    // factor on the learning rate
	Portion *Portion `json:"portion,omitempty"` // set only by agents of release 0.4.0
	Missing *Parts   `json:"missing,omitempty"` // that no peer has trained; nil: unknown
	// Diverted says that this agent's last step was not on the script's own batch, so no earlier state leads here.
	Diverted bool `json:"diverted,omitempty"`
}

// Limit is a client's bound on the gain.
type Limit struct {
	Gain float64 `json:"gain"` // 0: there is none
	Why  string  `json:"why"`  // for the user, with the change that would allow more speed
}

// Parts is a set of parts of a training set.
type Parts struct {
	Key  uint32 `json:"key"`  // equal for clients that divide the same samples in the same way
	Bits string `json:"bits"` // bytes in hexadecimal; part i is bit i%8 of byte i/8
}

// Epoch describes a client's training set.
type Epoch struct {
	Samples uint64  `json:"samples"`
	Seen    uint64  `json:"seen"`  // distinct samples in the batches of the client's steps
	Steps   float64 `json:"steps"` // of the script as written, in which it reads all samples
	Parts   int     `json:"parts"`
	Missing Parts   `json:"missing"`
}

// Batch describes the batch of a client's last step.
type Batch struct {
	MicroBatches int    `json:"micro_batches"`
	Rows         int    `json:"rows,omitempty"`     // in all of them
	Splits       bool   `json:"splits,omitempty"`   // the client can train some of the rows of a micro-batch
	Sums         bool   `json:"sums,omitempty"`     // it has offered the batch on its connection for sums
	Position     uint64 `json:"position,omitempty"` // the clock after the step, if that was the script's own
	Missed       uint64 `json:"missed,omitempty"`   // rows that the run's sums have lacked so far
	// CannotSkip says that the client's loop takes every step from its first, so it cannot return after a restart.
	CannotSkip bool `json:"cannot_skip,omitempty"`
	// Methods is zero for a client of release 0.5.0 or earlier.
	Methods Methods `json:"methods,omitzero"`

	// The agent ignores these fields, which clients of release 0.4.0 send.
	Whole    bool    `json:"whole,omitempty"`    // it has trained the whole batch in place of its Portion
	Work     float64 `json:"work,omitempty"`     // seconds in forward and backward passes
	Momentum float64 `json:"momentum,omitempty"` // the share of the previous update that its optimizer keeps
}

// Methods counts the steps of the run's clock by how they have led to a client's state. It covers the steps of other
// peers whose state the client has taken, and those from before a restart.
type Methods struct {
	Sums       int `json:"sums"`        // the gradient was a sum over peers
	Rounded    int `json:"rounded"`     // the sums that were compressed
	FewestBits int `json:"fewest_bits"` // of any sum
	Alone      int `json:"alone"`       // one peer trained the script's whole batch
	Averaged   int `json:"averaged"`    // all others
}

// Portion is the range of the next batch that a client trains: Count of its Of equal parts, from index First on.
// Only agents of release 0.4.0 send one.
type Portion struct {
	First int `json:"first"`
	Count int `json:"count"`
	Of    int `json:"of"`
	// Rows says that the parts are rows. Otherwise the client rounds the range to micro-batches, and takes at least one.
	Rows bool `json:"rows,omitempty"`
	// Noise divides the gradient and the weight decay, and multiplies the learning rate.
	Noise float64 `json:"noise"`
	// Inexact says that the model is not the average of all peers' last steps.
	Inexact bool `json:"inexact,omitempty"`
}

// After returns the place after some steps.
func (p Place) After(steps int) Place {
	p.Step += uint64(steps)
	if p.Clock != nil {
		p.Clock = new(*p.Clock + float64(steps)*p.Advance)
	}
	return p
}

// Data is a peer's part of the pooled data.
type Data struct {
	Shards []int   `json:"shards"`
	Of     int     `json:"of"`
	Batch  float64 `json:"batch"` // size of a batch, as a multiple of the usual one

	// If peers lease shards, Pass is the number of the current pass over the data, and Skip the number of samples of
	// each shard that were already trained.
	Pass uint64 `json:"pass,omitempty"`
	Skip []int  `json:"skip,omitempty"`
}

// Code classifies the error that ended a connection.
type Code string

// Codes of errors.
const (
	CodeVersion Code = "version"
	CodeMessage Code = "message"
	CodeModel   Code = "model"
	CodeBusy    Code = "busy"
	CodeMemory  Code = "memory"
	CodeValues  Code = "values"

	codeStopped Code = "stopped"
)

// Error is an error that is sent to the other side.
type Error struct {
	Code Code
	Text string
}

// Error implements error.
func (e *Error) Error() string { return e.Text }

func refuse(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Text: fmt.Sprintf(format, args...)}
}

// Write writes a message.
func (m Message) Write(out io.Writer) error {
	err := m.writeHead(out, int64(len(m.Blob)))
	if err == nil && len(m.Blob) > 0 {
		_, err = out.Write(m.Blob)
	}
	return err
}

// writeFrom writes a message whose blob is the next size bytes of r.
func (m Message) writeFrom(out io.Writer, r io.Reader, size int64) error {
	if size < 0 {
		return fmt.Errorf("%s with a blob of %d bytes", m.Kind, size)
	}
	if err := m.writeHead(out, size); err != nil {
		return err
	}
	return copyBlob(out, r, size)
}

// writeHead writes the lengths and the JSON body, which precede a blob of the given size.
func (m Message) writeHead(out io.Writer, size int64) error {
	head, err := frame.Head(m, uint64(size))
	if err == nil {
		_, err = out.Write(head)
	}
	return err
}

// Read reads a message whose blob has at most limit bytes. It allocates memory as bytes arrive, not for the length that
// the header claims. It returns io.EOF if the input ends between two messages.
func Read(in io.Reader, limit int64) (Message, error) {
	m, size, err := readHead(in, limit)
	if err == nil {
		err = m.readRest(in, size, limit)
	}
	return m, err
}

// readHead reads a message without its blob, and returns the size of the blob.
func readHead(in io.Reader, limit int64) (Message, int64, error) {
	var m Message
	blob, err := frame.ReadHead(in, &m, maxBody)
	if invalid, ok := errors.AsType[frame.InvalidError](err); ok {
		return m, 0, refuse(CodeMessage, "%v", invalid)
	}
	if err != nil {
		return m, 0, err
	}
	return m, int64(blob), m.checkBlob(blob, limit)
}

func (m Message) checkBlob(size uint64, limit int64) error {
	if size > uint64(limit) {
		return refuse(CodeMessage, "%s with a blob of %d bytes: at most %d", m.Kind, size, limit)
	}
	return nil
}

// readRest reads the blob that follows the head.
func (m *Message) readRest(in io.Reader, size, limit int64) error {
	err := m.checkBlob(uint64(size), limit)
	if err == nil {
		m.Blob, err = readBlob(in, size)
	}
	return err
}

// readBlob reads size bytes. Its buffer starts at a megabyte, and doubles as bytes arrive.
func readBlob(in io.Reader, size int64) ([]byte, error) {
	var blob []byte
	for int64(len(blob)) < size {
		from := len(blob)
		next := int(min(size, int64(max(1<<20, 2*from))))
		grown := make([]byte, next)
		copy(grown, blob)
		blob = grown
		if _, err := io.ReadFull(in, blob[from:]); err != nil {
			return nil, unexpectedEOF(err)
		}
	}
	return blob, nil
}

func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// finite returns nil for NaN and infinity, which JSON cannot represent.
func finite(x float64) *float64 {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return nil
	}
	return &x
}

// figures returns the values of a log message, with NaN for those that are not finite.
func (m Message) figures() map[string]float64 {
	all := make(map[string]float64, len(m.Values))
	maps.Copy(all, m.Values)
	for _, name := range m.NotFinite {
		all[name] = math.NaN()
	}
	return all
}
