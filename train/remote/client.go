package remote

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"slices"

	"github.com/starling-ml/starling/internal/shm"
	"github.com/starling-ml/starling/train/tensor"
)

// Client is a minimal implementation of the trainer's side of the protocol, for training loops in Go and for tests.
type Client struct {
	// Welcome is the agent's reply to attach.
	Welcome Message
	// Place is the peer's position in the run, as of the last answer.
	Place Place
	// Total, if not 0, says that the loop follows the run's clock: it takes its schedule from Place.Clock, multiplies its
	// learning rate by Place.Gain, and ends at this position. Rate is its own learning rate in the last step, if known.
	Total uint64
	Rate  float64
	// State and Restore save and restore the loop's own state. Either may be nil.
	State   func() []byte
	Restore func(state []byte)
	// StateReader and RestoreFrom replace State and Restore for a state that is too large to copy.
	StateReader func() (state io.Reader, size int64)
	RestoreFrom func(state io.Reader, size int64)

	conn     net.Conn
	in       *bufio.Reader
	mode     string
	layout   tensor.Layout
	memory   *shm.Memory
	stopped  bool
	finished bool   // the last turn is over
	own      []byte // the parameters, unless they are in shared memory
}

// Answer is the agent's reply to a turn.
type Answer string

// Answers.
const (
	Go      Answer = "go"      // the parameters are unchanged
	Changed Answer = "changed" // the agent has changed the parameters
	Stop    Answer = "stop"    // the agent has changed the parameters, and the run is over
)

// Attach connects to the agent at a socket. parameters is Shared, Copied or Sent.
func Attach(socket, parameters string, model []tensor.Spec) (*Client, error) {
	return dial(socket, Message{Parameters: parameters, Tensors: model, InPlace: true})
}

// Resume is Attach for a loop that lost its agent at the given step. The loop writes its current parameters to the
// tensors before the first turn.
func Resume(socket, parameters string, model []tensor.Spec, step uint64) (*Client, error) {
	return dial(socket, Message{Parameters: parameters, Tensors: model, InPlace: true, Resumed: &step})
}

