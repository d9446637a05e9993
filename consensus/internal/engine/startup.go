package engine

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// stage says how far a peer is in obtaining a trustworthy estimate. A founding member starts as synced. A peer that
// enters a running mesh moves from joining or bootstrapping to synced, through unverified if a single peer supplied
// its estimate.
type stage int

const (
	synced        stage = iota
	joining             // trains from its own parameters until it can adopt its neighbours' average
	bootstrapping       // as joining, but from a snapshot, and waits for its neighbours before it trains
	unverified          // no second peer has confirmed the magnitude of its estimate
)

type startup struct {
	stage          stage
	deadline       protocol.Time // bootstrapping: when to train without neighbours; 0 before the first Wake
	bootstrapPeer  protocol.Peer // unverified: the only peer heard so far, if any
	trained        bool          // a block has not diverged, so the fetched estimate is usable
	checkpointTime protocol.Time // phase restored: State.Now
}

// BootstrapTimeout is how long a peer with a snapshot waits for its neighbours. The snapshot comes from one peer, and
// publishing an estimate trained from a poisoned one would get the joining peer expelled.
const BootstrapTimeout = 5 * protocol.Second

// New returns a machine that starts at the first Wake.
func New(c Config, p Policy) *Machine {
	m := build(c, p)
	if !c.Join { // founding members have the same parameters, so all replicas are known
		for _, n := range m.view.neighbours {
			n.Replica.Params = c.Params
		}
	}
	return m
}

// Join returns a machine that enters a running mesh from a snapshot.
func Join(c Config, p Policy, s protocol.Snapshot) *Machine {
	c.Join = true
	m := build(c, p)
	m.adopt(s.Params)
	m.model.position = s.Lineage.Position
	m.round.number, m.model.steps, m.startup.stage = s.Round, s.Steps, bootstrapping
	m.block.Number = c.Blocks
	return m
}

// Snapshots returns the last published estimates of this peer and its live neighbours, or the model of a Coder.
func (m *Machine) Snapshots() (all []protocol.Snapshot) {
	m.disown()
	add := func(origin protocol.Peer, e protocol.Estimate) {
		if e.Seq > 0 && e.Params != nil {
			all = append(all, protocol.Snapshot{Origin: origin, Seq: e.Seq, Round: e.Round, Steps: e.Steps, Params: e.Params})
		}
	}
	if m.coder != nil && !m.Joining() {
		add(m.Self(), protocol.Estimate{Seq: m.Seq() + 1, Round: m.Round(), Steps: m.Steps(), Params: m.Params()})
		return all
	}
	add(m.Self(), m.uplink.last)
	for n := range m.Live() {
		if !m.shares { // or else the replica is from before the shared steps
			add(n.Name, n.Replica)
		}
	}
	return all
}

// Joining reports whether the peer has yet to adopt its neighbours' average and round.
func (m *Machine) Joining() bool {
	return m.startup.stage == joining || m.startup.stage == bootstrapping
}

// AwaitsNeighbours reports whether the peer has a snapshot and has not started to train.
func (m *Machine) AwaitsNeighbours() bool { return m.startup.stage == bootstrapping && !m.started() }

func (m *Machine) maybeStart() {
	initial := m.config.Held && m.model.steps == 0
	if m.startup.stage == bootstrapping && m.startup.deadline == 0 && !initial {
		m.startup.deadline = m.now.Add(BootstrapTimeout)
	}
	if m.now >= m.startTime() {
		m.start()
	}
}

// startTime returns when the peer trains without having heard all neighbours. A snapshot that took long to arrive is
// old, and publishing it would pull the neighbours back. The peer then waits longer for a first estimate.
func (m *Machine) startTime() protocol.Time {
	deadline := m.startup.deadline
	if deadline > 0 && m.Degree() > 0 && len(m.replicas()) == 0 {
		return deadline.Add(2 * m.config.Transfer)
	}
	return deadline
}

func (m *Machine) start() {
	if m.phase == created {
		m.lastSave = m.now
		for _, n := range m.view.neighbours {
			if n.Replica.Seq == 0 {
				n.Arrived = m.now
			}
		}
	}
	m.BeginBlock()
}

// maybeFinishJoin ends the join once every live neighbour has sent an estimate. A peer that has not started also
// needs half of all its neighbours, so that the first link does not decide alone. Under a Coder that half suffices,
// because the other peers would wait with this one for a neighbour that is itself joining. Two estimates are needed to
// recognise an exploded one.
func (m *Machine) maybeFinishJoin() {
	heard := len(m.replicas())
	half := 2*heard >= len(m.view.neighbours)
	switch {
	case heard < m.Degree() && (m.coder == nil || !half || heard < 2):
	case m.phase == training:
		m.CancelBlock(protocol.ReasonJoining)
		m.finishJoin()
		m.BeginBlock()
	case m.AwaitsNeighbours() && half:
		m.finishJoin()
		m.start()
	}
}

// finishJoin adopts the average and the latest round of the live neighbours' estimates, if there are any. It trusts
// neither the round nor the step count of a snapshot.
func (m *Machine) finishJoin() {
	inputs := m.replicas()
	if len(inputs) == 0 {
		return
	}
	if m.coder != nil {
		m.joinLatest(withoutExploded(inputs))
	} else {
		m.joinAverage(withoutExploded(inputs))
	}
	if len(inputs) == 1 {
		m.startup.stage = unverified
	}
}

func (m *Machine) joinAverage(inputs []Point) {
	fromSnapshot := m.startup.stage == bootstrapping
	m.restartFrom(m.meanOf(inputs))

	var round uint64

	var steps []uint64
	for n := range m.Live() {
		if n.Replica.Params != nil {
			round, steps = max(round, n.Replica.Round), append(steps, n.Replica.Steps)
		}
	}
	slices.Sort(steps)
	if fromSnapshot && len(steps) > 0 {
		m.model.steps = min(m.model.steps, steps[(len(steps)-1)/2])
	}
	m.round.number = 0
	m.DeclineUntil(round)
}

// continueAlone ends a join in which no neighbour was heard during the first block.
func (s *startup) continueAlone() {
	switch s.stage {
	case joining:
		s.stage = synced
	case bootstrapping:
		s.stage = unverified
	}
}

// reconcileBootstrap handles an estimate that an unverified peer receives. If the peer's own parameters are far
// larger, the bootstrap peer had diverged. All neighbours would expel this peer, so it restarts from e.
func (m *Machine) reconcileBootstrap(from protocol.Peer, e protocol.Estimate) {
	switch peak := m.guard.peak; {
	case peak > health.MaxGrowth && peak > health.MaxGrowth*max(1, vec.Peak(e.Params)):
		m.restartFrom(PointOf(&e))
		if m.phase == training {
			m.CancelBlock(protocol.ReasonJoining)
			m.BeginBlock()
		}
	case m.startup.bootstrapPeer == "":
		m.startup.bootstrapPeer = from
	case m.startup.bootstrapPeer != from:
		m.startup.stage = synced
	}
}

// restartFrom adopts x and expels the neighbours whose estimates were accepted only for lack of a reference.
func (m *Machine) restartFrom(x Point) {
	m.startup.stage = synced
	m.adopt(x.Params)
	m.model.position = x.Position
	for n := range m.Live() {
		if bad := m.outOfBounds(n.Replica); bad != nil {
			m.expel(n, n.Replica.Seq, bad)
			m.unlink(n)
			n.Inbox = nil
		}
	}
}
