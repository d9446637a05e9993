package exchange

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// view is this peer's knowledge of the membership.
type view struct {
	membership   protocol.Rewired
	linked       map[protocol.Peer]bool // neighbours or not
	withoutClock map[protocol.Peer]bool // see protocol.Joined.NoClock
	adjacent     int                    // neighbours in the graph, linked or not
	neighbours   []*neighbour           // the linked ones, sorted by name
}

// neighbour is the state of one link.
type neighbour struct {
	name protocol.Peer
	gone bool

	// These are as last reported. phase is 0 until the first message.
	phase        protocol.Phase
	round, steps uint64
	stepTime     protocol.Duration
	blockBegan   protocol.Time     // when steps last changed
	lastBlock    protocol.Duration // between the last two such changes
	unasked      int               // such changes since this peer's last offer
	hops         int
	compact      bool   // it accepts compact asks and answers
	lastID       uint64 // of its offers
	heardAt      uint64 // training.blocks at its last message

	met       []protocol.Time // by fragment: the last exchange
	retried   []bool          // by fragment: the last ask did not decode
	distances []float64       // by fragment, under a robust rule; 0: unknown
	asks      int             // open, by this peer
	promises  int
	unsent    []unsent
	requested map[int]protocol.Time // parts that this peer waits for

	window   float64           // bounds asks
	widened  int               // answers that have widened the window by slowStart
	rtt      protocol.Duration // shortest time from an offer to its accept
	latency  protocol.Duration // usual time from an offer to its answer
	speed    speed
	timeouts int           // in a row
	resumeAt protocol.Time // end of the backoff

	losses    losses
	slow      bool
	expelled  bool
	outliers  int
	weight    float64 // in the current turn
	influence float64
}

// rewire keeps the neighbours that are linked and adjacent in r, and adds the new ones.
func (m *Machine) rewire(r protocol.Rewired) {
	if r.Roster == nil {
		r.Roster = protocol.NewRoster(r.Members, r.Slow)
	}
	var adjacent []int
	if self, member := r.Roster.Vertex(m.config.Self); member {
		adjacent = r.Graph.Neighbours(self)
	}
	var next []*neighbour
	for _, v := range adjacent {
		if name := r.Members[v]; m.linked[name] {
			next = append(next, m.neighbourFor(name))
		}
	}
	slices.SortFunc(next, func(a, b *neighbour) int { return byName(a, b.name) })
	old := m.neighbours
	m.membership, m.adjacent, m.neighbours = r, len(adjacent), next
	for _, n := range old {
		if m.find(n.name) == nil {
			n.gone = true
			m.abandon(n)
		}
	}
}

func (m *Machine) neighbourFor(name protocol.Peer) *neighbour {
	if n := m.find(name); n != nil {
		return n
	}
	n := &neighbour{
		name: name, window: minWindow, heardAt: m.lastHeard[name], requested: map[int]protocol.Time{},
		met: make([]protocol.Time, m.layout.Count), retried: make([]bool, m.layout.Count),
	}
	if m.config.Attackers > 0 {
		n.distances = make([]float64, m.layout.Count)
	}
	m.sendStatus(n)
	return n
}

func byName(n *neighbour, name protocol.Peer) int { return cmp.Compare(n.name, name) }

func (v *view) find(name protocol.Peer) *neighbour {
	if at, found := slices.BinarySearchFunc(v.neighbours, name, byName); found {
		return v.neighbours[at]
	}
	return nil
}

// abandon ends all exchanges with n. An answer that has arrived is still applied, because n has moved.
func (m *Machine) abandon(n *neighbour) {
	for i := range m.fragments {
		if a := m.fragments[i].ask; a != nil && a.to == n && a.stage != answered {
			m.cancelAsk(a)
		}
	}
	m.dropPromises(func(p *promise) bool { return p.from == n })
	m.requests = slices.DeleteFunc(m.requests, func(r request) bool { return r.from == n })
	clear(n.requested)
	m.remember(n)
}

// hasModel reports whether n can exchange and can serve a joining peer.
func (n *neighbour) hasModel() bool { return n.phase >= protocol.PhaseTraining && !n.expelled }

const (
	// minRate is the uplink rate, in bytes per second, that a timeout allows for before anything is measured.
	minRate = 125_000
)

// timeout returns how long an exchange with n may take if n is not a straggler.
func (m *Machine) timeout(n *neighbour) protocol.Duration {
	transmit := protocol.Second.Times(float64(m.layout.MaxData(protocol.FragmentAsk, 0)) / minRate)
	return health.MinTimeout + 4*(2*m.blockTime()+max(n.latency, transmit))
}

// timedOut lengthens the timeout for n, and backs off after repeated timeouts.
func (m *Machine) timedOut(n *neighbour) {
	if m.now < n.resumeAt {
		return
	}
	n.timeouts, n.window = min(n.timeouts+1, 8), 1
	n.latency = min(m.timeout(n)/3, health.MaxLatency)
	n.resumeAt = m.now.Add(min(m.timeout(n)<<n.timeouts/8, health.MaxLatency))
}

// expire ends the exchanges whose timeout has passed.
func (m *Machine) expire() {
	for i := range m.fragments {
		if a := m.fragments[i].ask; a != nil && a.stage != encoding && a.stage != answered && m.now >= a.deadline {
			m.timedOut(a.to)
			m.cancelAsk(a)
		}
	}
	m.dropPromises(func(p *promise) bool {
		late := p.ask.Data == nil && m.now >= p.deadline
		if late {
			m.timedOut(p.from)
		}
		return late
	})
}
