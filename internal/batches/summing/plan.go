package summing

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

// agenda is the leader's record of a round. It never withdraws a late task: backups train the same parts, and the first
// results that cover the batch exactly once become the terms.
type agenda struct {
	opened      protocol.Time
	mostMembers int
	joinedAt    protocol.Time // when it first had mostMembers
	unit        int           // these five are as in a Plan
	order       []int
	bits        gradient.Bits
	exempt      []ID
	helpers     []ID
	cuts        []Task // see Plan
	tasks       []assignment
	terms       []Task
	closing     bool // see Plan
	wasHeld     bool // see isHeld and awaitsVoters
	hasToldWait bool // see tellWait
	audit       Scope
	hasRetried  bool // it has left out an outlier
	begun       bool // a trainer has begun the step, and it awaits no voters
	begunAt     protocol.Time
	expected    protocol.Duration // of the longest task in the first division
	finished    bool              // the trainers have submitted all terms, and the samples that the leader awaits
}

type assignment struct {
	Task
	since protocol.Time
	heard bool // its peer's status shows that the plan has arrived; since is then the time of that
}

// deadline returns when a task is late. A slow link does not make it so, because the leader would then run away from
// the other peers, instead of finding that sharing does not pay.
func (t *assignment) deadline(limit protocol.Duration) protocol.Time {
	if t.heard {
		return t.since.Add(limit)
	}
	return t.since.Add(max(limit, patience))
}

const (
	// A task is late after lateFactor times the longest that was expected or has finished, and minDelay.
	lateFactor = 2
	minDelay   = protocol.Second / 10
)

// survey sorts the work of a round's members.
type survey struct {
	finished      []Task
	pending, late []Task
	sound         []*link           // the members whose results count
	limit         protocol.Duration // after which a task is late
}

// plan returns the plan that the members' statuses call for.
func (m *Machine) plan(members []*link) *Plan {
	if m.round.agenda == nil {
		m.round.agenda = m.newAgenda(members)
	}
	a, parts := m.round.agenda, m.self.Offer.Parts()
	if len(members) > a.mostMembers {
		a.mostMembers = len(members)
		a.joinedAt = m.now
	}
	s := m.survey(members)
	best := cover(s.finished)
	switch {
	case containsAll(s.finished, a.terms):
		s.pending, s.late = nil, nil
	case len(gaps(best, parts)) == 0 || len(best) > 0 && m.givesUp(s):
		a.terms = best
		s.pending, s.late = nil, nil
	default:
		s = m.fillGaps(s, members)
	}
	hasAllTerms := containsAll(s.finished, a.terms)
	awaited := m.awaited(members, hasAllTerms)
	a.finished = hasAllTerms && len(awaited) == 0
	p := &Plan{
		Unit: a.unit, Order: a.order, Terms: a.terms, Exempt: a.exempt, Helpers: a.helpers, Bits: max(a.bits, m.minBits()),
		Closing: a.closing, Audit: a.audit, Cuts: a.cuts,
	}
	for _, t := range a.tasks {
		isOpen := slices.Contains(s.pending, t.Task) || slices.Contains(s.late, t.Task)
		if isOpen || slices.Contains(a.terms, t.Task) || slices.Contains(awaited, m.peer(t.Peer)) {
			p.Tasks = append(p.Tasks, t.Task)
		}
	}
	for _, l := range members {
		p.Members = append(p.Members, l.id)
		p.Editions = append(p.Editions, l.Edition)
	}
	return p
}

// containsAll reports false if there are no terms.
func containsAll(tasks, terms []Task) bool {
	return len(terms) > 0 && !slices.ContainsFunc(terms, func(t Task) bool { return !slices.Contains(tasks, t) })
}

// newAgenda takes over the tasks that an earlier leader has given out, if they have the order of this peer's own.
func (m *Machine) newAgenda(members []*link) *agenda {
	a := &agenda{opened: m.now, unit: 1, bits: cmp.Or(m.trainer.applied, gradient.Exact)}
	a.closing = m.find(wantsSolo) != nil
	if layout := m.nextLayout(members); !layout.Splits || layout.Rows > protocol.MaxMicroBatches {
		a.unit = m.self.Offer.Parts() / layout.MicroBatches
	}
	if m.self.At == m.self.Head {
		a.order = m.trainer.order
		a.cuts = m.trainer.cuts
	}
	for _, l := range members {
		if l.At == m.self.Head && l.Phase == Working && l.Order == orderID(a.order) {
			a.tasks = append(a.tasks, assignment{Task: Task{Peer: l.id, Range: l.Doing}, since: m.now})
		}
	}
	return a
}

// resultsOf returns the gradients that a peer holds for the next sum.
func (m *Machine) resultsOf(l *link) []Result {
	if !m.hasResults(l) || l.Order != orderID(m.round.agenda.order) {
		return nil
	}
	return items(l.Results)
}

func (m *Machine) hasResults(l *link) bool { return l.At == m.self.Head && l.Results != nil }

func (m *Machine) hasBegun(l *link) bool { return l.At == m.self.Head && l.Phase >= Waiting }

// isSpent reports whether a peer begins no further task for the next sum.
func (m *Machine) isSpent(l *link) bool {
	return m.hasBegun(l) && (l.Spent || l.Phase == Working && !l.Offer.Repeats)
}

