package lifecycle

import (
	"maps"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// neighbours records how far the neighbours are. Unlike the recipe's machine, it does so until the peer has ended.
type neighbours struct {
	progress  map[consensus.Peer]progress      // linked neighbours that have not finished
	finals    map[consensus.Peer]finalEstimate // neighbours that finished recently
	outlasted bool                             // a neighbour has finished, and none has joined since
	scratch   []consensus.Source
}

// progress is what a neighbour reported in its newest message.
type progress struct {
	steps     uint64
	stepTime  consensus.Duration
	hasModel  bool // under trickle
	finishing bool // it has begun a final average of fragments
}

// finalEstimate is the contribution of a finished neighbour to the final average.
type finalEstimate struct {
	params   []float32
	position float64
	// It is stale after this time or this local step, whichever comes first.
	expires  consensus.Time
	lastStep uint64
}

const (
	// spareFinals is the number of final estimates kept beyond one per neighbour.
	spareFinals = 16
	// minFinalSteps is the minimum number of local steps for which a final estimate stays valid.
	minFinalSteps = 30
)

func newNeighbours(connected []consensus.Peer) neighbours {
	n := neighbours{progress: map[consensus.Peer]progress{}, finals: map[consensus.Peer]finalEstimate{}}
	for _, peer := range connected {
		n.add(peer)
	}
	return n
}

// add records a new link.
func (n *neighbours) add(peer consensus.Peer) {
	n.progress[peer], n.outlasted = progress{}, false
	delete(n.finals, peer)
}

// training returns the fresh sources of a mix that are still training, until the next call. Some recipes mix an
// estimate after its sender has left.
func (n *neighbours) training(used []consensus.Source) []consensus.Source {
	n.scratch = n.scratch[:0]
	for _, s := range used {
		if !s.Fresh {
			continue
		}
		if _, ok := n.progress[s.Peer]; ok {
			n.scratch = append(n.scratch, s)
		}
	}
	return n.scratch
}

// Finished reports whether a linked neighbour has sent its final estimate or has begun its final average.
func (m *Machine) Finished(peer consensus.Peer) bool {
	if m.job != nil && m.job.Linked(peer) {
		p := m.job.partners[peer]
		// An agent of 0.5.0 whose loop has no total may close its links before it has reported its end.
		tookLastStep := m.endsTogether() && m.nearsTotal(p) && p.report.Position == float64(m.job.Total())
		if p.stopped() || tookLastStep {
			return true
		}
	}
	p, training := m.neighbours.progress[peer]
	return (!training || p.finishing) && (m.meetings == nil || m.meetings.with[peer].open())
}

// hear records a neighbour's progress. It reports whether the message is a final estimate, which the recipe must see
// as a departure.
func (m *Machine) hear(from consensus.Peer, message consensus.Message) (final bool) {
	n := &m.neighbours
	p, linked := n.progress[from]
	var estimate consensus.Estimate
	switch e := message.(type) {
	case consensus.Fragment:
		if !e.Kind.HasData() { // data may arrive late
			p = progress{e.Steps, e.StepTime, e.Phase > protocol.PhaseJoining, e.Phase == protocol.PhaseFinishing}
		}
	case consensus.Estimate:
		p = progress{steps: e.Steps, stepTime: e.StepTime}
		estimate, final = e, e.Final()
	}
	if !linked {
		return final
	}
	n.progress[from], n.outlasted = p, n.outlasted || final || p.finishing
	if p.finishing {
		m.guard.Finishing(from)
	}
	if final {
		m.keepFinal(from, estimate)
		m.shareTimeLimit()
		m.removeNeighbour(from, true, true)
	}
	return final
}

func (m *Machine) keepFinal(from consensus.Peer, e consensus.Estimate) {
	finals := m.neighbours.finals
	if len(finals) > spareFinals && len(finals) > m.degree()+spareFinals {
		return
	}
	steps := m.Steps()
	finals[from] = finalEstimate{e.Params, e.Position, m.now.Add(health.AbsenceTimeout), steps + steps/4 + minFinalSteps}
}

// degree returns this peer's degree in the graph.
func (m *Machine) degree() int {
	if vertex, isMember := m.config.Roster.Vertex(m.config.Self); isMember {
		return m.config.Graph.Degree(vertex)
	}
	return 0
}

func (m *Machine) handleRewired(e consensus.Rewired) {
	if e.Roster == nil {
		e.Roster = consensus.NewRoster(e.Members, e.Slow)
	}
	c := &m.config
	c.Epoch, c.Members, c.Graph, c.Slow, c.Roster = e.Epoch, e.Members, e.Graph, e.Slow, e.Roster
	if m.job != nil {
		m.job.Rewire(len(c.Members), m.degree())
		m.rewirePartners()
	}
	m.forward(e)
}

func (m *Machine) isMember(peer consensus.Peer) bool {
	_, isMember := m.config.Roster.Vertex(peer)
	return isMember
}

// adjacent returns this peer's neighbours in the graph.
func (m *Machine) adjacent() (peers []consensus.Peer) {
	if vertex, isMember := m.config.Roster.Vertex(m.config.Self); isMember {
		for _, v := range m.config.Graph.Neighbours(vertex) {
			peers = append(peers, m.config.Members[v])
		}
	}
	return peers
}

// expireFinals drops stale final estimates.
func (m *Machine) expireFinals() {
	if len(m.neighbours.finals) > 0 {
		maps.DeleteFunc(m.neighbours.finals, func(_ consensus.Peer, f finalEstimate) bool {
			return m.now > f.expires || m.Steps() > f.lastStep
		})
	}
}

// handleLeft decides whether a neighbour whose link is down counts as finished. One that was banned does not, nor does
// one that a change of the graph has moved in the middle of its training.
func (m *Machine) handleLeft(e consensus.Left) {
	p := m.neighbours.progress[e.Peer]
	finished := e.Cause != consensus.Banned &&
		(p.finishing || e.Cause != consensus.Moved && m.job == nil && m.config.Limits.near(m.now, p.steps))
	m.removeNeighbour(e.Peer, finished, finished || e.Cause == consensus.Graceful)
}

// removeNeighbour records a departure. With orderly, the neighbour has finished or was stopped on purpose.
func (m *Machine) removeNeighbour(peer consensus.Peer, finished, orderly bool) {
	partners := m.guard.Partners()
	lead := float64(m.neighbours.progress[peer].steps) / float64(max(1, m.Steps()))
	m.guard.Left(peer, lead, finished)
	delete(m.neighbours.progress, peer)
	if partners > 0 && m.guard.Partners() == 0 && m.join == nil {
		m.emit(consensus.Alone{Keep: orderly && m.config.InPlace > 0 && m.ending == nil})
	}
}

// maxSampleCounts is the size from which Config.Samples forgets the peers that are no longer members.
const maxSampleCounts = 1 << 14

// noteSamples records the samples of a new neighbour. They outlast its link, because a final average may need them.
func (m *Machine) noteSamples(e consensus.Joined) {
	c := &m.config
	if c.Samples == nil || e.Samples == 0 {
		return
	}
	if len(c.Samples) >= maxSampleCounts {
		maps.DeleteFunc(c.Samples, func(p consensus.Peer, _ uint64) bool { return !m.isMember(p) })
	}
	c.Samples[e.Peer] = e.Samples
}
