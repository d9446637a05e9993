package exchange

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// ask is an exchange that this peer has begun.
type ask struct {
	index       int
	stage       stage
	to          *neighbour
	declined    []*neighbour
	id          uint64
	began       protocol.Time // of the offer
	deadline    protocol.Time
	data        []byte // of the ask until it is sent, later of the answer
	share, gain float32
	compact     bool
	own, theirs float64 // the positions of the values in the ask, and of those that the answer compares with them
}

type stage int

const (
	encoding stage = iota
	offered
	asked
	answered
)

const (
	// minWindow keeps a link busy while one ask waits for the neighbour's turn.
	minWindow = 2
	// slowStart is the growth of the window with each of the first answers, in a large model. A round trip lasts a whole
	// step of the neighbour.
	slowStart = 4
	// maxOffers is the number of neighbours to which one encoding is offered.
	maxOffers = 3
	// maxHold bounds the blocks for which an ask waits for a straggler, whatever step time that reports.
	maxHold = 64
	// maxUnasked is the number of blocks that a neighbour may end without an offer before its mean step time is doubted.
	maxUnasked = 1
)

// slowness returns the step time of n over this peer's, or 1 if either is unknown.
func (m *Machine) slowness(n *neighbour) float64 {
	if m.stepTime.Mean == 0 || n.stepTime == 0 {
		return 1
	}
	return float64(n.stepTime) / float64(m.stepTime.Mean)
}

func (m *Machine) slowerThan(n *neighbour) bool { return health.SlowRatio*m.slowness(n) < 1 }

// classOf groups neighbours by slowness, with which their distance grows.
func (m *Machine) classOf(n *neighbour) int {
	return min(int(m.slowness(n)/2.1), protocol.ScaleClasses-1)
}

// maxAsks bounds the open asks, and so their memory. A straggler has fewer turns and answers more in each.
func (m *Machine) maxAsks(slowness float64) int {
	return max(8, int(min(max(slowness, 1)/4, 1)*float64(m.layout.Count)))
}

// fairShare returns how many of total slots one neighbour may occupy.
func (m *Machine) fairShare(total int) int { return max(8, 2*total/(len(m.neighbours)+1)) }

// ready reports whether n can take another ask.
func (m *Machine) ready(n *neighbour) bool {
	return n.hasModel() && m.now >= n.resumeAt && max(n.asks, n.queued(protocol.FragmentAsk)) < int(n.window) &&
		(n.phase == protocol.PhaseFinishing || m.phase == protocol.PhaseFinishing || m.turnIsNear(n))
}

// turnIsNear reports whether n is not faster than this peer and is about to end its block. An earlier ask would grow
// stale, and would keep the fragment from other neighbours. That matters less the rarer exchanges are.
func (m *Machine) turnIsNear(n *neighbour) bool {
	if m.stepTime.Mean == 0 || n.stepTime == 0 || m.slowerThan(n) || m.isLate(n) {
		return false
	}
	lead := max(m.blockTime().Times(1.5)+2*n.rtt, m.period/3)
	return float64(m.now.Sub(n.blockBegan)+lead) >= 0.9*m.expectedBlock(n)
}

// expectedBlock returns the nanoseconds that the current block of n should take. Its mean is too long after a pause,
// or after it has become faster. Its blocks then end before any ask is due.
func (m *Machine) expectedBlock(n *neighbour) float64 {
	mean := m.slowness(n) * float64(m.blockTime())
	if n.unasked > maxUnasked {
		return min(mean, float64(n.lastBlock))
	}
	return mean
}

// isLate reports whether the block of n has taken twice its usual time, as in an evaluation. Its end is then unknown,
// and an ask would keep its fragment from all other neighbours. A status reports a new block within RepeatInterval.
func (m *Machine) isLate(n *neighbour) bool {
	return m.now.Sub(n.blockBegan) > m.blockTime().Times(2*m.slowness(n))+health.RepeatInterval
}

// partnerFor returns the ready neighbour that has gone longest without an exchange of a fragment, or nil. Ties are
// broken at random: with one order for all fragments, a fragment can keep meeting the same neighbour.
func (m *Machine) partnerFor(index int, except []*neighbour) *neighbour {
	return m.partnerAmong(m.readyNeighbours(), index, except)
}

func (m *Machine) readyNeighbours() []*neighbour {
	return slices.DeleteFunc(slices.Clone(m.neighbours), func(n *neighbour) bool { return !m.ready(n) })
}

func (m *Machine) partnerAmong(ready []*neighbour, index int, except []*neighbour) (best *neighbour) {
	first := m.random.IntN(max(len(ready), 1))
	for i := range ready {
		n := ready[(first+i)%len(ready)]
		if (best == nil || n.met[index] < best.met[index]) && !slices.Contains(except, n) && m.mayRepeat(n, index) {
			best = n
		}
	}
	return best
}

