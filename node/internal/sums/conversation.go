package sums

import (
	"cmp"
	"time"

	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
)

// Conversation is a trainer's access to a hub. A later one replaces it.
type Conversation struct {
	hub          *Hub
	instructions chan summing.Instruction // with their sums pinned
	arrived      chan struct{}            // signals that more of the next sum has, or of a state

	// The hub's mutex guards these.
	task      summing.Range // the last one
	taskBegan time.Time
	bits      gradient.Bits // of the last task
	signalled int           // the chunks of the next sum that have arrived
}

// Attach begins a conversation.
func (h *Hub) Attach() *Conversation {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.detach()
	h.trainer = &Conversation{hub: h, instructions: make(chan summing.Instruction, 1), arrived: make(chan struct{}, 1)}
	return h.trainer
}

// Tell passes on an event of the trainer. It discards an instruction that the trainer has not waited for, so there is
// always room for the next.
func (c *Conversation) Tell(ev summing.Event) {
	c.hub.mu.Lock()
	defer c.hub.mu.Unlock()
	if c.hub.trainer != c {
		return
	}
	select {
	case i := <-c.instructions:
		c.hub.pool.unpin(i.Sum...)
	default:
	}
	c.hub.step(ev)
}

// Instructions delivers the answers to Begin and Submit. It is closed when the conversation ends.
func (c *Conversation) Instructions() <-chan summing.Instruction { return c.instructions }

// taskBits returns the code of the vector that the trainer submits.
func (c *Conversation) taskBits() gradient.Bits {
	c.hub.mu.Lock()
	defer c.hub.mu.Unlock()
	return cmp.Or(c.bits, gradient.Exact)
}

// instruct passes on an instruction. The caller holds the hub's mutex.
func (c *Conversation) instruct(i summing.Instruction) {
	if i.Action == summing.Train {
		c.task = i.Task
		c.taskBegan = time.Now()
		c.bits = i.Bits
	}
	if i.Shape.Coded > 0 { // a trainer in Go has no coded values, and never unpins a sum
		c.hub.pool.resize(i.Shape.Slice(0, summing.ChunkSize(i.Shape)).Bytes(i.Bits))
	}
	c.hub.pool.pin(i.Sum...)
	c.instructions <- i
}

// signalArrival runs after each step of the machine.
func (c *Conversation) signalArrival(chunks int, hasPieces bool) {
	const batch = 8 // chunks for each signal
	if chunks/batch > c.signalled/batch || hasPieces {
		select {
		case c.arrived <- struct{}{}:
		default:
		}
	}
	c.signalled = chunks
}

// Close ends the conversation.
func (c *Conversation) Close() {
	c.hub.mu.Lock()
	defer c.hub.mu.Unlock()
	if c.hub.trainer == c {
		c.hub.detach()
	}
}

func (h *Hub) detach() {
	if h.trainer != nil {
		h.step(summing.Detach{})
		close(h.trainer.instructions)
		h.trainer = nil
	}
}
