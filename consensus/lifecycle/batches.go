package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
)

// noSharing returns why the configuration rules out the shared batches that it asks for, or "".
func (c *Config) noSharing(o consensus.Options) string {
	switch {
	case !o.Batches.MayShare():
		return ""
	case c.Overlap:
		return "worker.overlap is set"
	case c.Samples != nil:
		return "the peers count by their numbers of samples"
	case c.Limits.Time > 0:
		return "train.stop.time may have to skip steps"
	}
	return consensus.NoSharing(o)
}

// Sharing is what the lifecycle says about shared batches. Its driver sums the gradients.
type Sharing struct {
	Peers    []consensus.Peer // the neighbours that train the same model, by name
	Training bool             // the peer has that model, and has not begun to end
	Obstacle string           // why it cannot share batches, and what would help
	Total    uint64           // the position at which the run ends; 0: unknown
}

// Sharing returns the current Sharing, with its peers in the memory of a buffer. The run must have a clock.
func (m *Machine) Sharing(buffer []consensus.Peer) Sharing {
	s := Sharing{Peers: buffer[:0], Training: m.ending == nil && !m.halted && m.Phase() != Joining}
	s.Total = m.job.Total()
	for peer := range m.job.Neighbours {
		s.Peers = append(s.Peers, peer)
	}
	switch {
	case m.job.obstacle != "":
		s.Obstacle = m.job.obstacle
	case len(s.Peers) == 0:
	case m.job.undivided:
		s.Obstacle = "the script of a peer does not share them; see its output, and its version of the Python package"
	case m.degree()+1 < len(m.config.Members):
		s.Obstacle = "not every peer is linked to every other; set topology.graph: full"
	}
	return s
}

// appliesLastSums reports whether the peer trains on although a neighbour has stopped, so that its script sees every
// shared step. It gives that up if a block takes long from then on.
func (m *Machine) appliesLastSums() bool {
	j := m.job
	if j.lastSumsBy == 0 && j.Shares() {
		j.lastSumsBy = m.now.Add(health.AbsenceTimeout)
	}
	return m.now < j.lastSumsBy
}

// endsShared reports whether shared steps have led the peer to the total, so that it needs no final average.
func (m *Machine) endsShared() bool { return m.job.SharedStep() >= float64(m.job.Total()) }

// sharedContributors returns the peers that have taken the steps of this peer's model together. It is nil unless those
// have led to the total, and the model may be the final one.
func (m *Machine) sharedContributors() []consensus.Peer {
	if !m.endsShared() || m.job.diverged || m.othersEndedFirst() {
		return nil
	}
	return append(m.Sharing(nil).Peers, m.config.Self)
}

// nearsTotal reports whether a partner's loop has no total, and may be about to end at this peer's. It may still need
// this peer's part of the last sums. One that lags would hold the run up, and can train those steps itself.
func (m *Machine) nearsTotal(p *partner) bool {
	r, total := &p.report, float64(m.job.Total())
	return r.Total == 0 && r.Follows && !p.stopped() && r.Position <= total && !m.job.Lags(r.Position, total)
}

// othersEndedFirst reports whether a neighbour already serves a whole final model. This peer then has the same, or has
// taken the last steps by itself, perhaps without the optimizer's state. Either way its record must not come first.
func (m *Machine) othersEndedFirst() bool {
	for _, p := range m.job.partners {
		if f := p.offer(m.job.Total()); f != nil && f.Shortfall == 0 && len(f.Contributors) > 0 {
			return true
		}
	}
	return false
}

// withPartners completes the empty mix that follows a shared step, for observers. The peers have one model and the same
// data, so all count equally.
func (m *Machine) withPartners(effect consensus.Effect) consensus.Effect {
	mix, ok := effect.(consensus.Mixed)
	if !ok || m.job == nil || !m.job.Shares() || len(mix.Used) > 0 {
		return effect
	}
	peers := append(m.Sharing(nil).Peers, m.config.Self)
	slices.Sort(peers)
	share := 1 / float64(len(peers))
	mix.Used, mix.Missing, mix.Influence = nil, nil, nil // the recipe reuses their memory
	for _, peer := range peers {
		mix.Influence = append(mix.Influence, consensus.Influence{Peer: peer, Value: share})
		if peer != m.config.Self {
			mix.Used = append(mix.Used, consensus.Source{Peer: peer, Round: mix.Round, Weight: float32(share), Fresh: true})
		}
	}
	return mix
}

// recordShared adds a shared step to the history, as a mix with all neighbours.
func (m *Machine) recordShared() {
	for peer := range m.job.Neighbours {
		if t := m.meetings.with[peer]; t.open() && t.latest.ID != 0 {
			m.meetings.history.Mixed(t.latest)
		}
	}
}
