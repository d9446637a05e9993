package summing

// This file has the leader's side of audits: when they take place, and whose gradients count. standing.go has the side
// of each trainer, and package audit the comparison.
//
// A trainer repeats the audited piece before its first task, so its sample is there before any of its gradients. The
// leader leaves out the gradients of outvoted trainers, and writes the winning sample into the log. Each trainer judges
// itself by that when it applies the sum, so the leader need not wait for a slow one.

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/audit"
)

// Auditing says how a trainer takes part in an audit.
type Auditing string

// Values of Auditing. A trainer of release 0.5.0 has none.
const (
	RepeatsPiece Auditing = "piece" // it trains a small piece of the batch besides its task
	TrainsWhole  Auditing = "whole" // it has one task in a step, which must be the whole batch
	KeepsWhole   Auditing = "keeps" // it does not divide the batch that it reads next, whatever its task is
)

// Scope says which trainers a plan audits.
type Scope int

// Values of Scope.
const (
	NoAudit      Scope = iota
	AuditWorkers       // those with a task, and those that have time; this has a budget
	AuditAll           // a trainer is new or doubted, so all take part, and measure their rounding
)

// Review is the result of the vote on a sum. Release 0.5.0 writes the zero Review.
type Review struct {
	Reference  *audit.Sample     `json:",omitempty"` // nil unless it has a gradient, or IsDisputed
	Author     ID                `json:",omitempty"` // of Reference
	Votes      int               `json:",omitempty"` // see audit.Vote
	Compared   int               `json:",omitempty"` // likewise
	IsDisputed bool              `json:",omitempty"` // a sample has differed from Reference
	IsBinding  bool              `json:",omitempty"` // the missing votes would not have changed the winner
	IsChecked  bool              `json:",omitempty"` // all trainers with terms are confirmed, or one that none can outvote
	AllAgree   bool              `json:",omitempty"` // they have confirmed all that are not excluded
	Cost       protocol.Duration `json:",omitempty"` // by which repeated work has delayed the sum
}

func (r Review) valid() bool { return r.Reference.Valid() && r.Cost >= 0 && r.Cost <= maxTime }

const (
	// auditBudget is the time of the run for each unit of time that AuditWorkers takes.
	auditBudget = 50
	// Regular audits are between minAuditGap and twice as many steps apart, as far as the budget allows.
	minAuditGap = 8
	// costWindow is the number of audits whose median cost counts, so that one pause does not prevent the next ones.
	costWindow = 3
)

// budget spaces the audits. All peers keep it, because any may come to lead.
type budget struct {
	paidAt protocol.Time // from when the run saves up for the next audit
	costs  []protocol.Duration
	due    uint64 // the step of the next regular audit
	streak int    // the last sums, as far as each had an audit
}

// charge books the repeated work of a sum.
func (b *budget) charge(now protocol.Time, e *Entry) {
	if e.Plan.Audit == NoAudit {
		b.streak = 0
	} else {
		b.streak++
		b.due = e.Parent.Step + minAuditGap + hash(e.Parent.Chain)/2%(minAuditGap+1)
	}
	switch {
	case e.Plan.Audit == AuditAll: // its time may include the warm-up of a process
		b.paidAt = max(b.paidAt, now)
	case e.Review.Cost > 0:
		b.costs = push(b.costs, e.Review.Cost, costWindow)
		b.paidAt = max(b.paidAt.Add(auditBudget*median(b.costs)), now)
	}
}

// mayBorrow reports whether a gradient justifies work for which the run has yet to save up. An unusual one does unless
// the run is in debt. For an outlier, that debt may reach the time of a step of one machine.
func (m *Machine) mayBorrow(s audit.Surprise) bool {
	limit := m.round.opened
	if s == audit.Outlier {
		limit = limit.Add(auditBudget * m.fastestStep())
	}
	return s != audit.Usual && m.budget.paidAt <= limit
}

func (l *link) votes() bool { return l.Offer.Audits != "" && !l.Standing.IsExcluded() }

// scopeFor returns the audit of a step in which some of the takers have portions.
func (m *Machine) scopeFor(workers, takers []*link) Scope {
	workers, takers = filter(workers, (*link).votes), filter(takers, (*link).votes)
	last := cmp.Or(m.self.Last, &Entry{})
	some := func(peers []*link, holds func(audit.Standing) bool) bool {
		return slices.ContainsFunc(peers, func(l *link) bool { return holds(m.standingOf(l)) })
	}
	needsAll := last.Review.IsDisputed || some(takers, audit.Standing.IsDoubted) || some(workers, audit.Standing.IsNew)
	isUrgent := some(workers, func(s audit.Standing) bool { return m.mayBorrow(s.Surprise) })
	step := m.self.Head.Step
	hasMissedOne := func(s audit.Standing) bool {
		return s.Best == audit.Agrees && s.Spoiled.First > 0 && s.Spoiled.First+2*minAuditGap <= step
	}
	isDue := step >= m.budget.due || some(workers, hasMissedOne)
	canCompare := len(workers) > 1 || m.self.Offer.Audits == RepeatsPiece // see votesWhenIdle
	isSavedUp := m.now >= m.budget.paidAt.Add(auditBudget*m.auditCost(workers))
	switch {
	case needsAll && len(filter(m.group, m.canVoteSoon)) > 1:
		return AuditAll
	case len(takers) < 2:
		return NoAudit
	case m.self.Offer.Ahead > 0 && m.budget.streak == 1: // only now do the trainers have whole batches
		return AuditWorkers
	case canCompare && (isUrgent || isDue && isSavedUp):
		return AuditWorkers
	}
	return NoAudit
}

