package remote

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-ml/starling/internal/shm"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

// The ways in which a trainer passes its parameters.
const (
	Shared = "shared" // the trainer computes in the shared memory
	Copied = "copied" // it copies them to the shared memory on request, as from a GPU
	Sent   = "sent"   // it sends them in messages, without shared memory
)

// Trainer is an attached training loop. Its methods must be called from one goroutine. All except Next and Close may be
// called only in the agent's turn, which begins with Next and ends with Go, RunAhead or Stop.
type Trainer struct {
	link   *link
	hello  Message
	layout tensor.Layout
	memory *shm.Memory

	base     []float32 // the parameters as they were last written
	fresh    bool      // the buffer holds the trainer's current parameters
	changed  bool      // the buffer was written in this turn
	left     bool      // the trainer has left, and the buffer holds its final parameters
	sentData *Data

	inPlace bool  // both sides use the in-place extension of the protocol
	slot    *slot // nil if the memory holds the whole model
	window  *tensor.Window
	opened  [2]int        // the range of the last Open
	spans   []tensor.Span // of that range
	written []tensor.Span // in this turn, if inPlace
	batch   batch
}

// Model returns the tensors that the trainer declared.
func (t *Trainer) Model() tensor.Layout { return t.layout }

// Resumed reports whether the client has trained in the mesh before and lost its agent, and the last step that it
// received. Its parameters and state are at least as recent as that step.
func (t *Trainer) Resumed() (step uint64, ok bool) {
	if t.hello.Resumed == nil {
		return 0, false
	}
	return *t.hello.Resumed, true
}

// String returns the trainer's process ID and software, for messages.
func (t *Trainer) String() string {
	var words []string
	if t.hello.PID != 0 {
		words = append(words, fmt.Sprintf("pid %d", t.hello.PID))
	}
	if t.hello.Software != "" {
		words = append(words, t.hello.Software)
	}
	return cmp.Or(strings.Join(words, " "), "without a name")
}

// Next waits until the trainer has done a step, and begins the agent's turn. An error of any method means
// that the trainer is gone.
func (t *Trainer) Next() (Step, error) { return t.NextWhile(nil) }

// Readable reports whether Open works during a step. The values are then the trainer's own, which it may be changing.
func (t *Trainer) Readable() bool {
	if t.hello.Reader {
		return t.link.hasReader()
	}
	return t.inPlace && t.SharesMemory()
}

// SharesMemory reports whether the trainer computes on the processor, with parameters that the agent has mapped.
func (t *Trainer) SharesMemory() bool { return t.hello.Parameters == Shared && !t.Asynchronous() }

// NextWhile is Next, and calls the functions that work delivers while it waits. They may call Readable and, if that
// reports true, Open, Gather and Batch.
func (t *Trainer) NextWhile(work <-chan func()) (Step, error) {
	m, done, err := t.link.next(work)
	if m.Kind == "bye" {
		t.left = m.Done && (t.hello.Parameters == Shared || m.Given && t.slot == nil && t.unpack(err))
		t.fresh = t.left
	}
	if err != nil {
		return done, t.explain(err)
	}
	t.fresh, t.changed = t.hello.Parameters == Shared, false
	t.opened, t.written = [2]int{}, t.written[:0]
	return done, t.receive(m.Blob)
}

// unpack removes the parameters from the blob of a bye, where they precede the state. It returns false if the blob is
// too short.
func (t *Trainer) unpack(err error) bool {
	var bye *Bye
	if t.hello.Parameters != Sent || !errors.As(err, &bye) {
		return t.hello.Parameters == Copied
	}
	if int64(len(bye.State)) < t.layout.Bytes {
		return false
	}
	bye.State = bye.State[copy(t.memory.Buffer, bye.State):]
	if len(bye.State) == 0 {
		bye.State = nil
	}
	return true
}

// Left reports whether the trainer has sent bye with its final parameters. Params and Kept then still return them.
func (t *Trainer) Left() bool { return t.left }