// planAsks encodes the fragments that are most overdue, as many as the links and the time budget allow.
func (m *Machine) planAsks() {
	if m.shares || !m.mayAsk() {
		return
	}
	room := m.roomForAsks()
	if room <= 0 {
		return
	}
	for due := m.overdue(); room > 0 && m.mayAsk(); {
		index := slices.Index(due, slices.Max(due))
		if due[index] < 0 {
			return
		}
		due[index] = -1
		n := m.partnerFor(index, m.justAnswered(index))
		if n == nil {
			continue
		}
		if m.phase == protocol.PhaseTraining {
			m.budget.takeAsk()
		}
		room--
		m.beginAsk(&ask{index: index, to: n}, m.classOf(n))
	}
}

func (m *Machine) mayAsk() bool {
	affordable := m.phase != protocol.PhaseTraining || m.budget.allowsAsk()
	return affordable && !m.batchIsFull() && slices.ContainsFunc(m.neighbours, m.ready)
}

// roomForAsks returns the number of further asks that may be open.
func (m *Machine) roomForAsks() (room int) {
	for _, n := range m.neighbours {
		room = max(room, m.maxAsks(m.slowness(n)))
	}
	for i := range m.fragments {
		if m.fragments[i].ask != nil {
			room--
		}
	}
	return min(room, m.layout.Count-m.queued(protocol.FragmentAsk))
}

// overdue returns the priority of an ask about each fragment. It is negative if there can be none now.
func (m *Machine) overdue() []float64 {
	due := slices.Repeat([]float64{-1}, len(m.fragments))
	ready := m.readyNeighbours()
	for i := range m.fragments {
		f := &m.fragments[i]
		if f.ask != nil || f.promised > 0 || m.held(i) || m.averaged(f) || m.yields(i) {
			continue
		}
		if n := m.partnerAmong(ready, i, m.justAnswered(i)); n != nil {
			age := float64(m.now-f.last) + float64(m.now-n.met[i])/float64(len(m.neighbours))
			if n.retried[i] { // before its sample is stale
				age += float64(4 * float64(m.now))
			}
			due[i] = age * (2 + float64(m.random.Float64())) // jitter keeps peers out of step
		}
	}
	return due
}

// yields reports, at random, that a fragment is left free for now because a neighbour has long gone without it.
// With regular step times, the fragment could otherwise be busy whenever that neighbour is ready.
func (m *Machine) yields(index int) bool {
	return len(m.neighbours) > 1 && m.random.IntN(8) == 0 && slices.ContainsFunc(m.neighbours, func(n *neighbour) bool {
		usual := max(m.blockTime().Times(min(m.slowness(n), maxHold)), m.period.Times(float64(len(m.neighbours))))
		return m.now.Sub(n.met[index])/4 > usual
	})
}

// justAnswered returns the neighbour whose ask about a fragment is answered in this turn, if any.
func (m *Machine) justAnswered(index int) []*neighbour {
	if f := &m.fragments[index]; f.answers > 0 && f.last == m.now && m.phase == protocol.PhaseTraining {
		return []*neighbour{m.find(f.partner)}
	}
	return nil
}

func (m *Machine) beginAsk(a *ask, class int) {
	m.fragments[a.index].ask, m.fragments[a.index].answers = a, 0
	a.to.asks++
	// Narrow codes would leave the peers further apart after a final average that no agreement follows.
	a.compact = m.compacts(a.to) && (m.phase != protocol.PhaseFinishing || m.finish.agrees)
	task := protocol.Task{Op: protocol.OpEncode, Index: a.index, Class: class, Compact: a.compact}
	m.add(task, func(out protocol.Outcome) {
		if m.fragments[a.index].ask == a {
			a.data = out.Data
			a.own = m.fragments[a.index].position
			m.offer(a)
		}
	})
}

func (m *Machine) offer(a *ask) {
	m.lastID++
	a.to.unasked = 0
	a.id, a.stage, a.began, a.deadline = m.lastID, offered, m.now, m.now.Add(m.timeout(a.to))
	a.deadline = a.deadline.Add(m.blockTime().Times(min(m.slowness(a.to), maxHold)))
	m.send(a.to, protocol.Fragment{Kind: protocol.FragmentOffer, ID: a.id, Index: a.index})
}