// auditCost returns the expected delay of a step by an audit.
func (m *Machine) auditCost(workers []*link) (cost protocol.Duration) {
	if len(m.budget.costs) > 0 {
		return median(m.budget.costs)
	}
	for _, l := range workers {
		share := float64(smallestTask(l.Offer)) / float64(l.Offer.Parts())
		if l.Offer.Audits != RepeatsPiece {
			share = wholeAudits(l.Offer, len(workers))
		}
		cost = max(cost, l.Cost.Work.Times(share))
	}
	return cost
}

// wholeAudits returns the batches that each of some peers trains beyond its portions, if an audit needs whole ones.
func wholeAudits(o Offer, peers int) float64 {
	return float64(1+min(o.Ahead, 1)) * (1 - 1/float64(peers))
}

// ballot is the state of the vote on the next sum.
type ballot struct {
	audit.Vote
	voters []*link // to which its indexes refer
}

// byAuthority puts the trainer first that wins a tie: the speaker, or else the one with the least cause for doubt.
func byAuthority(a, b *link) int {
	rank := func(l *link) []int {
		return []int{numberOf(!l.Speaks), -int(l.Standing.Best), l.Standing.Doubt, int(l.Standing.Surprise)}
	}
	return cmp.Or(slices.Compare(rank(a), rank(b)), byID(a, b))
}

func numberOf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}

// sampleOf returns a trainer's sample for the next sum, or nil.
func (m *Machine) sampleOf(l *link) *audit.Sample { return l.sampleAt(m.self.Head) }

// hasVoted reports whether a trainer has given its sample for the next sum, or is past the time for one.
func (m *Machine) hasVoted(l *link) bool { return m.sampleOf(l) != nil || m.hasResults(l) }

// standingOf returns a trainer's standing for the next sum. Its status lags by one sum until it has applied the last.
func (m *Machine) standingOf(l *link) audit.Standing {
	last := m.self.Last
	if last == nil || l.At != last.Parent {
		return l.Standing
	}
	return l.standingAfter(last, last.Plan.Audit != NoAudit && l.sampleAt(last.Parent) != nil)
}

// auditTimeOf returns the time that a trainer has needed before its first task for the next sum.
func (m *Machine) auditTimeOf(l *link) protocol.Duration {
	if m.sampleOf(l) == nil || l.Offer.Audits != RepeatsPiece {
		return 0
	}
	return l.AuditTook
}

func (m *Machine) vote(members []*link) ballot {
	voters := filter(members, (*link).votes)
	slices.SortFunc(voters, byAuthority)
	samples := make([]*audit.Sample, len(voters))
	for i, l := range voters {
		samples[i] = m.sampleOf(l)
	}
	return ballot{Vote: audit.Hold(samples), voters: voters}
}

func (b ballot) isOutvoted(l *link) bool {
	return slices.Contains(b.Outvoted, slices.Index(b.voters, l))
}

// isDecided reports whether the missing votes cannot change the winner.
func (b ballot) isDecided() bool { return isMajority(b.Votes, len(b.voters), b.Winner == 0) }

// trusted returns the members whose gradients no audit or comparison has cast doubt on.
func (m *Machine) trusted(members []*link) []*link {
	b := m.vote(members)
	trusted := filter(members, func(l *link) bool {
		return !l.Standing.IsExcluded() && !b.isOutvoted(l) && !m.hasEscapedAudit(l)
	})
	trusted = m.withOneDivision(trusted)
	outliers := m.outliers(trusted)
	if len(outliers) != 1 || !m.mayBorrow(audit.Outlier) || m.hasOutlastedRetry() {
		return trusted
	}
	// The others train the portion of an outlier again. If its data are the cause, one of them becomes an outlier too.
	others := filter(trusted, func(l *link) bool { return l != outliers[0] })
	if slices.ContainsFunc(others, func(l *link) bool { return m.hasBegun(l) && l.Offer.Repeats && !l.Spent }) {
		m.round.agenda.hasRetried = true
		return others
	}
	return trusted
}

