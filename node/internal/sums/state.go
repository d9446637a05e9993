package sums

// This file passes a trainer's state between the script and the machine. A state is several times larger than all else
// in an agent, and the garbage collector would keep its memory for minutes, so the hub returns that to the system.

import (
	"net"
	"runtime/debug"
	"slices"

	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/frame"
)

const (
	// largeState is the size from which a state is worth some collections.
	largeState = 32 << 20
	// givePortion is the bytes of a state that the agent reads before it tells the machine.
	givePortion = 4 << 20
	// loadPortions is the number of times that memory is returned while the script reads a state.
	loadPortions = 12
)

func (s *script) handleGive(size int) error {
	for g := summing.EmptyGive(size); !g.IsComplete(); s.Tell(g) {
		if err := g.Extend(s.in, givePortion); err != nil {
			return err
		}
	}
	return nil
}

// piecesMessage precedes some bytes of a state whose transfer is under way.
type piecesMessage struct {
	Action string `json:"action"` // state
	Offset int64  `json:"offset"`
	Size   int64  `json:"size"` // of the whole state
}

// sendPieces passes on what has arrived of a state, if the script has asked for that.
func (d *download) sendPieces() error {
	h, m := d.hub, piecesMessage{Action: "state"}
	var pieces [][]byte
	h.mu.Lock()
	if d.takesPieces && h.trainer == d.Conversation && len(d.instructions) == 0 { // those may be about an earlier state
		pieces, m.Offset, m.Size = h.machine.TakePieces()
	}
	h.mu.Unlock()
	if pieces == nil {
		return nil
	}
	return d.writeWithBlob(m, pieces)
}

// writeState writes the instruction Load, which may have all of the state. The script keeps what it reads, so the agent
// drops each portion that it has written, and their host needs little more than the memory of one state.
func (d *download) writeState(i summing.Instruction) error {
	size := sizeOf(i.State)
	head, err := frame.Head(i, size)
	if err != nil {
		return err
	}
	d.writing.Lock()
	defer d.writing.Unlock()
	_, err = d.out.Write(head)
	for portion := range slices.Chunk(i.State, len(i.State)/loadPortions+1) {
		if buffers := net.Buffers(portion); err == nil {
			_, err = buffers.WriteTo(d.out)
		}
		clear(portion)
		if size >= largeState {
			debug.FreeOSMemory()
		}
	}
	return err
}

// releaseState runs after each step of the machine, which may have dropped a state or refused one.
func (h *Hub) releaseState(ev summing.Event) {
	before := h.stateBytes
	if give, ok := ev.(summing.Give); ok && give.IsComplete() {
		before = give.Bytes()
	}
	h.stateBytes = h.machine.StateBytes()
	if before-h.stateBytes >= largeState {
		go debug.FreeOSMemory()
	}
}

// AwaitsPeers returns the result of summing.Machine.AwaitsPeers. h may be nil.
func (h *Hub) AwaitsPeers() bool {
	if h == nil {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.machine.AwaitsPeers()
}

// Hurry passes on summing.Hurry. h may be nil.
func (h *Hub) Hurry() {
	if h != nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.step(summing.Hurry{})
	}
}
