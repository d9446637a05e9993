package summing

// This file compares the trainers of the peers: their batches, their data and their parameters.

import (
	"fmt"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/vec"
)

// OtherData is the obstacle of peers that read different samples.
const OtherData = "the peers' data or their order differ; to share batches, give all the same files, and sort any " +
	"list of them"

// commonLayout returns the layout that all trainers can follow, or else why they cannot share a batch.
func (m *Machine) commonLayout() (layout protocol.Layout, obstacle string) {
	own := m.self.Offer
	layout = own.layout()
	for _, l := range m.group {
		if l.Phase == Absent {
			continue
		}
		switch layout, obstacle = shard.Common(layout, l.Offer.layout()); {
		case obstacle != "":
			return layout, obstacle
		case l.otherData:
			return layout, OtherData
		case l.Offer.Total != own.Total:
			return layout, fmt.Sprintf("the loop ends at step %d at one peer, and at %d at another", own.Total, l.Offer.Total)
		case own.Scales && l.Offer.Audits == "":
			return layout, "another peer sums its gradients with their loss scale; upgrade starling there"
		case l.Offer.Calls != own.Calls && l.Offer.Repeats != own.Repeats: // a Trainer may begin to divide calls at any step
			return layout, "one peer divides the calls of the model, and another its batches; give all the same release of " +
				"starling and the same options"
		case l.Offer.Shape != own.Shape || l.Offer.Parts() != own.Parts():
			return layout, "the peers' scripts train different tensors, or read their batches in different ways"
		}
	}
	return layout, ""
}

func (m *Machine) compareData(l *link) {
	own, theirs := m.self.Probe, l.Probe
	if own == nil || theirs == nil || own.Pass != theirs.Pass {
		return
	}
	l.otherData = !audit.SameData(own.Data, theirs.Data)
}

// checkDrift makes the peer copy the state of the others if the same sums have led it to other parameters. The first
// peer that has probed this step is the reference, unless it is excluded.
func (m *Machine) checkDrift() {
	s := m.self
	if s.Phase < Waiting || s.At.Chain == 0 || s.Probed != s.At.Chain || m.copy.state != nil {
		return
	}
	first := m.find(func(l *link) bool {
		return l.Probed == s.Probed && l.Probe != nil && l.Phase != Absent && !l.Standing.IsExcluded()
	})
	if first == nil || first == s || !s.Probe.differs(first.Probe) {
		return
	}
	if !s.Standing.IsExcluded() {
		m.countDrift(s.At.Step)
	}
	m.disownState()
}

func (p *Probe) differs(other *Probe) bool {
	if len(p.Weights) != len(other.Weights) {
		return true
	}
	length := audit.Length(p.Weights)
	return vec.Distance(p.Weights, other.Weights) > max(p.Tolerance, other.Tolerance)*length
}
