package exchange

import (
	"cmp"
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// join is the state of a peer that fetches the model. It requests parts from all neighbours that have it, so a donor
// that leaves costs only its open requests. The parts are a few blocks apart, which the first exchanges even out.
type join struct {
	parts    []part // by fragment
	done     int
	again    bool          // the peer has trained in this run
	hashed   bool          // Machine.origin is known
	twin     protocol.Peer // a donor that began with the same parameters, if any
	spoilt   bool          // an earlier fetch has overwritten some parameters
	keeps    bool          // the peer continues with its own parameters; see protocol.Refetch
	hopeless bool          // no donor is expected
	stranded bool          // Stranded was emitted
	progress protocol.Time // of the last part, or the start
	routed   protocol.Time // when a peer with the model was last within reach, or the start
}

func (j *join) matched() bool { return j.twin != "" }

type part struct {
	from     *neighbour // nil: not received
	data     []byte     // until it is written
	round    uint64     // of the donor
	steps    uint64     // of the donor
	position float64    // of the data
	doubted  *neighbour // sent implausible values, which another donor should confirm
}

// request is a neighbour's fetch.
type request struct {
	from  *neighbour
	index int
}

const (
	// noRoute is the distance of a peer that knows of no peer with the model.
	noRoute = 64
	// minWindowBytes is the least size of the parts that may be in flight.
	minWindowBytes = 16 << 20
)

func (m *Machine) beginJoin(again bool) {
	m.phase, m.origin = protocol.PhaseJoining, 0
	m.join = join{parts: make([]part, m.layout.Count), again: again, hashed: again, progress: m.now, routed: m.now}
}

// refetch abandons all work on the parameters and fetches them.
func (m *Machine) refetch() {
	if m.stopped = m.stopped || m.phase == protocol.PhaseFinishing; m.stopped {
		return
	}
	m.cancelBlock()
	m.placeAll(m.saved)
	m.beginJoin(m.phase != protocol.PhaseJoining || m.join.again)
	m.turn = turn{number: m.turn.number}
	for i, f := range m.fragments {
		m.fragments[i].held = false
		m.fragments[i].fetched = nil
		if f.ask != nil {
			m.cancelAsk(f.ask)
		}
	}
	for _, n := range m.neighbours {
		m.abandon(n)
	}
	m.announce()
}

// giveUpJoin ends the wait for a donor. The peer continues with its own parameters, unless it has overwritten some.
func (m *Machine) giveUpJoin() {
	if m.phase != protocol.PhaseJoining {
		m.ignore("", protocol.ReasonNotSpoken)
		return
	}
	m.join.hopeless = true
}

// hops returns the distance to the nearest peer that has the model.
func (m *Machine) hops() int {
	if m.phase != protocol.PhaseJoining {
		return 0
	}
	hops := noRoute
	for _, n := range m.neighbours {
		if n.hasModel() {
			return 1
		} else if n.phase == protocol.PhaseJoining {
			hops = min(hops, max(n.hops, 1)+1)
		}
	}
	return hops
}

func (m *Machine) continueJoin() {
	if !m.join.hashed {
		return
	}
	routed := m.hops() < noRoute && !m.join.keeps
	if routed && !m.join.matched() {
		m.join.routed = m.now
		m.requestParts()
	}
	j := &m.join
	// Part of a trained model is useless beside initial values, and would damage a donor that returns.
	mustComplete := j.spoilt || !j.again && j.done > 0 &&
		(m.steps > 0 || slices.ContainsFunc(j.parts, func(p part) bool { return p.round > minLag }))
	stalled := m.now.Sub(j.progress) >= health.StallTimeout
	timedOut := stalled || j.hopeless || !routed && m.mayFound()
	if mustComplete && stalled && !j.stranded {
		j.stranded = true
		m.emit(protocol.Stranded{})
	}
	over := j.done == len(j.parts) || j.matched() || timedOut && !mustComplete
	if over && !m.turn.open() && !slices.ContainsFunc(j.parts, func(p part) bool { return p.data != nil }) {
		m.endJoin()
	}
}

// mayFound reports whether a peer without a route starts from its own parameters. Scripts initialise their models
// independently, so of the peers that start together only the first member does. The others wait half as long again,
// and a little more for each further member before them, in case the first has failed. Config.Founding overrides that
// order.
func (m *Machine) mayFound() bool {
	waited := m.now.Sub(m.join.routed)
	rank := 0
	for _, name := range m.membership.Members {
		if name < m.config.Self && m.config.Founding != protocol.Founds {
			rank++
		}
	}
	switch {
	case m.config.Founding == protocol.AwaitsFounder && !m.join.again:
		return false
	case m.join.again || m.adjacent == 0 && m.join.done == 0:
		return true
	case rank > 0:
		return waited >= health.AbsenceTimeout*3/2+min(health.RepeatInterval*protocol.Duration(rank-1), health.AbsenceTimeout)
	case m.join.done > 0 || len(m.neighbours) < m.adjacent ||
		slices.ContainsFunc(m.neighbours, func(n *neighbour) bool { return n.phase == 0 }):
		return waited >= health.AbsenceTimeout
	}
	return m.adjacent == len(m.membership.Members)-1 || waited >= health.RepeatInterval
}

func (m *Machine) endJoin() {
	j := &m.join
	m.emit(protocol.Fetched{From: j.twin, Done: j.done, Of: len(j.parts), Last: true})
	var steps []uint64
	for _, n := range m.neighbours {
		clear(n.requested)
		if n.hasModel() {
			steps = append(steps, n.steps)
		}
	}
	switch {
	case j.done == len(j.parts):
		m.round, m.missed = max(m.round, m.heard), false
		for i, p := range j.parts {
			age := m.heard - min(p.round, m.heard)
			m.fragments[i].lag = lag{exchanges: int(min(1+age/minLag, catchUp)), rounds: age, since: m.blocks}
		}
		if slices.Sort(steps); !j.again && len(steps) > 0 {
			oldest := slices.MinFunc(j.parts, func(a, b part) int { return cmp.Compare(a.steps, b.steps) })
			m.steps = min(steps[(len(steps)-1)/2], oldest.steps, maxAdopted)
		}
	case j.matched():
		for i := range m.fragments {
			m.fragments[i].lag = lag{exchanges: 1, rounds: m.heard, since: m.blocks}
		}
	case j.done > 0 || j.again:
		m.fallBehind(max(m.round, m.heard, minLag))
	default: // it must not claim the round of a model that it never received
		m.recordMissed()
		m.heard = 0
	}
	if m.config.Clocked && j.done > 0 { // the loss of the replaced model would pass for skew
		m.loss = 0
	}
	m.phase, m.join = protocol.PhaseTraining, join{}
	m.announce()
}

// partWindow bounds the parts in flight to one peer, and those that wait for the uplink of one donor.
func (m *Machine) partWindow() int {
	return max(m.layout.Count/6, minWindowBytes/(4*m.layout.Size), minWindow)
}

// requestParts fills the window of each donor. Neighbours far behind the others do not count as donors.
func (m *Machine) requestParts() {
	var donors []*neighbour
	latest, room := uint64(0), m.partWindow()
	for _, n := range m.neighbours {
		n.expireRequests(m.now)
		if n.hasModel() {
			donors, latest = append(donors, n), max(latest, n.round)
		}
	}
	donors = slices.DeleteFunc(donors, func(n *neighbour) bool { return m.now < n.resumeAt })
	if m.config.Attackers == 0 && m.now.Sub(m.join.progress) < health.RequestTimeout {
		donors = slices.DeleteFunc(donors, func(n *neighbour) bool { return n.round+minLag < latest/2 })
	}
	for _, p := range m.join.parts {
		if p.from != nil {
			room--
		}
	}
	if room += m.join.done; room <= 0 { // the parts that have arrived are not written yet
		return
	}
	for _, n := range donors {
		for index, p := range m.join.parts {
			if len(n.requested) >= max(min(room, m.layout.Count)/len(donors), 1) {
				break
			}
			if p.from == nil && (p.doubted != n || len(donors) == 1) && !m.expected(n, index) {
				m.requestPart(n, index)
			}
		}
	}
}

func (m *Machine) requestPart(n *neighbour, index int) {
	n.requested[index] = m.now
	m.send(n, protocol.Fragment{Kind: protocol.FragmentFetch, ID: m.claimedOrigin(), Index: index})
}

func (n *neighbour) expireRequests(now protocol.Time) {
	maps.DeleteFunc(n.requested, func(_ int, at protocol.Time) bool { return now.Sub(at) >= health.RequestTimeout })
}

// expected reports whether a part was requested from n, or from another donor that is not late yet.
func (m *Machine) expected(n *neighbour, index int) bool {
	return slices.ContainsFunc(m.neighbours, func(other *neighbour) bool {
		at, ok := other.requested[index]
		onTime := m.now.Sub(max(at, m.join.progress)) < health.MinTimeout+2*min(n.stepTime, health.MaxLatency)
		return ok && (other == n || onTime)
	})
}

func (m *Machine) receivePart(n *neighbour, f protocol.Fragment) string {
	if _, ok := n.requested[f.Index]; !ok {
		return protocol.ReasonNoExchange
	}
	delete(n.requested, f.Index)
	if m.phase != protocol.PhaseJoining {
		m.fragments[f.Index].fetched = &part{from: n, data: f.Data, position: f.Position}
		return ""
	}
	p := &m.join.parts[f.Index]
	if p.from != nil {
		return protocol.ReasonKnown
	}
	p.from, p.data, p.round, p.steps, m.origin = n, f.Data, f.Round, f.Steps, 0
	p.position = f.Position
	return ""
}

func (m *Machine) planWrites() {
	j := &m.join
	for index := range j.parts {
		p := &j.parts[index]
		if p.data == nil {
			continue
		}
		task := protocol.Task{Op: protocol.OpWrite, Index: index, Data: p.data}
		if p.data = nil; p.doubted == nil {
			task.Limit = health.MaxPartGrowth
		}
		m.add(task, func(out protocol.Outcome) {
			switch out.Fault {
			case 0:
				m.fragments[index].position = p.position
				j.done, j.progress = j.done+1, m.now
				m.emit(protocol.Fetched{From: p.from.name, Done: j.done, Of: len(j.parts)})
			case protocol.FaultExploded:
				p.from, p.doubted = nil, p.from
			default:
				m.reject(p.from, out)
				p.from = nil
			}
		})
	}
}

func (m *Machine) receiveFetch(n *neighbour, f protocol.Fragment) string {
	r := request{n, f.Index}
	if m.phase == protocol.PhaseJoining || slices.Contains(m.requests, r) {
		return protocol.ReasonKnown
	}
	if m.beganWith(f.ID) {
		m.send(n, protocol.Fragment{Kind: protocol.FragmentAccept, ID: f.ID, Index: f.Index})
	} else {
		m.requests = append(m.requests, r)
	}
	return ""
}

// planReads serves the fetches of neighbours, which share the window equally. Another half of a window is
// reserved for neighbours with no part in flight, so that one that never reads cannot block them.
func (m *Machine) planReads() {
	if len(m.requests) == 0 {
		return
	}
	room, queued := m.partWindow()-m.queued(protocol.FragmentPart), map[*neighbour]int{}
	for _, r := range m.requests {
		queued[r.from] = r.from.queued(protocol.FragmentPart)
	}
	m.requests = slices.DeleteFunc(m.requests, func(r request) bool {
		if !r.from.joins() && !m.placedWith(r.from) {
			return true
		}
		if own := queued[r.from]; room <= -m.partWindow()/2 ||
			own > 0 && (room <= 0 || own >= m.partWindow()/len(queued)) {
			return false
		}
		room--
		queued[r.from]++
		m.turn.copied = true
		m.add(protocol.Task{Op: protocol.OpRead, Index: r.index}, func(out protocol.Outcome) {
			m.noteServed()
			m.send(r.from, protocol.Fragment{
				Kind: protocol.FragmentPart, Index: r.index, Data: out.Data, Position: m.fragments[r.index].position,
			})
		})
		return true
	})
}

// cancelRequests makes joining neighbours repeat the fetches that a stopped machine will not serve. Package lifecycle
// answers them from the final model.
func (m *Machine) cancelRequests() {
	for _, r := range m.requests {
		m.send(r.from, protocol.Fragment{Kind: protocol.FragmentCancel, Index: r.index})
	}
	m.requests = nil
}