// Intact reports whether the trainer has gone and the last parameters that it provided are retained and finite.
func (t *Trainer) Intact() bool {
	return t.Gone() && t.Retained() && vec.Finite(t.layout.Read(t.memory.Buffer, t.base))
}

// receive stores parameters that arrived as a blob.
func (t *Trainer) receive(blob []byte) error {
	switch {
	case len(blob) == 0 && t.fresh:
	case t.slot != nil && len(blob) > 0:
		return t.link.end(refuse(CodeMessage, "step with a blob of %d bytes: wait for read", len(blob)))
	case t.hello.Parameters != Sent:
		if len(blob) > 0 {
			return t.link.end(refuse(CodeMessage, "parameters of %d bytes in a message: they belong in %s",
				len(blob), "the mapping"))
		}
	case int64(len(blob)) == t.layout.Bytes:
		copy(t.memory.Buffer, blob)
		t.fresh = true
	case len(blob) > 0:
		return t.link.end(refuse(CodeMessage, "parameters of %d bytes: %d are expected", len(blob), t.layout.Bytes))
	}
	return nil
}

// fetch updates the buffer with the trainer's current parameters.
func (t *Trainer) fetch() error {
	if t.fresh {
		return nil
	}
	blob, err := t.link.ask(Message{Kind: "give"}, "given")
	if err != nil {
		return t.explain(err)
	}
	if t.hello.Parameters == Copied {
		t.fresh = true
	} else if len(blob) == 0 {
		return t.link.end(refuse(CodeMessage, "given without parameters: %d bytes are expected", t.layout.Bytes))
	}
	return t.receive(blob)
}

// Params returns a copy of the parameters.
func (t *Trainer) Params() ([]float32, error) {
	if t.inPlace {
		params := make([]float32, t.layout.Params)
		return params, t.eachRange(func(lo int, x []float32) bool {
			copy(params[lo:], x)
			return false
		})
	}
	if err := t.fetch(); err != nil {
		return nil, err
	}
	return t.layout.Read(t.memory.Buffer, t.base), nil
}

// Initial returns a copy of the parameters with which a run starts. It refuses the trainer if one is not finite.
func (t *Trainer) Initial() ([]float32, error) {
	params, err := t.Params()
	if err != nil {
		return nil, err
	}
	for i, v := range params {
		if v-v != 0 {
			return nil, t.link.end(refuse(CodeValues, "tensor %q holds a value that is not finite: a run cannot begin with it",
				t.layout.Name(i)))
		}
	}
	return params, nil
}

// SetParams replaces the parameters. The caller must not modify params afterwards.
func (t *Trainer) SetParams(params []float32) error {
	if t.inPlace {
		return t.eachRange(func(lo int, x []float32) bool { return copy(x, params[lo:]) > 0 })
	}
	if !t.fresh { // local tensors and counters must keep their current values
		if err := t.fetch(); err != nil {
			return err
		}
	}
	t.layout.Write(t.memory.Buffer, params)
	t.base, t.changed = params, true
	return nil
}

// Move adds the difference to - from to the parameters.
func (t *Trainer) Move(from, to []float32) error {
	if t.inPlace {
		return t.eachRange(func(lo int, x []float32) bool {
			for i := range x {
				x[i] += to[lo+i] - from[lo+i]
			}
			return true
		})
	}
	if err := t.fetch(); err != nil {
		return err
	}
	if plain := t.layout.Plain(t.memory.Buffer); len(plain) == len(to) { // safe in place, because the trainer is waiting
		for i := range plain {
			plain[i] += to[i] - from[i]
		}
		t.base, t.changed = nil, true
		return nil
	}
	params := t.layout.Read(t.memory.Buffer, t.base)
	vec.Axpy(params, -1, from)
	vec.Axpy(params, 1, to)
	return t.SetParams(params)
}

// State returns the trainer's own state, such as that of its optimizer.
func (t *Trainer) State() ([]byte, error) {
	state, err := t.link.ask(Message{Kind: "save"}, "state")
	return state, t.explain(err)
}

