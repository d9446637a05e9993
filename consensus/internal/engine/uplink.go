package engine

import (
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

type uplink struct {
	seq       uint64            // last sequence number used
	last      protocol.Estimate // last published; Seq 0: none
	broadcast broadcast
}

// broadcast follows the copies of one publish, to measure the time of sending to all neighbours.
type broadcast struct {
	seq        uint64
	began      protocol.Time
	lastSent   protocol.Time // 0: no copy has been sent
	pending    int           // unresolved copies, except on lagging links
	bytes      int           // of the parameters in those copies
	denseBytes int           // the same without a codec
	codec      vec.CodecKind // empty: no copy is encoded
}

// Seq returns the last sequence number used. The next publish has Seq()+1.
func (m *Machine) Seq() uint64 { return m.uplink.seq }

// Last returns the last published estimate. Its Seq is 0 before the first publish.
func (m *Machine) Last() protocol.Estimate { return m.uplink.last }

// NextEstimate returns the current estimate under a new sequence number.
func (m *Machine) NextEstimate() protocol.Estimate {
	m.uplink.seq++
	return protocol.Estimate{
		Epoch: m.Epoch(), Round: m.Round(), Seq: m.Seq(), Steps: m.Steps(), StepTime: m.timing.Step,
		Degree: m.Degree(), Loss: m.Loss(), Params: m.Params(), Position: m.Position(),
	}
}

// TryPublish is Publish, subject to Policy.SkipBusy and Policy.BypassLagging.
func (m *Machine) TryPublish(steps int, midBlock bool) {
	if m.policy.BypassLagging {
		m.markLagging()
	}
	if m.policy.SkipBusy && m.Any(func(n *Neighbour) bool { return n.Busy() && !n.link.lagging }) {
		m.SkipPublish(steps, midBlock)
	} else {
		m.Publish(steps, midBlock)
	}
}

// SkipPublish reports a publish that is left out. The next publish includes its update.
func (m *Machine) SkipPublish(steps int, midBlock bool) {
	m.Emit(protocol.Published{
		Round: m.Round(), Seq: m.Seq(), Steps: steps, Loss: m.Loss(), MidBlock: midBlock, Skipped: true,
	})
}

// Withhold is Publish for an estimate that the neighbours have already. Only a new link, or a joining peer, gets it.
func (m *Machine) Withhold(steps int) {
	m.uplink.last = m.NextEstimate()
	m.uplink.last.Work = steps
	m.Emit(protocol.Published{Round: m.Round(), Seq: m.Seq(), Steps: steps, Loss: m.Loss()})
}

// Publish sends the estimate to the live partners of this round, except over a lagging link that is busy. steps is
// the length of the finished block, or 0.
func (m *Machine) Publish(steps int, midBlock bool) {
	u := &m.uplink
	// After a skipped round, a partner of that round may still be waiting.
	skipped := u.last.Seq > 0 && m.Round() != u.last.Round+1 || u.last.Seq == 0 && m.Round() != 0
	u.last = m.NextEstimate()
	u.last.Work, u.last.Last = steps, m.phase == stopped
	if a, ok := m.policy.Rule.(Annotator); ok {
		a.Annotate(m, &u.last)
	}
	u.broadcast = broadcast{seq: u.seq, began: m.now}
	to := 0
	for n := range m.Live() {
		due := u.last.Last || (skipped || m.IsPartner(n)) && (!n.link.lagging || !n.Busy())
		if due && m.sendLast(n) {
			to++
			if !n.link.lagging {
				u.broadcast.pending++
			}
		}
	}
	m.Emit(protocol.Published{
		Round: m.Round(), Seq: u.seq, Steps: steps, Loss: m.Loss(), To: to, MidBlock: midBlock, Codec: u.broadcast.codec,
	})
}

// sendLast sends the last estimate to n. It returns false if the link withholds it.
func (m *Machine) sendLast(n *Neighbour) bool {
	e, b := m.uplink.last, &m.uplink.broadcast
	if m.policy.Link != nil {
		var ok bool
		if e, ok = m.policy.Link.Encode(m, n); !ok {
			return false
		}
	}
	if !n.link.lagging {
		b.bytes += payloadBytes(e)
		b.denseBytes += 4 * len(m.model.params)
	}
	if e.Frame != nil {
		b.codec = m.policy.Codec.Kind
	}
	m.SendEstimate(n, e)
	return true
}

func payloadBytes(e protocol.Estimate) int { return 4*len(e.Params) + len(e.Frame) }

// resend sends the last estimate, if there is one, to a neighbour that missed the publish.
func (m *Machine) resend(n *Neighbour) {
	if m.coder != nil {
		m.coder.Resend(m, n)
	} else if m.uplink.last.Seq > 0 && m.sendLast(n) && m.uplink.broadcast.pending > 0 && !n.link.lagging {
		m.uplink.broadcast.pending++
	}
}

// SendEstimate sends e to n without encoding it.
func (m *Machine) SendEstimate(n *Neighbour, e protocol.Estimate) {
	n.link.begin(m.now, payloadBytes(e), 4*len(m.model.params))
	n.queued, n.resolved, n.retry = e.Seq, min(n.resolved, e.Seq-1), protocol.Never
	m.Emit(protocol.Send{To: n.Name, Message: e, Replace: m.policy.Replace})
}

// Send sends a message other than an estimate.
func (m *Machine) Send(n *Neighbour, message protocol.Message) {
	m.Emit(protocol.Send{To: n.Name, Message: message})
}

// SendIntent tells n whether this peer would mix its estimate of a round.
func (m *Machine) SendIntent(n *Neighbour, round uint64, include bool) {
	m.Send(n, protocol.Intent{Epoch: m.Epoch(), Round: round, Include: include})
}

// Flood sends a message to all live neighbours but one.
func (m *Machine) Flood(message protocol.Message, except protocol.Peer) {
	for n := range m.Live() {
		if n.Name != except {
			m.Send(n, message)
		}
	}
}

// handleSent resolves all estimates up to seq, because a newer one replaces or follows the older ones.
func (m *Machine) handleSent(to protocol.Peer, seq uint64) {
	n := m.Neighbour(to)
	if n == nil || seq > n.queued {
		m.ignore(to, protocol.ReasonNoPublish)
		return
	}
	m.recordTransit(n, seq)
	if seq <= n.resolved { // a newer estimate has already failed
		m.ignore(to, protocol.ReasonNoPublish)
	} else {
		n.resolved = seq
		if seq == n.queued {
			n.link.end(m.now)
		}
		if m.awaitsCopy(n, seq) {
			m.uplink.broadcast.lastSent = m.now
			m.resolveCopy()
		}
	}
	if m.policy.Link != nil {
		m.policy.Link.Resolve(m, n, seq, true)
	}
}

// minRetryDelay keeps a link that fails immediately from causing a busy loop.
const minRetryDelay = protocol.Second / 10

// handleSendFailed schedules a retry unless a newer estimate is on its way, because the neighbour may be waiting.
func (m *Machine) handleSendFailed(to protocol.Peer, seq uint64) {
	n := m.Neighbour(to)
	if n == nil || seq > n.queued || seq <= n.resolved {
		m.ignore(to, protocol.ReasonNoPublish)
		return
	}
	n.resolved = seq
	if m.awaitsCopy(n, seq) {
		m.resolveCopy()
	}
	if m.policy.Link != nil {
		m.policy.Link.Resolve(m, n, seq, false)
	}
	newest := seq == n.queued && (seq >= m.uplink.last.Seq || m.Scheduled())
	if newest && n.Live && !m.policy.SkipBusy {
		n.retry = m.now.Add(max(m.MedianBlock(), minRetryDelay))
	}
}

// awaitsCopy reports whether estimate seq for n counts in the current broadcast.
func (m *Machine) awaitsCopy(n *Neighbour, seq uint64) bool {
	return seq == m.uplink.broadcast.seq && !n.link.lagging
}

// resolveCopy counts one copy of the broadcast as resolved. The last one completes the measurement.
func (m *Machine) resolveCopy() {
	b := &m.uplink.broadcast
	if b.pending == 0 {
		return
	}
	b.pending--
	// A pause of this peer would pass for a slow link, and lengthen its blocks. Runs without a clock keep their results.
	paused := m.Position() > 0 && (m.overdue() || m.timing.paused)
	// A send that takes no time must count too, or a single slow one would be the mean for ever.
	timed := b.lastSent > b.began || m.Position() > 0 && b.lastSent == b.began
	if b.pending == 0 && timed && !paused {
		took := b.lastSent.Sub(b.began)
		m.timing.Send = smooth(m.timing.Send, took)
		m.timing.denseSend = smooth(m.timing.denseSend, took.Times(float64(b.denseBytes)/float64(b.bytes)))
	}
}

func (m *Machine) retrySends() {
	for _, n := range m.view.neighbours {
		if n.retry <= m.now {
			n.retry = protocol.Never // even if the link withholds the estimate
			m.resend(n)
		}
	}
}

func (m *Machine) nextRetry() protocol.Time {
	next := protocol.Never
	for _, n := range m.view.neighbours {
		next = min(next, n.retry)
	}
	return next
}
