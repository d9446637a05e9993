package policy

import (
	"cmp"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Late says what a peer does if its round closes while its block is in flight.
type Late string

// Values of Late; package recipe describes them.
const (
	Abort Late = "abort"
	Carry Late = "carry"
	Skip  Late = "skip"
	Cut   Late = "cut"
)

// aborts reports whether a late peer abandons its round. A joining peer does not: it will adopt its neighbours'
// round, and needs the intents that they have already sent for that round.
func (p *Mutual) aborts(m *engine.Machine) bool { return p.Late == Abort && !m.Joining() }

// Steps implements engine.UpdateRule.
func (p *Mutual) Steps(m *engine.Machine) int {
	if mesh := p.Closer.SyncRound(m); mesh.Late && p.aborts(m) {
		m.DeclineUntil(mesh.Round)
	}
	return m.Settings().LocalSteps
}

// Apply moves a late peer to its neighbours' round. Under Carry it does so only after a partition.
func (p *Mutual) Apply(m *engine.Machine, done protocol.Trained) {
	if mesh := p.Closer.SyncRound(m); mesh.Late && (p.Late != Carry || p.newLink || mesh.Partitioned) {
		m.DeclineUntil(mesh.Round)
	}
	p.newLink = p.newLink && m.Any(func(n *engine.Neighbour) bool { return n.Replica.Seq == 0 })
	scale := recordParticipation(&p.rate, m.Round(), done.Steps)
	if !p.Participation {
		scale = 1
	}
	m.Advance(done, scale)
}

// recordParticipation counts an update and returns the rounds per update, within engine.MaxScale. Scaling by it
// removes the bias towards the data of peers that miss no round.
func recordParticipation(p *protocol.Participation, round uint64, steps int) float32 {
	gap := float64(round + 1 - p.Next)
	p.Gap = cmp.Or(p.Gap, gap)
	p.Gap += float64(engine.Smoothing * (gap - p.Gap))
	p.Next = round + 1
	return float32(max(1, min(p.Gap, engine.MaxScale(steps))))
}

func (p *Mutual) interruptLateBlock(m *engine.Machine) {
	switch mesh := p.Closer.SyncRound(m); {
	case !mesh.Late || !m.Training():
	case p.aborts(m):
		m.CancelBlock(protocol.ReasonAborted)
		for n := range m.Live() { // one of them may still wait for this round
			m.SendIntent(n, m.Round(), false)
		}
		m.DeclineUntil(mesh.Round)
		m.BeginBlock()
	case p.Late == Cut:
		m.CutBlock()
	}
}

// An edge can starve. With constant step times, one end may always finish just after the other has closed, or a few
// peers may always satisfy one another's quorum. Both ends count the missed rounds. An end that is not the faster one
// then enters a round without training and holds it open for the other.
const (
	MaxMissedRounds = 16
	missedPerCycle  = 8 // counted when an edge closes a round of an EdgeCloser but is not mixed
)

func missedRounds(n *engine.Neighbour) *int { return engine.PerLink[int](n) }

// PlanRound skips training if an edge starves. It gives up after MaxMissedRounds, since the neighbour's estimates may
// never arrive.
func (p *Mutual) PlanRound(m *engine.Machine) (train bool) {
	p.starved = nil
	for n := range m.Live() {
		if *missedRounds(n) < MaxMissedRounds || float64(m.Timing().Step) < equalFrom*float64(n.StepTime) {
			continue
		}
		p.idleRounds++
		if p.idleRounds > MaxMissedRounds {
			*missedRounds(n) = 0
			continue
		}
		p.starved = n
		m.DeclineUntil(p.Closer.SyncRound(m).Round)
		return false
	}
	p.idleRounds = 0
	return true
}

// awaitsStarved reports whether the round stays open for a starved edge. A positive Intent ends that, because its
// sender must not wait for a peer that is still training.
func (p *Mutual) awaitsStarved(m *engine.Machine) bool {
	if p.starved == nil || !p.starved.Live || p.starved.Inbox.Finished(m.Round()) {
		return false
	}
	return !m.Any(func(n *engine.Neighbour) bool {
		e := n.Inbox.At(m.Round())
		return e != nil && e.Intent == engine.Yes
	})
}
