package summing

// This file keeps the gradients of an unproven trainer out of the sums until other trainers have voted on it. They
// count without a vote only if too few of those can still vote on this sum, or after hungAfter.

import (
	"slices"

	"github.com/starling-ml/starling/internal/batches/audit"
)

// isMajority reports whether some votes beat all others together.
func isMajority(votes, voters int, winsTie bool) bool {
	return 2*votes > voters || 2*votes == voters && winsTie
}

// isUnproven reports whether the trainer has neither passed an audit nor contributed to a sum, or has lost a vote and
// is still doubted.
func (l *link) isUnproven() bool {
	s := l.Standing
	isUntried := s.IsNew() && s.Spoiled == audit.Span{}
	return l.votes() && (isUntried || s.IsDoubted() && s.Fault.Outcome == audit.Differs)
}

// canVoteSoon reports whether a trainer can reach the next step without a further sum. One that waits for a state
// cannot, because a donor gives its state only after a sum.
func (m *Machine) canVoteSoon(l *link) bool {
	isOnLog := l.follows() && l.Want == Request{} && m.leadsFrom(l.Head)
	return l.Training && !l.silent && (l.isStarting() || isOnLog && l.votes())
}

func (m *Machine) hasVoteExpired() bool { return m.passed(m.round.voteOpened.Add(hungAfter)) }

// canBeOutvoted reports whether some trainers are all unproven, and the others could outvote them.
func (m *Machine) canBeOutvoted(some []*link) bool {
	if len(some) == 0 || len(filter(some, (*link).isUnproven)) < len(some) {
		return false
	}
	others := filter(m.group, func(l *link) bool { return !slices.Contains(some, l) && m.canVoteSoon(l) })
	winTie := slices.ContainsFunc(others, func(l *link) bool { return l.Speaks })
	return isMajority(len(others), len(some)+len(others), winTie) && !m.hasVoteExpired()
}

// lacksVoters reports whether the trainers that have begun the next step can be outvoted.
func (m *Machine) lacksVoters() bool {
	return m.canBeOutvoted(filter(m.group, func(l *link) bool { return m.hasBegun(l) && !l.Standing.IsExcluded() }))
}

// isVoteOpen reports whether the trainers that lead the vote on the next sum can be outvoted by those that have yet to
// vote.
func (m *Machine) isVoteOpen() bool {
	b := m.vote(m.group)
	hasAnswered := func(l *link) bool { return m.sampleOf(l) != nil || m.hasResults(l) }
	isMissing := func(l *link) bool { return !hasAnswered(l) && m.canVoteSoon(l) }
	leads := func(l *link) bool { return hasAnswered(l) && !b.isOutvoted(l) }
	return b.Compared > 0 && m.find(isMissing) != nil && m.canBeOutvoted(filter(b.voters, leads))
}

// needsAudit reports whether some workers include an unproven one that any other trainer can vote on, now or soon.
func (m *Machine) needsAudit(workers []*link) bool {
	return slices.ContainsFunc(workers, m.staysUnproven) && len(filter(m.group, m.canVoteSoon)) > 1
}

// staysUnproven reports whether a trainer is unproven once it has judged its sample for the last sum.
func (m *Machine) staysUnproven(l *link) bool {
	last := m.self.Last
	if last == nil || l.At != last.Parent || l.Sampled != last.Parent.Chain || !l.Sample.HasGradient() {
		return l.isUnproven()
	}
	return last.Review.judge(l.id, l.Sample).Outcome == audit.Differs
}

// hasEscapedAudit reports whether an unproven trainer has results without a sample, and another may still replace them.
func (m *Machine) hasEscapedAudit(l *link) bool {
	canReplace := func(other *link) bool {
		isDone := m.hasBegun(other) && other.Spent
		return !isDone && !m.staysUnproven(other) && m.canVoteSoon(other)
	}
	isUnaudited := l.isUnproven() && m.hasResults(l) && !m.sampleOf(l).HasGradient()
	return isUnaudited && m.find(canReplace) != nil && !m.hasVoteExpired()
}

// awaitsVoters reports whether the leader must neither give out tasks nor time them.
func (m *Machine) awaitsVoters() bool {
	if !m.lacksVoters() {
		return false
	}
	m.tellWait()
	return true
}

// withholdsSum reports whether the leader must not append a sum whose terms are complete. It then asks all for a vote.
func (m *Machine) withholdsSum() bool {
	if !m.isVoteOpen() {
		return false
	}
	m.round.agenda.audit = AuditAll // an earlier leader may have divided the batch
	m.tellWait()
	return true
}

// tellWait tells the user once in a round why the step is late.
func (m *Machine) tellWait() {
	if a := m.round.agenda; !a.hasToldWait && m.passed(a.opened.Add(patience)) {
		a.hasToldWait = true
		m.emit(Notice{Text: "the next step waits for more scripts, because its audit needs a majority of the peers"})
	}
}
