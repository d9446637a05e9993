package lifecycle

import (
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// partners are the peers that this peer expects to confirm the final model: its neighbours, and those that it has lost.
// A lost neighbour stays a partner, because it may be training on the other side of a partition.
type partners map[consensus.Peer]*partner

type partner struct {
	linked bool
	seen   consensus.Time // when it became a partner, or its link last changed
	exempt bool           // see protocol.Exempt

	// These belong to the current link.
	report    protocol.Progress
	agreement protocol.Agreement
}

// add returns a partner, which is new if the peer was none. The table forgets lost partners when it is full.
func (all partners) add(peer consensus.Peer, now consensus.Time) *partner {
	if all[peer] != nil {
		return all[peer]
	}
	if len(all) >= protocol.MaxListed {
		maps.DeleteFunc(all, func(_ consensus.Peer, p *partner) bool { return !p.linked })
	}
	all[peer] = &partner{seen: now}
	return all[peer]
}

// sorted iterates over the partners by name.
func (all partners) sorted(yield func(consensus.Peer, *partner) bool) {
	for _, peer := range slices.Sorted(maps.Keys(all)) {
		if !yield(peer, all[peer]) {
			return
		}
	}
}

// stopped reports whether the partner has reached its total.
func (p *partner) stopped() bool { return p.report.Stage >= protocol.StageAveraging }

// endsAt reports whether the partner ends at a total. A peer learns its total with its first steps.
func (p *partner) endsAt(total uint64) bool {
	unknown := p.report.Total == 0 && p.report.StepTime == 0
	return !p.exempt && (p.report.Total == total || unknown)
}

// offer returns the record of the model that the partner serves, if it is for the given total.
func (p *partner) offer(total uint64) *protocol.Final {
	if f := p.agreement.Final; f != nil && f.Total == total {
		return f
	}
	return nil
}

// rewirePartners adds the neighbours in the current graph. Other members are the partners of their own neighbours.
func (m *Machine) rewirePartners() {
	adjacent := m.adjacent()
	maps.DeleteFunc(m.job.partners, func(peer consensus.Peer, p *partner) bool {
		return !p.linked && !p.exempt && !slices.Contains(adjacent, peer) && m.isMember(peer)
	})
	for _, peer := range adjacent {
		m.job.partners.add(peer, m.now)
	}
}

func (m *Machine) partnerLeft(e consensus.Left) {
	p := m.job.partners[e.Peer]
	if p == nil || !p.linked {
		return
	}
	m.start.begun = m.start.begun || p.report.Stage > protocol.StageWaiting
	leftEarly := e.Cause == consensus.Graceful && !p.stopped()
	otherTotal := m.job.Total() > 0 && !p.endsAt(m.job.Total())
	// A loop without a total cannot return. Nor does it wait for a peer that lags, so its last report may be lost.
	isOpenLoop := m.job.Total() == 0 && m.job.Shares()
	exempt := p.exempt || leftEarly || otherTotal || isOpenLoop || e.Cause == consensus.Banned
	*p = partner{seen: m.now, exempt: exempt}
	if e.Cause == consensus.Moved {
		m.rewirePartners()
	}
}

// stopping is what a peer does about the neighbours that have stopped.
type stopping int

const (
	trainOn       stopping = iota
	stopWithModel          // see prefetch
	stopNow
)

// followStop ends training if a neighbour has ended the run.
func (m *Machine) followStop() {
	j := m.job
	switch m.stopping() {
	case trainOn:
		j.prefetch = nil
	case stopWithModel:
		if j.prefetch == nil {
			j.prefetch = m.newPrefetch()
		}
		if j.prefetch.advance(m) {
			j.prefetched = j.prefetch
			j.prefetch = nil
			j.Complete()
		}
	case stopNow:
		j.prefetch = nil
		j.Complete()
	}
}

// stopping considers the neighbours that have reached the total, or have ended the run early. A less trained model
// stops nobody, and a peer that lags trains on until there is a final model to fetch.
func (m *Machine) stopping() stopping {
	j, result := m.job, trainOn
	if j.Done() || j.Total() == 0 || m.Phase() == Joining {
		return trainOn
	}
	for peer, p := range j.Neighbours {
		if m.hasStoppedEarly(peer) {
			return stopNow
		}
		if p.Stage < protocol.StageAveraging || p.Total != j.Total() || j.Lags(p.Position, j.ModelPosition()) {
			continue
		}
		lags := j.Lags(j.ModelPosition(), p.Position)
		canFinish := !m.appliesLastSums() || j.prefetch != nil
		if lags {
			canFinish = j.partners[peer].offer(j.Total()) != nil
		}
		switch {
		case !canFinish || !j.BelievesEnd():
		case m.prefetches(lags):
			result = stopWithModel
		default:
			return stopNow
		}
	}
	return result
}

// conclude reports whether a trainer that ends by itself has ended with the run. One that finds the run finished takes
// no step, and so never declares its total.
func (m *Machine) conclude() bool {
	if f := m.job.final; f != nil {
		m.job.Assume(f.Total)
	}
	for _, p := range m.job.Neighbours {
		m.job.Assume(p.Total)
	}
	return m.job.Conclude()
}

// offered reports whether the peer has prefetched a final model, or a neighbour serves one that lacks no more training
// than this peer's.
func (m *Machine) offered() bool {
	for _, p := range m.job.partners {
		if f := p.offer(m.job.Total()); f != nil && f.Shortfall <= m.job.Shortfall() {
			return true
		}
	}
	return m.job.prefetched != nil
}

// required returns the partners that are not exempt, sorted.
func (all partners) required() (peers []consensus.Peer) {
	for peer, p := range all.sorted {
		if !p.exempt {
			peers = append(peers, peer)
		}
	}
	return peers
}
