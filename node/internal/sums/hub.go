// Package sums drives the summing.Machine of an agent. A [Hub] connects it to the neighbours (link.go) and to a trainer
// (conversation.go). It runs outside the node's event loop, so that a checkpoint delays no other peer.
//
// A script (script.go) writes its gradient to shared memory (region.go), a slot at a time. The agent codes that into
// chunks (upload.go), whose buffers it recycles (pool.go), and passes the sum back in the same way (download.go).
// The state of a trainer passes through the socket (state.go), and so do the outputs of its calls (outputs.go).
package sums

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/summing"
)

// Dial opens a stream to a neighbour's Hub.Serve.
type Dial func(context.Context, protocol.Peer) (io.ReadWriteCloser, error)

// Hub is safe for concurrent use.
type Hub struct {
	// Memory is the folder for the memory that the hub shares with a script; empty selects a default.
	Memory string
	// Notify passes a line to the user. It may be nil.
	Notify func(summing.Notice)
	// Pace draws the least time of a script's whole step. It may be nil.
	Pace func() time.Duration

	self   protocol.Peer
	dial   Dial
	log    *zap.Logger
	origin time.Time
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	mu         sync.Mutex
	machine    *summing.Machine
	pool       pool
	timer      *time.Timer
	wake       protocol.Time   // for which the timer is set
	peers      []protocol.Peer // in the view
	links      map[protocol.Peer]*link
	dialling   map[protocol.Peer]bool
	trainer    *Conversation        // or nil
	outputs    chan summing.Outputs // for the answer to an Exchange, or nil
	stateBytes int64                // see releaseState
}

// New returns a hub without neighbours.
func New(c summing.Config, dial Dial, log *zap.Logger) *Hub {
	h := &Hub{
		self: c.Self, dial: dial, log: log, origin: time.Now(), wake: protocol.Never,
		links: map[protocol.Peer]*link{}, dialling: map[protocol.Peer]bool{},
	}
	c.Alloc = h.pool.get
	h.machine = summing.New(c)
	h.ctx, h.cancel = context.WithCancel(context.Background())
	return h
}

// SetView passes on a view, and links the hub to its peers. Of two peers, the lower name dials.
func (h *Hub) SetView(v summing.View) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.peers = v.Peers
	h.step(v)
	for _, peer := range v.Peers {
		if h.self < peer && !h.dialling[peer] {
			h.dialling[peer] = true
			go h.keepLinked(peer)
		}
	}
}

// redialAfter spaces the streams to one peer, which limits the rate of handshakes.
const redialAfter = time.Second

func (h *Hub) keepLinked(peer protocol.Peer) {
	for h.stillDials(peer) {
		next := time.After(redialAfter)
		if stream, err := h.dial(h.ctx, peer); err == nil {
			h.Serve(peer, stream)
		}
		select {
		case <-next:
		case <-h.ctx.Done():
		}
	}
}

func (h *Hub) stillDials(peer protocol.Peer) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ctx.Err() != nil || !slices.Contains(h.peers, peer) {
		delete(h.dialling, peer)
	}
	return h.dialling[peer]
}

// LastStep returns the results of summing.Machine.Report and WholeStep.
func (h *Hub) LastStep() (summing.Report, protocol.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.machine.Report(), h.machine.WholeStep()
}

// Totals returns those of the machine. h may be nil.
func (h *Hub) Totals() summing.Totals {
	if h == nil {
		return summing.Totals{}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.machine.Totals()
}

// Close ends all links, and any wait of the trainer. h may be nil.
func (h *Hub) Close() {
	if h != nil {
		h.cancel()
		h.SetView(summing.View{})
	}
}

// step passes an event to the machine, and carries out its effects without blocking. The caller holds mu.
func (h *Hub) step(ev summing.Event) {
	if h.pool.runsLow() {
		h.pool.sweep(h.machine.Vectors)
	}
	now := protocol.Time(time.Since(h.origin))
	for _, effect := range h.machine.Step(now, ev) {
		switch e := effect.(type) {
		case summing.Send:
			if h.links[e.To].send(e.Message) {
				h.pool.pin(summing.Payload(e.Message))
			}
		case summing.Disconnect:
			h.links[e.Peer].cancel()
			delete(h.links, e.Peer)
		case summing.Instruction:
			h.trainer.instruct(e)
		case summing.Outputs:
			h.outputs <- e
			h.outputs = nil
		case summing.Notice:
			if h.Notify != nil {
				go h.Notify(e) // a terminal may block
			}
		}
	}
	h.releaseState(ev)
	if h.trainer != nil {
		chunks, _, _ := h.machine.Arrived()
		h.trainer.signalArrival(len(chunks), h.machine.HasPieces())
	}
	h.setTimer(now)
}

// setTimer leaves a timer that is early, because most deadlines only move on, and a needless Wake is harmless.
func (h *Hub) setTimer(now protocol.Time) {
	at := h.machine.Wake()
	if at >= h.wake {
		return
	}
	if h.timer != nil {
		h.timer.Stop()
	}
	h.wake = at
	h.timer = time.AfterFunc(time.Duration(at.Sub(now)), func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.wake = protocol.Never
		h.step(summing.Wake{})
	})
}
