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

// outvote reports whether some trainers together would win a vote against a number of others.
func outvote(some []*link, others int) bool {
	winTie := slices.ContainsFunc(some, func(l *link) bool { return l.Speaks })
	return isMajority(len(some), len(some)+others, winTie)
}

// isUnproven reports whether a trainer has neither passed an audit nor contributed to a sum, or has lost a vote and is
// still doubted.
func (m *Machine) isUnproven(l *link) bool {
	s := m.standingOf(l)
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
	if len(some) == 0 || len(filter(some, m.isUnproven)) < len(some) {
		return false
	}
	others := filter(m.group, func(l *link) bool { return !slices.Contains(some, l) && m.canVoteSoon(l) })
	return outvote(others, len(some)) && !m.hasVoteExpired()
}

// lacksVoters reports whether the trainers that have begun the next step can be outvoted.
func (m *Machine) lacksVoters() bool {
	return m.canBeOutvoted(filter(m.group, func(l *link) bool { return m.hasBegun(l) && !l.Standing.IsExcluded() }))
}

// neededVoters returns the trainers that have yet to vote on the next sum, if they can outvote those that lead.
func (m *Machine) neededVoters() []*link {
	if m.find(m.isUnproven) == nil {
		return nil
	}
	b := m.vote(m.group)
	leads := func(l *link) bool { return m.hasVoted(l) && !b.isOutvoted(l) }
	if b.Compared == 0 || !m.canBeOutvoted(filter(b.voters, leads)) {
		return nil
	}
	return filter(m.group, func(l *link) bool { return !m.hasVoted(l) && m.canVoteSoon(l) })
}

// hasEscapedAudit reports whether an unproven trainer has results without a sample, and another may still replace them.
func (m *Machine) hasEscapedAudit(l *link) bool {
	canReplace := func(other *link) bool {
		isDone := m.hasBegun(other) && other.Spent
		return !isDone && !m.isUnproven(other) && m.canVoteSoon(other)
	}
	isUnaudited := m.isUnproven(l) && m.hasResults(l) && !m.sampleOf(l).HasGradient()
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

// tellWait tells the user once in a round why the step is late.
func (m *Machine) tellWait() {
	if a := m.round.agenda; !a.hasToldWait && m.passed(a.opened.Add(patience)) {
		a.hasToldWait = true
		m.emit(Notice{Text: "the next step waits for more scripts, because its audit needs a majority of the peers"})
	}
}
