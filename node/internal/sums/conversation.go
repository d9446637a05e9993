package sums

import "github.com/starling-ml/starling/internal/batches/summing"

// Conversation is a trainer's access to a hub. A later one replaces it.
type Conversation struct {
	hub          *Hub
	instructions chan summing.Instruction
}

// Attach begins a conversation.
func (h *Hub) Attach() *Conversation {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.detach()
	h.trainer = &Conversation{hub: h, instructions: make(chan summing.Instruction, 1)}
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
	case <-c.instructions:
	default:
	}
	c.hub.step(ev)
}

// Instructions delivers the answers to Begin and Submit. It is closed when the conversation ends.
func (c *Conversation) Instructions() <-chan summing.Instruction { return c.instructions }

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
