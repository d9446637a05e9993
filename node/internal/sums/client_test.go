//go:build unix

package sums

import (
	"bufio"
	"context"
	"io"
	"net"
	"slices"
	"testing"

	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/floats"
	"github.com/starling-ml/starling/internal/frame"
	"github.com/starling-ml/starling/internal/shm"
	"github.com/starling-ml/starling/vec"
)

// linkedHubs returns the hubs of some neighbours. Each has its own folder for shared memory.
func linkedHubs(t *testing.T, names ...protocol.Peer) (hubs []*Hub) {
	t.Helper()
	byName := map[protocol.Peer]*Hub{}
	for _, name := range names {
		dial := func(_ context.Context, to protocol.Peer) (io.ReadWriteCloser, error) {
			own, theirs := net.Pipe()
			go byName[to].Serve(name, theirs)
			return own, nil
		}
		h := New(summing.Config{Self: name, Forced: true}, dial, zap.NewNop())
		h.Memory = t.TempDir()
		t.Cleanup(h.Close)
		byName[name] = h
		hubs = append(hubs, h)
	}
	for i, h := range hubs {
		h.SetView(summing.View{Training: true, Peers: append(names[:i:i], names[i+1:]...)})
	}
	return hubs
}

// message is any message of the agent.
type message struct {
	summing.Instruction
	First  int
	Shared place
	Last   bool
	Path   string
	Bytes  int64
	blob   []byte
}

// client is a script.
type client struct {
	conn     net.Conn
	messages chan message
	ended    chan error // the result of ServeScript

	passage *passage // that it asks for
	memory  *shm.Memory
	slot    int
	lent    int
	shape   gradient.Shape
	sum     []float32
}

func attach(t *testing.T, h *Hub, shape gradient.Shape, p *passage) *client {
	t.Helper()
	own, theirs := net.Pipe()
	c := &client{
		conn: own, messages: make(chan message, 2*slots), ended: make(chan error, 1), passage: p, shape: shape,
		sum: make([]float32, shape.Size),
	}
	t.Cleanup(func() { _ = own.Close() })
	go func() {
		c.ended <- h.ServeScript(theirs, theirs)
		_ = theirs.Close()
	}()
	go func() {
		defer close(c.messages)
		for in := bufio.NewReader(own); ; {
			var m message
			size, err := frame.ReadHead(in, &m, maxBody)
			m.blob = make([]byte, size)
			if _, blobErr := io.ReadFull(in, m.blob); err != nil || blobErr != nil {
				return
			}
			c.messages <- m
		}
	}()
	return c
}

func (c *client) send(kind string, blob []byte, fields map[string]any) {
	fields["kind"] = kind
	head, _ := frame.Head(fields, uint64(len(blob)))
	_, _ = c.conn.Write(append(head, blob...)) // the next read sees an error too
}

func (c *client) begin(step int) summing.Instruction {
	fields := map[string]any{
		"offer": summing.Offer{Shape: c.shape, MicroBatches: 2, Repeats: true}, "step": step, "depth": step,
		"probe": summing.Probe{}, "memory": c.passage,
	}
	if step == 0 {
		fields["origin"] = 1
	}
	c.send("begin", nil, fields)
	return c.await()
}

// await returns the next instruction with all of its sum, or the zero one if the connection ends.
func (c *client) await() (i summing.Instruction) {
	for m := range c.messages {
		switch m.Action {
		case "free":
			c.lent--
		case "map":
			c.memory, _ = shm.Map(m.Path, m.Bytes)
			c.send("mapped", nil, map[string]any{"mapped": c.memory != nil})
		case "sum":
			part := c.shape.Slice(m.First, c.passage.Values)
			data := c.memory.Buffer[m.Shared.Offset:][:m.Shared.Bytes]
			gradient.Decode(c.sum[m.First:][:part.Size], part, gradient.Vector{Bits: c.code(m.Bits), Data: data})
			if m.Last {
				return i
			}
			c.send("free", nil, map[string]any{})
		case summing.Apply:
			if i = m.Instruction; c.memory == nil {
				gradient.Decode(c.sum, c.shape, gradient.Vector{Bits: m.Bits, Data: m.blob})
				return i
			}
		default:
			return m.Instruction
		}
	}
	return summing.Instruction{}
}

func (c *client) code(bits gradient.Bits) gradient.Bits {
	if c.memory != nil && c.passage.Plain {
		return gradient.Exact
	}
	return bits
}

// upload sends the values up to end, and submits them if those are all.
func (c *client) upload(values []float32, bits gradient.Bits, end int) {
	count := 5 * gradient.Block // a part need not end with a chunk
	if c.memory != nil {
		count = c.passage.Values
	}
	for first := 0; first < end; first += count {
		part := c.shape.Slice(first, count)
		blob, fields := make([]byte, part.Bytes(c.code(bits))), map[string]any{"repeats": true, "work": 1e9}
		source := values[first:][:part.Size]
		if c.memory != nil && c.passage.Plain { // the agent undoes a factor
			source = slices.Concat(vec.Scaled(4, source[:part.Coded]), source[part.Coded:])
			fields["scale"] = 0.25
		}
		gradient.Encode(blob, part, source, c.code(bits))
		kind := "part"
		if first+part.Size == c.shape.Size {
			kind = "submit"
		}
		if c.memory != nil {
			for ; c.lent == slots; c.lent-- {
				<-c.messages
			}
			offset := c.slot * c.passage.slotBytes()
			fields["shared"] = place{Offset: offset, Bytes: copy(c.memory.Buffer[offset:], blob)}
			blob = nil
			c.slot = (c.slot + 1) % slots
			if kind == "part" {
				c.lent++
			}
		}
		c.send(kind, blob, fields)
	}
}

// gradientOf returns values that every code keeps exactly, as it does their sums: in each block, one magnitude and 0.
func (c *client) gradientOf(step int, task summing.Range) []float32 {
	values := make([]float32, c.shape.Size)
	for i := range values {
		values[i] = float32(task.Count * ((i+step)%3 - 1) << ((i/gradient.Block + step) % 5))
	}
	return values
}

// step follows the instructions of a step, and reports whether they have led to the gradient of the whole batch.
func (c *client) step(step int) bool {
	i := c.begin(step)
	for ; i.Action == summing.Train; i = c.await() {
		c.upload(c.gradientOf(step, i.Task), i.Bits, c.shape.Size)
	}
	want := c.gradientOf(step, summing.Range{Count: 2})
	return i.Action == summing.Apply && string(floats.Bytes(c.sum)) == string(floats.Bytes(want))
}