func dial(socket string, hello Message) (*Client, error) {
	hello.Kind, hello.Version, hello.Software, hello.PID = "attach", Version, "starling-go", os.Getpid()
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return nil, fmt.Errorf("reach the agent: %w", err)
	}
	c := &Client{conn: conn, in: bufio.NewReader(conn), mode: hello.Parameters, layout: tensor.NewLayout(hello.Tensors)}
	if err = hello.Write(conn); err == nil {
		c.Welcome, err = c.read()
	}
	if err == nil {
		err = c.allocate()
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// allocate sets up the memory for the parameters as the welcome message specifies.
func (c *Client) allocate() error {
	w := c.Welcome
	whole := !w.InPlace || c.mode == Shared
	if w.Kind != "welcome" || whole && len(w.Offsets) != len(c.layout.Specs) {
		return fmt.Errorf("the agent answered attach with %s", w.Kind)
	}
	if whole {
		c.layout.Offsets, c.layout.Bytes = w.Offsets, w.Bytes
	}
	if c.mode != Shared {
		c.own = make([]byte, c.layout.Bytes)
	}
	if c.mode == Sent {
		return nil
	}
	var err error
	if c.memory, err = shm.Map(w.Path, w.Bytes); err != nil {
		return fmt.Errorf("map the parameters: %w; attach with parameters sent", err)
	}
	return nil
}

// Tensor returns the memory of a tensor. The client may use it only between two turns.
func (c *Client) Tensor(i int) []byte {
	if c.own != nil {
		return c.layout.Of(i, c.own)
	}
	return c.layout.Of(i, c.memory.Buffer)
}

// Turn reports a number of steps and the loss of the last one, and returns the agent's answer. The first turn has 0
// steps, and signals that the initial parameters are ready.
func (c *Client) Turn(steps int, loss float64) (Answer, error) {
	m := Message{Kind: "step", Steps: &steps, Loss: finite(loss), Total: c.Total, Rate: c.Rate}
	m.LossNotFinite = steps > 0 && m.Loss == nil
	if steps == 0 {
		m.Blob = c.exportParams()
	}
	return c.turn(m)
}

// Finish takes the last turn of a client that trains in place, after which its tensors hold the final average. It
// does nothing for other clients. Bye calls it if training is done.
func (c *Client) Finish() error {
	if !c.Welcome.InPlace || c.stopped || c.finished {
		return nil
	}
	c.finished = true
	_, err := c.turn(Message{Kind: "step", Steps: new(int), Last: true})
	return err
}

func (c *Client) turn(step Message) (Answer, error) {
	if err := step.Write(c.conn); err != nil {
		return "", err
	}
	for {
		m, err := c.read()
		if err != nil {
			return "", err
		}
		switch m.Kind {
		case "go", "changed", "stop":
			return c.applyAnswer(m), nil
		case "wait":
		case "give":
			err = Message{Kind: "given", Blob: c.exportParams()}.Write(c.conn)
		case "save":
			err = c.writeWithState(Message{Kind: "state"})
		case "read", "write":
			err = c.transfer(m)
		case "restore":
			if c.Restore != nil && c.RestoreFrom == nil {
				c.Restore(m.Blob)
			}
		default:
			err = fmt.Errorf("the agent sent the unexpected message %q in its turn", m.Kind)
		}
		if err != nil {
			return "", err
		}
	}
}

// transfer answers a read or write message.
func (c *Client) transfer(m Message) error {
	answer, slot := Message{Kind: "taken"}, m.Blob
	if m.Kind == "read" {
		answer.Kind = "given"
	}
	if c.memory != nil {
		slot = c.memory.Buffer
	} else if m.Kind == "read" {
		slot = make([]byte, max(0, min(m.Bytes, c.Welcome.Bytes)))
		answer.Blob = slot
	}
	for _, s := range m.Spans {
		if min(s.Tensor, s.Start, s.Count) < 0 || s.Tensor >= len(c.layout.Specs) ||
			s.Count > c.layout.Specs[s.Tensor].Size()-s.Start ||
			s.At < 0 || max(s.At, c.layout.End(s)) > int64(len(slot)) {
			return fmt.Errorf("the agent sent %s with the span %+v, which is outside the model or the slot", m.Kind, s)
		}
		to, from := slot[s.At:c.layout.End(s)], c.Tensor(s.Tensor)[s.Start*c.layout.Specs[s.Tensor].Type.Size():]
		if m.Kind == "write" {
			to, from = from, to
		}
		copy(to, from)
	}
	return answer.Write(c.conn)
}

// exportParams copies the parameters to shared memory, or returns them if they must be sent in a message.
func (c *Client) exportParams() []byte {
	if c.Welcome.InPlace {
		return nil
	}
	switch c.mode {
	case Sent:
		return c.own
	case Copied:
		copy(c.memory.Buffer, c.own)
	}
	return nil
}

func (c *Client) applyAnswer(m Message) Answer {
	if m.Place != nil {
		data := c.Place.Data
		if c.Place = *m.Place; c.Place.Data == nil {
			c.Place.Data = data
		}
	}
	c.stopped = m.Kind == "stop"
	if m.Kind != "go" && !c.Welcome.InPlace {
		switch c.mode {
		case Sent:
			copy(c.own, m.Blob)
		case Copied:
			copy(c.own, c.memory.Buffer)
		}
	}
	return Answer(m.Kind)
}

// Log reports named figures to the agent.
func (c *Client) Log(values map[string]float64) error {
	return Message{Kind: "log", Values: values}.Write(c.conn)
}

// Bye ends the connection. done means that the loop has completed its training. After Stop, the agent no longer reads,
// so Bye only closes the connection.
func (c *Client) Bye(done bool, why string) error {
	if done {
		if err := c.Finish(); err != nil {
			return errors.Join(err, c.Close())
		}
	}
	if c.stopped {
		return c.Close()
	}
	bye := Message{Kind: "bye", Done: done, Why: why, Given: done && c.mode != Shared && !c.Welcome.InPlace}
	if bye.Given {
		bye.Blob = c.exportParams()
	}
	return errors.Join(c.writeWithState(bye), c.Close())
}

// writeWithState writes a message with the state appended to its blob.
func (c *Client) writeWithState(m Message) error {
	if c.StateReader != nil {
		state, size := c.StateReader()
		return m.writeFrom(c.conn, io.MultiReader(bytes.NewReader(m.Blob), state), int64(len(m.Blob))+size)
	}
	if c.State != nil {
		m.Blob = slices.Concat(m.Blob, c.State())
	}
	return m.Write(c.conn)
}

// Drop breaks the connection, as a crash of the process would. Any goroutine may call it; Close must follow.
func (c *Client) Drop() error { return c.conn.Close() }

// Close closes the connection without sending bye.
func (c *Client) Close() error {
	err := c.conn.Close()
	if c.memory != nil {
		err = errors.Join(err, c.memory.Release())
	}
	return err
}

func (c *Client) read() (Message, error) {
	m, size, err := readHead(c.in, math.MaxInt64)
	if err == nil && m.Kind == "restore" && c.RestoreFrom != nil {
		state := &io.LimitedReader{R: c.in, N: size}
		c.RestoreFrom(state, size)
		err = copyBlob(io.Discard, c.in, state.N)
	} else if err == nil {
		err = m.readRest(c.in, size, max(maxState, c.layout.Bytes))
	}
	if err == nil && m.Kind == "error" {
		err = &Error{Code: m.Code, Text: m.Text}
	}
	if err != nil {
		return m, fmt.Errorf("the agent: %w", err)
	}
	return m, nil
}
