package summing

// This file delays a step until enough trainers are ready for its audit.

import (
	"slices"

	"github.com/starling-ml/starling/internal/batches/audit"
)

// isMajority reports whether some votes beat all others together.
func isMajority(votes, voters int, winsTie bool) bool {
	return 2*votes > voters || 2*votes == voters && winsTie
}

// isUntried reports whether no audit has confirmed the trainer, and no sum has had its gradient.
func (l *link) isUntried() bool {
	return l.votes() && l.Standing.IsNew() && l.Standing.Spoiled == audit.Span{}
}

// canVoteSoon reports whether a trainer can reach the next step without a further sum. One that waits for a state
// cannot, because a donor gives its state only after a sum.
func (m *Machine) canVoteSoon(l *link) bool {
	isOnLog := l.follows() && l.Want == Request{} && m.leadsFrom(l.Head)
	return l.Training && !l.silent && (l.isStarting() || isOnLog && l.votes())
}

// lacksVoters reports whether only untried trainers have begun the next step, and the others could outvote them.
// Without those others, the sum could contain the gradients of a wrong trainer. After hungAfter, they no longer count.
func (m *Machine) lacksVoters() bool {
	begun := filter(m.group, func(l *link) bool { return m.hasBegun(l) && !l.Standing.IsExcluded() })
	if len(begun) == 0 || len(filter(begun, (*link).isUntried)) < len(begun) {
		return false
	}
	missing := filter(m.group, func(l *link) bool { return !m.hasBegun(l) && m.canVoteSoon(l) })
	isSpeakerMissing := slices.ContainsFunc(missing, func(l *link) bool { return l.Speaks })
	canOutvote := isMajority(len(missing), len(begun)+len(missing), isSpeakerMissing)
	return canOutvote && !m.passed(m.round.opened.Add(hungAfter))
}

// awaitsVoters reports whether the leader must neither give out tasks nor time them. It tells the user once.
func (m *Machine) awaitsVoters() bool {
	a := m.round.agenda
	if !m.lacksVoters() {
		return false
	}
	if !a.hasToldWait && m.passed(a.opened.Add(patience)) {
		a.hasToldWait = true
		m.emit(Notice{Text: "the next step waits for more scripts, because its audit needs a majority of the peers"})
	}
	return true
}
