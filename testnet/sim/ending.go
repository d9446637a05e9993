package sim

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/consensus/protocol"
)

// ending is the simulator's part of the end of a peer.
type ending struct {
	halted         bool            // it starts no further block, and will take a final average
	endLoop        consensus.Event // replaces Finish, if set
	awaitsArrivals bool            // it has sent messages while finishing
	leaving        bool            // it has ended, and those messages are in flight
}

// Finish ends a peer's training after its current step, as the end of a training script does. The peer takes the final
// average, saves a checkpoint and leaves.
func (n *Network) Finish(name consensus.Peer) {
	if p := n.lookup(name); p != nil && p.machine != nil {
		n.halt(p)
		n.continueEnding(p)
	}
}

// EndLoop is like Finish, in a run in which one peer decides when training ends.
func (n *Network) EndLoop(name consensus.Peer, end protocol.EndLoop) {
	if p := n.lookup(name); p != nil && p.machine != nil {
		p.endLoop = end
		n.Finish(name)
	}
}

// FinishAll calls Finish for every peer, even after Stop, and runs until no event is left. Paused peers do not finish.
// Callbacks of At must not start a peer meanwhile.
func (n *Network) FinishAll() {
	n.stopped = n.err != nil
	n.finishing = true
	for _, p := range n.peers {
		n.Finish(p.Name)
	}
	for len(n.queue.heap) > 0 && !n.stopped {
		n.Run(n.queue.next())
		if len(n.queue.heap) == 0 && n.departed > 0 {
			n.rewire()
		}
	}
	n.finishing = false
}

// Final returns the model with which a peer has finished. It is nil if the peer has not finished, did so before it had
// fetched the state of the run, or has been restarted since.
func (n *Network) Final(name consensus.Peer) []float32 {
	if p := n.lookup(name); p != nil {
		return p.final
	}
	return nil
}

// Leave shuts a peer down gracefully, without a final average. It stops when its last messages have arrived, and is
// removed from the member list one latency later.
func (n *Network) Leave(name consensus.Peer) {
	switch p := n.lookup(name); {
	case p == nil || p.machine == nil:
	case p.paused:
		n.terminate(p, p.Link.Latency)
	default:
		n.step(p, consensus.Leaving{})
	}
}

// halt lets the block in flight end after its current step, and starts no other.
func (n *Network) halt(p *peer) {
	if p.halted = true; p.block != nil {
		n.cutBlock(p, p.block.train.Block)
	}
}

// continueEnding follows every Step. It sends Finish once a halted peer's trainer is idle, and stops a peer that has
// ended.
func (n *Network) continueEnding(p *peer) {
	switch phase := p.machine.Phase(); {
	case phase < lifecycle.Finishing && p.halted && p.block == nil:
		end := p.endLoop
		if p.endLoop = nil; end == nil {
			end = consensus.Finish{}
		}
		n.step(p, end)
	case phase == lifecycle.Finishing:
		p.awaitsArrivals = true
	case phase == lifecycle.Ended && !p.leaving:
		p.leaving = true
		if p.halted && !p.fetching && !p.machine.Fetching() {
			p.final = p.machine.Params()
			n.save(p)
		}
		if !p.awaitsArrivals {
			n.terminate(p, p.Link.Latency)
			return
		}
		// Sent means only that a message has left the uplink. Left must not overtake it.
		n.after(p, p.Link.Latency+p.Link.Jitter, func() { n.terminate(p, p.Link.Latency) })
	}
}