// receiveReply handles an accept, a decline or an answer.
func (m *Machine) receiveReply(n *neighbour, f protocol.Fragment) string {
	a := m.fragments[f.Index].ask
	switch {
	case a == nil || a.to != n || a.id != f.ID:
		return protocol.ReasonNoExchange
	case f.Kind == protocol.FragmentAccept && a.stage == offered:
		if rtt := max(m.now.Sub(a.began), 1); n.rtt == 0 || rtt < n.rtt {
			n.rtt = rtt
		}
		share, gain := m.propose(n)
		if s, ok := m.driftShare(n, a.index); ok {
			share, gain = s, 0
		}
		m.send(n, protocol.Fragment{
			Kind: protocol.FragmentAsk, ID: a.id, Index: a.index, Data: a.data, Compact: a.compact,
			Behind: m.behind(n, a.index), Share: share, Gain: gain, Position: a.own,
		})
		a.stage, a.data, a.gain = asked, nil, gain
	case f.Kind == protocol.FragmentAnswer && a.stage == asked:
		a.stage, a.data, a.share, m.turn.due = answered, f.Data, f.Share, true
		a.theirs = f.Position
		if m.placedWith(n) && f.Share == 0 { // n has lagged, so its loss said nothing about its data
			n.losses = losses{}
		}
		hasLagged := f.Share == 1 && m.config.Attackers == 0
		if hasLagged && f.Position > m.fragments[f.Index].position {
			m.catchUpWith(n, f.Index, f.Position)
		}
		m.adjustWindow(n, m.now.Sub(a.began), len(f.Data))
	case f.Kind == protocol.FragmentDecline && (a.stage == offered || a.stage == asked):
		m.offerElsewhere(a)
	default:
		return protocol.ReasonNoExchange
	}
	return ""
}

func (m *Machine) offerElsewhere(a *ask) {
	if m.phase == protocol.PhaseFinishing { // no block delays its next offer
		a.to.resumeAt = max(a.to.resumeAt, m.now.Add(health.PollInterval/2))
	}
	a.declined = append(a.declined, a.to)
	next := m.partnerFor(a.index, a.declined)
	if a.stage != offered || next == nil || m.classOf(next) != m.classOf(a.to) || a.compact && !next.compact ||
		len(a.declined) >= maxOffers {
		m.closeAsk(a)
		return
	}
	a.to.asks--
	a.to = next
	next.asks++
	m.offer(a)
}

// adjustWindow widens the window while exchanges take no longer than their round trips and turns, and narrows it when
// they queue for a link, where they would only grow stale.
func (m *Machine) adjustWindow(n *neighbour, took protocol.Duration, bytes int) {
	n.latency += (min(took, health.MaxLatency) - n.latency) / 4
	switch {
	case took > 3*n.rtt+m.blockTime().Times(0.75+m.slowness(n)):
		n.window -= 0.25
	case n.widened < m.layout.Count/4 && m.large:
		n.window, n.widened = n.window+slowStart, n.widened+1
	case n.asks >= int(n.window)/2:
		n.window += 0.5 + float64(bytes)/float64(m.layout.Size)
	}
	n.window = min(max(n.window, minWindow), float64(m.fairShare(m.maxAsks(m.slowness(n)))))
}

func (m *Machine) planApplies() {
	for i := range m.fragments {
		a := m.fragments[i].ask
		if a == nil || a.stage != answered || m.held(i) || m.batchIsFull() {
			continue
		}
		if m.config.Attackers > 0 {
			a.share = 0.5
		} else if a.share == 1 && m.placedWith(a.to) { // it catches up instead
			a.share = 0
		}
		m.add(m.moveTask(protocol.OpApply, a.to, i, a.data, a.share), func(out protocol.Outcome) {
			if m.exchanged(a.to, i, a, out) {
				m.fragments[i].move(a.theirs-a.own, out)
			}
		})
		m.markMet(a.to, i)
		m.closeAsk(a)
	}
}

// markMet records an exchange when its task is planned, because the asks of the same turn depend on it.
func (m *Machine) markMet(n *neighbour, index int) {
	if last := m.fragments[index].last; last > 0 && last < m.now {
		m.period += (m.now.Sub(last) - m.period) / protocol.Duration(4*m.layout.Count)
	}
	n.met[index], m.fragments[index].last, m.fragments[index].partner = m.now, m.now, n.name
	if m.phase == protocol.PhaseTraining {
		m.fragments[index].round = max(m.round, min(n.round, maxAdopted))
	}
}

func (m *Machine) cancelAsk(a *ask) {
	if a.stage != encoding {
		m.send(a.to, protocol.Fragment{Kind: protocol.FragmentCancel, ID: a.id, Index: a.index})
	}
	m.closeAsk(a)
}

func (m *Machine) closeAsk(a *ask) {
	m.fragments[a.index].ask = nil
	a.to.asks--
}
