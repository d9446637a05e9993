package engine

import (
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

func (m *Machine) handleReceived(from protocol.Peer, message protocol.Message) {
	m.sender = from
	reason := protocol.ReasonNotNeighbour
	n, canOwn := m.Neighbour(from), m.canOwn()
	if n != nil {
		reason = m.route(n, message)
	}
	if reason == protocol.ReasonNotNeighbour || reason == protocol.ReasonNotMember {
		m.Hold(from, message)
	} else if e, ok := message.(protocol.Estimate); ok && canOwn {
		m.own(n, e)
	}
	if reason != "" {
		m.ignore(from, reason)
	}
}

// route passes a message to its handler and returns "" or the reason for ignoring it.
func (m *Machine) route(n *Neighbour, message protocol.Message) string {
	if protocol.TooFarAhead(roundOf(message), m.Round()) {
		return protocol.ReasonMalformed
	}
	switch message := message.(type) {
	case protocol.Estimate:
		if m.coder == nil || message.Frame == nil {
			return m.receiveEstimate(n, message)
		}
		n.StepTime = min(message.StepTime, health.MaxStepTime)
		m.updateStragglers()
	case protocol.Speed:
		if m.divider != nil {
			return m.divider.ReceiveSpeed(n.Name, message)
		}
	case protocol.Leases:
		if m.divider != nil {
			return m.divider.ReceiveLeases(n.Name, message)
		}
	}
	return m.policy.Rule.Receive(m, n, message)
}

// roundOf returns the round that a message claims some peer has reached.
func roundOf(message protocol.Message) uint64 {
	switch message := message.(type) {
	case protocol.Estimate:
		return message.Round
	case protocol.Established:
		return max(message.Round, message.Cycle)
	case protocol.Intent:
		return message.Round
	case protocol.Degree:
		return message.Round
	case protocol.Done:
		return message.Round
	case protocol.Decoded:
		return message.Round
	}
	return 0
}

// receiveEstimate stores a neighbour's estimate. One that arrives before Joined is mixed once the neighbour is live.
func (m *Machine) receiveEstimate(n *Neighbour, e protocol.Estimate) (reason string) {
	bad := m.outOfBounds(e)
	if bad == nil && m.policy.Link != nil {
		encoded := e.Frame != nil
		if e, reason = m.policy.Link.Decode(m, n, e); reason != "" {
			return reason
		}
		if encoded {
			bad = m.outOfBounds(e)
		}
	}
	if bad != nil {
		m.expel(n, e.Seq, bad)
		return protocol.ReasonPoison
	}
	if size := len(m.model.params); len(e.Params) != size || (e.Extra != nil && len(e.Extra) != size) {
		return protocol.ReasonWrongLength
	}
	if n.oldReplica {
		n.oldReplica, n.Replica.Seq, n.Used = false, 0, 0
		n.damaged = 0
	}
	if e.Seq > n.Replica.Seq {
		m.recordProgress(n, e)
		n.Replica, n.Arrived = e, m.now
		n.Degree, n.StepTime = e.Degree, min(e.StepTime, health.MaxStepTime)
		m.updateStragglers()
	}
	reason = m.policy.Rule.Receive(m, n, e)
	if e.Last {
		m.unlink(n)
	}
	if m.Joining() {
		m.maybeFinishJoin()
	} else if m.startup.stage == unverified {
		m.reconcileBootstrap(n.Name, e)
	}
	return reason
}