// Restore sends the trainer a result of State, and the peer's step.
func (t *Trainer) Restore(step uint64, state []byte) error {
	return t.explain(t.link.send(Message{Kind: "restore", Place: &Place{Step: step}, Blob: state}))
}

// Go lets the trainer do a step.
func (t *Trainer) Go(p Place) error { return t.RunAhead(p, 0) }

// RunAhead is like Go, but lets the trainer do up to more further steps without waiting for the agent. The next call of
// Next revokes the rest.
func (t *Trainer) RunAhead(p Place, more int) error {
	return t.explain(t.link.endTurn(t.answer("go", p), more))
}

// Stop sends the trainer the final parameters and tells it that the run is over.
func (t *Trainer) Stop(p Place, params []float32, why string) error {
	if err := t.SetParams(params); err != nil {
		return err
	}
	return t.Finish(p, why)
}

// Finish tells the trainer that the run is over and that its parameters are final.
func (t *Trainer) Finish(p Place, why string) error {
	if !t.inPlace { // such a client loads the whole buffer on stop
		if err := t.fetch(); err != nil {
			return err
		}
		t.changed = true
	}
	t.link.stopped.Store(true)
	m := t.answer("stop", p)
	m.Why = why
	return t.explain(t.link.endTurn(m, 0))
}

// answer returns the message that ends the agent's turn.
func (t *Trainer) answer(kind string, p Place) Message {
	m := Message{Kind: kind, Place: &p, Spans: union(t.written)}
	if t.changed && kind == "go" {
		m.Kind = "changed"
	}
	if t.changed && t.hello.Parameters == Sent && !t.inPlace {
		m.Blob = t.memory.Buffer
	}
	if p.Data.equal(t.sentData) {
		m.Data = nil
	} else {
		t.sentData = p.Data
	}
	return m
}

// Busy returns how long the trainer's current step has taken, or 0 in the agent's turn. Any goroutine may call it.
func (t *Trainer) Busy() time.Duration {
	t.link.mu.Lock()
	defer t.link.mu.Unlock()
	if t.link.agentTurn {
		return 0
	}
	return time.Since(t.link.began)
}

// Gone reports whether the connection has ended. It distinguishes a failure of the trainer from one of the reader or
// writer that a method was given.
func (t *Trainer) Gone() bool { return t.link.hasEnded() }

// Refuse sends the trainer an error and disconnects it.
func (t *Trainer) Refuse(code Code, format string, args ...any) error {
	return t.link.end(refuse(code, format, args...))
}

// Close ends the connection from any goroutine; the trainer's methods return errors from then on.
func (t *Trainer) Close() { _ = t.link.end(errClosed) }

// Dismiss is Close for an agent that ends. It tells a trainer that is still attaching why it gets no turn.
func (t *Trainer) Dismiss() {
	t.link.mu.Lock()
	isAttaching := !t.link.hasHadTurn
	t.link.mu.Unlock()
	if isAttaching {
		_ = t.Refuse(codeStopped, "the agent has stopped before the script's first step")
	}
	t.Close()
}

// Release closes the trainer and frees its memory. It must be called from the goroutine that calls the other methods,
// and none of them may be called afterwards.
func (t *Trainer) Release() error {
	t.Close()
	if t.memory == nil {
		return nil
	}
	spooled := t.link.spooled
	t.link.spooled = nil
	return errors.Join(t.memory.Release(), discard(spooled))
}

// explain turns an I/O error into a message that names the trainer.
func (t *Trainer) explain(err error) error {
	var refusal *Error
	var bye *Bye
	switch {
	case err == nil || errors.As(err, &refusal) || errors.As(err, &bye):
		return err
	case errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE):
		return fmt.Errorf("%s is gone", t)
	}
	return fmt.Errorf("%s: %w", t, err)
}

// equal reports whether d and other assign the same data. It ignores Skip, because the trainer tracks its own position
// in a shard.
func (d *Data) equal(other *Data) bool {
	if d == nil || other == nil {
		return d == other
	}
	return d.Of == other.Of && d.Batch == other.Batch && d.Pass == other.Pass && slices.Equal(d.Shards, other.Shards)
}
