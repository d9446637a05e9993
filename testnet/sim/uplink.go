package sim

import (
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/wire"
)

// Link describes a peer's connection. The uplink transmits one estimate at a time, which then arrives after the
// latency. A limited downlink likewise receives one at a time, and delays only the estimates for that peer.
type Link struct {
	Rate    float64            // uplink rate in bits per second; 0 means unlimited
	Latency consensus.Duration // from the end of a transmission to the arrival
	Jitter  consensus.Duration // the latency varies uniformly by up to this much, never below zero
	Loss    float64            // fraction of estimates lost; the sender gets SendFailed

	DownRate float64 // downlink rate in bits per second; 0 means unlimited
}

func (l Link) check() error {
	if l.Rate >= 0 && l.DownRate >= 0 && l.Latency >= 0 && l.Jitter >= 0 && l.Loss >= 0 && l.Loss <= 1 {
		return nil
	}
	return fmt.Errorf("invalid link %+v: use no negative value, and a Loss from 0 to 1", l)
}

// SetLink changes a peer's link, starting with the next transmission.
func (n *Network) SetLink(name consensus.Peer, link Link) {
	p := n.lookup(name)
	if p == nil {
		return
	}
	if err := link.check(); err != nil {
		n.abortFor(p, err)
		return
	}
	p.Link = link
}

// controlBytes is the nominal size of a control message. Transmitting one takes no time.
const controlBytes = 64

// uplink is a peer's transmit queue.
type uplink struct {
	waiting []consensus.Send // oldest first
	busy    bool             // one is being transmitted
	turn    int              // which neighbour is served first in the next publish
	stalled []consensus.Send // have left the uplink and wait for a downlink; at most one per neighbour
	resets  int              // times that the peer has closed its links
}

// stream identifies an ordered channel to a neighbour, for either estimates or control messages.
type stream struct {
	to      consensus.Peer
	control bool
}

// enqueue queues the estimates of one Step, rotating which neighbour goes first.
func (n *Network) enqueue(p *peer) {
	if len(p.batch) == 0 {
		return
	}
	first := p.uplink.turn % len(p.batch)
	if _, ok := p.batch[0].Message.(consensus.Fragment); ok { // several may be for one neighbour
		first = 0
	}
	p.uplink.turn++
	for i := range p.batch {
		n.queueFrame(p, p.batch[(first+i)%len(p.batch)])
	}
	n.transmit(p)
}

// maxQueued is the queue limit per neighbour. It matches real links.
const maxQueued = 8

// queueFrame appends an estimate, or overwrites a replaceable one for the same peer.
func (n *Network) queueFrame(p *peer, s consensus.Send) {
	same := 0
	for i, old := range p.uplink.waiting {
		if old.To != s.To {
			continue
		}
		same++
		if old.Replace {
			p.uplink.waiting[i] = s
			n.fail(p, old)
			return
		}
	}
	if _, whole := s.Message.(consensus.Estimate); whole && same >= maxQueued {
		n.fail(p, s)
		return
	}
	p.uplink.waiting = append(p.uplink.waiting, s)
}

func seqOf(s consensus.Send) uint64 {
	seq, _ := consensus.Bulk(s.Message)
	return seq
}

func (n *Network) fail(p *peer, s consensus.Send) {
	n.after(p, 0, func() {
		n.step(p, consensus.SendFailed{To: s.To, Seq: seqOf(s)})
	})
}

// transmit starts the next estimate when the uplink is free.
func (n *Network) transmit(p *peer) {
	if p.uplink.busy || p.paused {
		return
	}
	ready := func(s consensus.Send) bool { return p.uplink.stalledAt(s.To) < 0 }
	i := slices.IndexFunc(p.uplink.waiting, ready)
	if i < 0 {
		return
	}
	s := p.uplink.waiting[i]
	p.uplink.waiting = slices.Delete(p.uplink.waiting, i, i+1)
	p.uplink.busy = true
	to := n.byName[s.To]
	sending, receiving := n.transmitTime(p.Link.Rate, s), n.reserveDownlink(to, s)
	incarnation, resets := to.incarnation, p.uplink.resets
	n.after(p, sending, func() {
		if p.uplink.resets != resets {
			return
		}
		p.uplink.busy = false
		if receiving > sending && to.incarnation == incarnation {
			n.stall(p, to, s, receiving-sending)
		} else {
			n.transmitted(p, s)
		}
		n.transmit(p)
	})
}

// transmitTime returns how long an estimate occupies a link of a rate.
func (n *Network) transmitTime(rate float64, s consensus.Send) consensus.Duration {
	if rate == 0 {
		return 0
	}
	return timeFor(n.size(s), rate)
}

// timeFor returns how long some bytes occupy a link of a rate.
func timeFor(bytes int, rate float64) consensus.Duration {
	if rate == 0 {
		return 0
	}
	took := math.Round(float64(8*bytes) / rate * 1e9)
	return consensus.Duration(min(took, float64(forever)))
}

// size returns the wire size of an estimate in bytes. Config.FrameBytes is the size with dense parameters only.
func (n *Network) size(s consensus.Send) int {
	if f, ok := s.Message.(consensus.Fragment); ok && n.config.DryParams > 0 { // see access
		return wire.BulkSize(f)
	} else if ok {
		return wire.SentSize(f)
	}
	e := s.Message.(consensus.Estimate)
	if n.config.MessageSize != nil {
		return n.config.MessageSize(e)
	}
	payload := 4*len(e.Params) + len(e.Frame) + 4*len(e.Extra)
	return max(0, n.config.FrameBytes-4*len(n.config.Params)+payload)
}

// transmitted delivers an estimate that has left the uplink, or reports it as failed.
func (n *Network) transmitted(p *peer, s consensus.Send) {
	to := n.byName[s.To]
	if to.machine == nil || to.side != p.side {
		n.fail(p, s)
		return
	}
	n.sent += uint64(n.size(s))
	if p.Link.Loss > 0 && n.losses.Float64() < p.Link.Loss {
		n.fail(p, s)
		return
	}
	n.deliver(p, s, false)
	n.step(p, consensus.Sent{To: s.To, Seq: seqOf(s)})
}

// sendControl sends a control message. These use their own stream and overtake queued estimates.
func (n *Network) sendControl(p *peer, s consensus.Send) {
	n.sent += controlBytes
	if to := n.byName[s.To]; to.side != p.side {
		p.blocked = append(p.blocked, blockedSend{s, to.incarnation})
		return
	}
	n.deliver(p, s, true)
}

// deliver schedules a message's arrival after the latency, in order within its stream.
func (n *Network) deliver(p *peer, s consensus.Send, control bool) {
	to := n.byName[s.To]
	key := stream{to: s.To, control: control}
	at := max(n.now+consensus.Time(n.latency(p)), p.streams[key])
	p.streams[key] = at
	incarnation := to.incarnation
	n.queue.push(at, func() {
		if to.incarnation == incarnation {
			n.step(to, consensus.Received{From: p.Name, Message: s.Message})
		}
	})
}

func (n *Network) latency(p *peer) consensus.Duration {
	if p.Link.Jitter == 0 {
		return p.Link.Latency
	}
	spread := n.jitter.Int64N(2*int64(p.Link.Jitter)+1) - int64(p.Link.Jitter)
	return max(0, p.Link.Latency+consensus.Duration(spread))
}
