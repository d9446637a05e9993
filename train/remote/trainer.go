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

	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

// Where the parameters of a trainer live.
const (
	Shared = "shared" // in the mapping
	Copied = "copied" // elsewhere, as on a GPU: they come to the mapping when the agent asks
	Sent   = "sent"   // elsewhere, and there is no mapping
)

// Trainer is a training loop that is attached. Its methods belong to one goroutine, and all but Next and
// Close to the agent's turn, which Next begins and Go, Lend and Stop end.
type Trainer struct {
	link   *link
	hello  Message
	layout tensor.Layout
	memory *memory

	base    []float32 // the parameters as they were last written
	fresh   bool      // the buffer holds what the trainer has
	changed bool      // the buffer was written in this turn
	left    bool      // it is gone, and the buffer holds what it had
	told    *Data

	inPlace bool  // both sides use the in-place extension of the protocol
	slot    *slot // nil if the memory holds the whole model
	window  *tensor.Window
	opened  [2]int        // the range of the last Open
	spans   []tensor.Span // of that range
	written []tensor.Span // in this turn, if inPlace
}

// Model returns the tensors that the trainer declared.
func (t *Trainer) Model() tensor.Layout { return t.layout }

// Resumed reports whether the client has trained in the mesh before and lost its agent, and the last step that it was
// told. Its parameters and state are at least as recent as that step.
func (t *Trainer) Resumed() (step uint64, ok bool) {
	if t.hello.Resumed == nil {
		return 0, false
	}
	return *t.hello.Resumed, true
}

// String names the trainer for people.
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
func (t *Trainer) Next() (Step, error) {
	m, done, err := t.link.next()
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

// unpack takes the parameters from a goodbye that has them before the state; false: it is too short for that.
func (t *Trainer) unpack(err error) bool {
	var bye *Bye
	if t.hello.Parameters != Sent || !errors.As(err, &bye) {
		return t.hello.Parameters == Copied
	}
	if int64(len(bye.State)) < t.layout.Bytes {
		return false
	}
	bye.State = bye.State[copy(t.memory.buffer, bye.State):]
	if len(bye.State) == 0 {
		bye.State = nil
	}
	return true
}

// Left tells whether the trainer has said goodbye and left its parameters: Params and Kept still return them.
func (t *Trainer) Left() bool { return t.left }

// receive takes parameters that came as a blob.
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
		copy(t.memory.buffer, blob)
		t.fresh = true
	case len(blob) > 0:
		return t.link.end(refuse(CodeMessage, "parameters of %d bytes: %d are wanted", len(blob), t.layout.Bytes))
	}
	return nil
}

// fetch brings the trainer's parameters to the buffer.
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
		return t.link.end(refuse(CodeMessage, "given without parameters: %d bytes are wanted", t.layout.Bytes))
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
	return t.layout.Read(t.memory.buffer, t.base), nil
}

// Initial returns a copy of the parameters for a run to begin with. One that is not finite ends the trainer.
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

// SetParams replaces the parameters. Nobody may write params afterwards.
func (t *Trainer) SetParams(params []float32) error {
	if t.inPlace {
		return t.eachRange(func(lo int, x []float32) bool { return copy(x, params[lo:]) > 0 })
	}
	if !t.fresh { // tensors that are kept, and counters, are written back as they are
		if err := t.fetch(); err != nil {
			return err
		}
	}
	t.layout.Write(t.memory.buffer, params)
	t.base, t.changed = params, true
	return nil
}

// Move adds the way from one vector to another to the parameters.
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
	if plain := t.layout.Plain(t.memory.buffer); len(plain) == len(to) { // in place: the trainer waits
		for i := range plain {
			plain[i] += to[i] - from[i]
		}
		t.base, t.changed = nil, true
		return nil
	}
	params := t.layout.Read(t.memory.buffer, t.base)
	vec.Axpy(params, -1, from)
	vec.Axpy(params, 1, to)
	return t.SetParams(params)
}

// State returns what the trainer needs to continue.
func (t *Trainer) State() ([]byte, error) {
	state, err := t.link.ask(Message{Kind: "save"}, "state")
	return state, t.explain(err)
}

// Restore gives the trainer what State once returned, at a step of the peer.
func (t *Trainer) Restore(step uint64, state []byte) error {
	return t.explain(t.link.send(Message{Kind: "restore", Place: &Place{Step: step}, Blob: state}))
}

// Go lets the trainer do a step.
func (t *Trainer) Go(p Place) error { return t.Lend(p, 0) }

// Lend lets the trainer do a step and some more without asking; the next call of Next ends that.
func (t *Trainer) Lend(p Place, more int) error {
	return t.explain(t.link.lend(t.answer("go", p), more))
}

// Stop gives the trainer the last parameters and tells it that the run is over.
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
	return t.explain(t.link.lend(m, 0))
}

// answer makes the message that ends the agent's turn.
func (t *Trainer) answer(kind string, p Place) Message {
	m := Message{Kind: kind, Place: &p, Spans: union(t.written)}
	if t.changed && kind == "go" {
		m.Kind = "changed"
	}
	if t.changed && t.hello.Parameters == Sent && !t.inPlace {
		m.Blob = t.memory.buffer
	}
	if p.Data.equal(t.told) {
		m.Data = nil
	} else {
		t.told = p.Data
	}
	return m
}

// Busy is how long the trainer has been at its step; 0: the turn is the agent's. Any goroutine may ask.
func (t *Trainer) Busy() time.Duration {
	t.link.mu.Lock()
	defer t.link.mu.Unlock()
	if t.link.turn {
		return 0
	}
	return time.Since(t.link.began)
}

// Gone reports whether the connection has ended. It distinguishes a failure of the trainer from one of the reader or
// writer that a method was given.
func (t *Trainer) Gone() bool { return t.link.over() }

// Refuse ends the trainer with an error that it is told.
func (t *Trainer) Refuse(code Code, format string, args ...any) error {
	return t.link.end(refuse(code, format, args...))
}

// Close ends the connection from any goroutine; the trainer's methods return errors from then on.
func (t *Trainer) Close() { _ = t.link.end(errClosed) }

// Release closes the trainer and gives its memory back, in the goroutine that its methods belong to. None of
// them may be called again.
func (t *Trainer) Release() error {
	t.Close()
	if t.memory == nil {
		return nil
	}
	spooled := t.link.spooled
	t.link.spooled = nil
	return errors.Join(t.memory.release(), discard(spooled))
}

// explain words the end of a connection.
func (t *Trainer) explain(err error) error {
	var own *Error
	var bye *Bye
	switch {
	case err == nil || errors.As(err, &own) || errors.As(err, &bye):
		return err
	case errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE):
		return fmt.Errorf("%s is gone", t)
	}
	return fmt.Errorf("%s: %w", t, err)
}

// equal tells whether a trainer knows what is in other. Where it is in a shard it knows better.
func (d *Data) equal(other *Data) bool {
	if d == nil || other == nil {
		return d == other
	}
	return d.Of == other.Of && d.Batch == other.Batch && d.Pass == other.Pass && slices.Equal(d.Shards, other.Shards)
}
