package lifecycle

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
)

// prefetch copies a neighbour's final model while this peer still trains.
//
// A script that has left its loop cannot return to it. A peer that takes the script's own steps therefore stops short
// of the total only once it has the whole final model in its own memory. If every holder of that model fails first, the
// peer takes the remaining steps itself, and so computes the same model.
type prefetch struct {
	watchdog
	// agreement is undecided or fetching, and never writes to the peer's parameters.
	agreement *agreement
}

func (m *Machine) newPrefetch() *prefetch {
	layout := m.layout()
	scratch := &parts{layout: layout, store: fragment.NewStore(layout.Params)}
	p := &prefetch{watchdog: m.newWatchdog()}
	p.agreement = newAgreement(m, scratch, &p.watchdog)
	return p
}

// prefetches reports whether the peer needs the final model before it stops. One that averages does not, because its
// recipe uses the links, and its result is not exact in any case. Nor does a large model get a second copy unless it is
// known to share batches.
func (m *Machine) prefetches(lags bool) bool {
	mayShare := lags && !m.job.stepped && m.config.InPlace == 0
	return m.ending == nil && (m.job.Shares() || mayShare)
}

// advance runs after every event for which the peer would otherwise stop. It reports true once the model is complete.
func (p *prefetch) advance(m *Machine) bool {
	a := p.agreement
	p.tick(m.now)
	a.parts.run(m)
	if a.state == fetching && a.download.complete() {
		return true
	}
	best := a.bestOffer(m)
	if a.state == fetching && (best == nil || best.Hash != a.download.record.Hash) {
		a.becomeUndecided()
	}
	if a.state == undecided && best != nil {
		a.becomeFetching(best)
		a.parts.draft = make([]float32, a.parts.layout.Params)
		copy(a.parts.draft, m.recipe.Params()) // the base of patches
	}
	if a.state == fetching {
		a.requestParts(m, p.retrying)
	}
	return false
}

// handle is agreement.handle, but leaves joining peers to the recipe.
func (p *prefetch) handle(m *Machine, ev consensus.Event) bool {
	received, _ := ev.(consensus.Received)
	f, _ := received.Message.(consensus.Fragment)
	return f.Phase != protocol.PhaseJoining && p.agreement.handle(m, ev)
}

// install passes the complete model to the agreement of the ending, as if this peer were a donor of all parts.
func (p *prefetch) install(m *Machine, to *agreement) {
	record, scratch := p.agreement.download.record, p.agreement.parts
	to.becomeFetching(record)
	for index := range record.Parts {
		scratch.add(protocol.Task{Op: protocol.OpRead, Index: index}, func(out protocol.Outcome) {
			part := consensus.Fragment{Kind: protocol.FragmentPart, ID: record.Hash, Index: index, Data: out.Data}
			to.download.parts[index] = wantedPart{state: requested, from: m.config.Self}
			to.receivePart(m, m.config.Self, part)
		})
	}
	scratch.run(m)
}