// sound returns the members whose results count. A peer with a value that is not finite may be broken, so the others
// try its task. If that is left to none, one machine would have such a value too.
func (m *Machine) sound(members []*link) []*link {
	members = m.trusted(members)
	sound := filter(members, func(l *link) bool {
		return !slices.ContainsFunc(m.resultsOf(l), func(r Result) bool { return r.Faulty })
	})
	if len(sound) == len(members) {
		return members
	}
	catchesUp := func(l *link) bool { return l.follows() && m.log.after(l.Head).Entry != nil }
	isOnlyOne := len(sound) == len(members)-1
	canTry := slices.ContainsFunc(sound, m.hasBegun) || isOnlyOne && (len(sound) > 0 || m.find(catchesUp) != nil)
	if !canTry || m.hasOutlastedRetry() {
		return members
	}
	return sound
}

// hasOutlastedRetry reports whether the peers that should train a task again have had their time.
// Their scripts may hang.
func (m *Machine) hasOutlastedRetry() bool {
	var slowest protocol.Duration
	for _, l := range m.group {
		slowest = max(slowest, l.wholeStep())
	}
	return m.passed(m.round.opened.Add(retrySteps * (slowest + patience)))
}

func (m *Machine) survey(members []*link) (s survey) {
	a := m.round.agenda
	s.sound = m.sound(members)
	longest := a.expected
	for _, l := range s.sound {
		for _, r := range m.resultsOf(l) {
			s.finished = append(s.finished, Task{Peer: l.id, Range: r.Range})
			longest = max(longest, r.Took+m.auditTimeOf(l), 1)
		}
	}
	s.limit = lateFactor*longest + minDelay
	m.startClocks(members)
	for _, t := range a.tasks {
		switch l := m.peer(t.Peer); {
		case !slices.Contains(s.sound, l) || slices.Contains(s.finished, t.Task) || m.isSpent(l) && l.Doing != t.Range:
		case a.begun && longest > 0 && m.passed(t.deadline(s.limit)):
			s.late = append(s.late, t.Task)
		default:
			s.pending = append(s.pending, t.Task)
		}
	}
	return s
}

// startClocks records from when each task counts. None does while all trainers evaluate.
func (m *Machine) startClocks(members []*link) {
	a := m.round.agenda
	for i := range a.tasks {
		t, l := &a.tasks[i], m.peer(a.tasks[i].Peer)
		hears := !t.heard && l != nil && l.Head == m.self.Head && l.Phase != Waiting
		if hears || !a.begun {
			t.since = m.now
		}
		t.heard = t.heard || hears
	}
	if !a.begun {
		a.begunAt = m.now
	}
	if !a.begun && slices.ContainsFunc(members, m.hasBegun) {
		a.begun = !m.awaitsVoters()
	}
}

// givesUp reports whether the sum must do without some parts, because no loop can repeat work. That loses samples, so
// the leader waits longer for a late task than it would for backups.
func (m *Machine) givesUp(s survey) bool {
	canRepeat := func(l *link) bool { return l.Offer.Repeats && !m.isSpent(l) }
	if len(s.pending) > 0 || len(m.takers(s)) > 0 || slices.ContainsFunc(s.sound, canRepeat) {
		return false
	}
	return !slices.ContainsFunc(m.round.agenda.tasks, func(t assignment) bool {
		return slices.Contains(s.late, t.Task) && !m.passed(t.deadline(s.limit).Add(max(s.limit, patience)))
	})
}

func hasTask(tasks []Task, l *link) bool {
	return slices.ContainsFunc(tasks, func(t Task) bool { return t.Peer == l.id })
}

// takers returns the peers that can soon begin a further task.
func (m *Machine) takers(s survey) []*link {
	last := m.self.Last
	all := filter(s.sound, func(l *link) bool {
		isReady := l.At == m.self.Head || last != nil && l.At == last.Parent && (l.Phase == Waiting || l.isBackup())
		isBooked := m.isSpent(l) || !l.Offer.Repeats && hasTask(s.pending, l)
		return isReady && !isBooked && !hasTask(s.late, l)
	})
	if healthy := filter(all, func(l *link) bool { return !l.Faulty }); len(healthy) > 0 {
		return healthy
	}
	return all
}

// fillGaps gives out the parts that no punctual task covers, and returns the new survey.
func (m *Machine) fillGaps(s survey, members []*link) survey {
	a, parts := m.round.agenda, m.self.Offer.Parts()
	for len(a.tasks) <= maxTasks-MaxPeers {
		missing, takers := gaps(cover(slices.Concat(s.finished, s.pending)), parts), m.takers(s)
		isIdle := func(l *link) bool { return m.hasBegun(l) && l.Phase == Waiting && !hasTask(s.pending, l) }
		// If all are late, the batch is a long one.
		if len(missing) == 0 || len(takers) == 0 || len(s.late) > 0 && !slices.ContainsFunc(takers, isIdle) {
			break
		}
		isDivided := len(a.tasks) > 0 || len(s.finished) > 0
		if !isDivided && m.isHeld() || m.awaitsVoters() {
			a.wasHeld = true
			break
		}
		if isDivided {
			m.repair(missing[0], takers, s.pending)
		} else if batch, known := m.nextBatch(members); known {
			m.divide(batch, takers, members)
		} else {
			break
		}
		s = m.survey(members)
	}
	if hoped := cover(slices.Concat(s.finished, s.pending, s.late)); len(gaps(hoped, parts)) > 0 {
		a.terms = nil
	} else if !containsAll(slices.Concat(s.finished, s.pending, s.late), a.terms) {
		a.terms = hoped
	}
	return s
}
