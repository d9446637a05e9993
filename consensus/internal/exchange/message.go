package exchange

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// receive handles a message and returns "" or the reason for ignoring it.
func (m *Machine) receive(from protocol.Peer, message protocol.Message) string {
	f, ok := message.(protocol.Fragment)
	n := m.find(from)
	switch {
	case !ok:
		return protocol.ReasonNotSpoken
	case n == nil || n.expelled:
		return protocol.ReasonNoLink
	case !m.valid(f):
		return protocol.ReasonMalformed
	}
	m.hear(n, f)
	switch f.Kind {
	case protocol.FragmentStatus:
		n.hops, n.lastID, n.compact = min(f.Index, noRoute), f.ID, f.Compact
	case protocol.FragmentOffer:
		return m.receiveOffer(n, f)
	case protocol.FragmentAsk:
		return m.receiveAsk(n, f)
	case protocol.FragmentCancel:
		if _, waiting := n.requested[f.Index]; waiting && f.ID == 0 {
			delete(n.requested, f.Index)
			n.resumeAt = max(n.resumeAt, m.now.Add(health.PollInterval)) // another donor gets the request
		}
		m.removePromises(func(p *promise) bool { return p.from == n && p.id == f.ID })
	case protocol.FragmentAccept, protocol.FragmentDecline, protocol.FragmentAnswer:
		if f.Kind == protocol.FragmentAccept && m.phase == protocol.PhaseJoining {
			return m.receiveMatch(n, f)
		}
		return m.receiveReply(n, f)
	case protocol.FragmentFetch:
		return m.receiveFetch(n, f)
	case protocol.FragmentPart:
		return m.receivePart(n, f)
	}
	return ""
}

func (m *Machine) valid(f protocol.Fragment) bool {
	return f.Kind >= protocol.FragmentStatus && f.Kind <= protocol.FragmentPart &&
		f.Phase >= protocol.PhaseJoining && f.Phase <= protocol.PhaseFinishing &&
		f.Index >= 0 && (f.Index < m.layout.Count || f.Kind == protocol.FragmentStatus) &&
		f.Kind.HasData() == (len(f.Data) > 0) && len(f.Data) <= m.layout.MaxData(f.Kind, f.Index) &&
		f.Share >= 0 && f.Share <= 1 && (f.Gain == 0 || f.Gain >= 1) && f.StepTime >= 0 && f.Batch.Valid() &&
		!protocol.TooFarAhead(f.Round, m.round) && !protocol.TooFarAhead(f.Steps, m.steps)
}

// hear records what a message says about its sender. A message with data may be older than one that has arrived.
func (m *Machine) hear(n *neighbour, f protocol.Fragment) {
	if f.Kind.HasData() {
		return
	}
	if n.phase == 0 { // it ignores a status that arrives before it knows of the link
		m.sendStatus(n)
	}
	if f.Steps != n.steps {
		n.lastBlock = m.now.Sub(n.blockBegan)
		n.blockBegan = m.now
		n.unasked++
		n.losses.sample(f.Loss)
	}
	n.phase, n.round, n.steps, n.stepTime = f.Phase, f.Round, f.Steps, min(f.StepTime, health.MaxStepTime)
	if n.hasModel() {
		m.hearRound(n)
	} else {
		clear(n.requested)
	}
}

func (m *Machine) sendStatus(n *neighbour) {
	if m.started {
		status := protocol.Fragment{Kind: protocol.FragmentStatus, ID: m.lastID, Index: m.hops(), Compact: true}
		m.send(n, status)
	}
}

// unsent is a message with data for which neither Sent nor SendFailed has come.
type unsent struct {
	kind    protocol.FragmentKind
	seq, id uint64
	index   int
	bytes   int
}

func (m *Machine) send(n *neighbour, f protocol.Fragment) {
	if n.gone {
		return
	}
	f.Phase, f.Round, f.Steps, f.StepTime, f.Loss = m.phase, m.round, m.steps, m.stepTime.Mean, m.loss
	if f.Kind.HasData() {
		m.lastSeq++
		if f.Seq = m.lastSeq; len(n.unsent) == 0 {
			n.speed.since = m.now.Add(n.rtt)
		}
		n.unsent = append(n.unsent, unsent{f.Kind, f.Seq, f.ID, f.Index, len(f.Data)})
		m.turn.sentBytes += len(f.Data)
	}
	m.emit(protocol.Send{To: n.name, Message: f})
}

// resolve handles Sent and SendFailed. A neighbour is told of a failure, so that it need not wait for a timeout.
func (m *Machine) resolve(to protocol.Peer, seq uint64, arrived bool) {
	n, at := m.find(to), -1
	if n != nil {
		at = slices.IndexFunc(n.unsent, func(u unsent) bool { return u.seq == seq })
	}
	if at < 0 {
		m.ignore(to, protocol.ReasonNoPublish)
		return
	}
	u := n.unsent[at]
	n.unsent = slices.Delete(n.unsent, at, at+1)
	if arrived {
		n.speed.record(m.now, u.bytes)
	}
	switch a := m.fragments[u.index].ask; {
	case arrived && u.kind == protocol.FragmentPart:
		m.noteServed()
	case arrived:
	case u.kind == protocol.FragmentAnswer:
		m.send(n, protocol.Fragment{Kind: protocol.FragmentDecline, ID: u.id, Index: u.index})
	case u.kind == protocol.FragmentPart:
		m.send(n, protocol.Fragment{Kind: protocol.FragmentCancel, Index: u.index})
	case a != nil && a.id == u.id && a.stage == asked:
		m.cancelAsk(a)
	}
}

// queued returns the number of messages of a kind that wait for the link to n.
func (n *neighbour) queued(kind protocol.FragmentKind) (count int) {
	for _, u := range n.unsent {
		if u.kind == kind {
			count++
		}
	}
	return count
}

// queued returns the number of messages of a kind that wait for any link.
func (v *view) queued(kind protocol.FragmentKind) (count int) {
	for _, n := range v.neighbours {
		count += n.queued(kind)
	}
	return count
}