// withOneDivision leaves out the peers whose results have divided other calls than most, as those of a joining peer do
// until it has tried its calls.
func (m *Machine) withOneDivision(peers []*link) []*link {
	divisionOf := func(l *link) uint32 { return cmp.Or(m.sampleOf(l), &audit.Sample{}).Division }
	finished := filter(peers, func(l *link) bool { return m.resultsOf(l) != nil })
	slices.SortFunc(finished, byAuthority)
	counts, usual := map[uint32]int{}, uint32(0)
	for _, l := range finished {
		if counts[divisionOf(l)]++; counts[divisionOf(l)] > counts[usual] {
			usual = divisionOf(l)
		}
	}
	return filter(peers, func(l *link) bool { return m.resultsOf(l) == nil || divisionOf(l) == usual })
}

func (m *Machine) outliers(peers []*link) []*link {
	return filter(peers, func(l *link) bool {
		return slices.ContainsFunc(m.resultsOf(l), func(r Result) bool { return r.Outlier })
	})
}

// awaited returns the trainers without whose samples the leader does not yet append the sum. It waits for those that
// can outvote an unproven trainer until the vote expires, and for any other only as long as a step may take.
func (m *Machine) awaited(members []*link, hasAllTerms bool) []*link {
	a := m.round.agenda
	if needed := m.neededVoters(); hasAllTerms && len(needed) > 0 {
		a.audit = AuditAll // an earlier leader may have divided the batch
		m.tellWait()
		return needed
	}
	if a.audit == NoAudit {
		return nil
	}
	b := m.vote(members)
	isOpen := len(b.Outvoted) > 0 && !b.isDecided()
	var longest protocol.Duration
	missing := filter(b.voters, func(l *link) bool {
		for _, r := range m.resultsOf(l) {
			longest = max(longest, r.Took+m.auditTimeOf(l))
		}
		hasOnlyAudit := l.Offer.Audits == TrainsWhole && slices.ContainsFunc(a.tasks, l.isGiven)
		isDecisive := isOpen || l.Standing.IsDoubted() || l.Speaks && l.Standing.IsNew()
		return !m.hasVoted(l) && (hasOnlyAudit || a.audit == AuditAll && isDecisive)
	})
	for _, l := range missing {
		longest = max(longest, l.wholeStep())
	}
	if len(missing) == 0 || a.begun && m.passed(a.begunAt.Add(lateFactor*longest+patience)) {
		return nil
	}
	return missing
}

func (l *link) isGiven(t assignment) bool { return t.Peer == l.id }

// review returns the Review of the sum that the leader is about to append.
func (m *Machine) review(p *Plan, members []*link) (r Review) {
	b, workers := m.vote(members), p.workers()
	r.Votes = b.Votes
	r.Compared = b.Compared
	r.IsDisputed = len(b.Outvoted) > 0
	if r.IsDisputed || b.Compared > 0 {
		r.Author = b.voters[b.Winner].id
		r.Reference = b.voters[b.Winner].Sample
		r.IsBinding = b.isDecided() || r.IsDisputed && p.Audit == AuditAll // it has waited for the others
	}
	isConfirmed := func(l *link) bool {
		return l.Standing.Best == audit.Agrees || r.judge(l.id, m.sampleOf(l)).Outcome == audit.Agrees
	}
	unconfirmed := filter(members, func(l *link) bool { return !l.Standing.IsExcluded() && !isConfirmed(l) })
	r.AllAgree = len(unconfirmed) == 0 && b.Compared > 1
	unconfirmed = filter(unconfirmed, func(l *link) bool { return p.partsOf(l.id) > 0 })
	others := filter(m.group, func(l *link) bool { return l.Training && p.partsOf(l.id) == 0 && !l.Standing.IsExcluded() })
	// A doubted trainer may have lost a vote to peers that are now cut off.
	winsAlone := len(workers) == 1 && !outvote(others, 1) && !m.standingOf(m.peer(workers[0])).IsDoubted()
	r.IsChecked = len(unconfirmed) == 0 || winsAlone
	r.Cost = m.repeatedWork(p, members)
	return r
}

// judge compares a trainer's sample, which may be nil, with the reference.
func (r Review) judge(id ID, s *audit.Sample) audit.Finding {
	switch {
	case s == nil || r.Reference == nil:
		return audit.Finding{}
	case id != r.Author:
		return audit.Compare(s, r.Reference)
	case r.Votes > 1 && s.HasGradient():
		return audit.Finding{Outcome: audit.Agrees}
	case r.Compared > 1 && !r.IsDisputed:
		return audit.Finding{Outcome: audit.Resembles}
	}
	return audit.Finding{}
}

// repeatedWork returns Review.Cost. A repetition that has exposed an outlier is not charged.
func (m *Machine) repeatedWork(p *Plan, members []*link) (cost protocol.Duration) {
	for _, l := range members {
		if s := m.sampleOf(l); s != nil && s.IsWhole {
			cost = max(cost, l.AuditTook.Times(wholeAudits(l.Offer, len(members))))
		} else if s != nil && p.partsOf(l.id) > 0 {
			cost = max(cost, l.AuditTook)
		}
	}
	for _, l := range m.outliers(members) {
		if first := m.resultsOf(l)[0]; m.round.agenda.hasRetried && p.partsOf(l.id) > 0 {
			cost = max(cost, first.Took)
		}
	}
	return cost
}
