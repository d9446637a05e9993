package results

import (
	"math"
	"sync"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/batches/summing"
)

// Tally accumulates the counters of one run. A runtime feeds it single events with Observe or totals with Add. It is
// safe for concurrent use.
type Tally struct {
	peers     int
	mu        sync.Mutex
	total     Sums
	maxSteps  uint64 // of any one peer
	steps     map[consensus.Peer]uint64
	influence map[consensus.Peer][]consensus.Influence // as of each peer's last mix

	suspects   map[consensus.Peer]map[consensus.Peer]bool // by the peer that reported them
	iterations iterations
}

// Sums holds the counters of one peer.
type Sums struct {
	Steps, Lost uint64 // local steps, and those that entered no average
	Rounds      uint64 // mixes at the end of a block
	Passes      uint64 // complete passes over the pooled data, as known to this peer
	Waited      consensus.Duration
	// Influence is the share of each member as of the last mix; nil: nothing was mixed.
	Influence []consensus.Influence
	// Suspects are the neighbours that the peer's mixes reported.
	Suspects []consensus.Peer
	// Sharing counts those of Steps that had a sum of gradients.
	Sharing summing.Totals
}

// NewTally returns empty counters for the given number of peers.
func NewTally(peers int) *Tally {
	return &Tally{
		peers: peers, influence: map[consensus.Peer][]consensus.Influence{}, steps: map[consensus.Peer]uint64{},
		suspects: map[consensus.Peer]map[consensus.Peer]bool{},
	}
}

// Observe counts one event of a peer and its effects.
func (m *Tally) Observe(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
	var s Sums
	if t, ok := ev.(consensus.Trained); ok {
		s.Steps = uint64(t.Steps)
	}
	for _, effect := range effects {
		switch e := effect.(type) {
		case consensus.Lost:
			s.Lost += uint64(e.Steps)
		case consensus.Pass:
			s.Passes = e.Complete()
		case consensus.Mixed:
			s.Waited += e.Waited
			s.Influence, s.Suspects = e.Influence, e.Suspects
			if !e.MidBlock {
				s.Rounds++
			}
			m.mu.Lock()
			m.iterations.observe(at, e)
			m.mu.Unlock()
		}
	}
	m.Add(self, s)
}

// Add adds to a peer's counters.
func (m *Tally) Add(self consensus.Peer, s Sums) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.total.Steps += s.Steps
	m.total.Lost += s.Lost
	m.total.Rounds += s.Rounds
	m.total.Waited += s.Waited
	m.total.Sharing = m.total.Sharing.Plus(s.Sharing)
	m.total.Passes = max(m.total.Passes, s.Passes)
	m.steps[self] += s.Steps
	m.maxSteps = max(m.maxSteps, m.steps[self])
	for _, suspect := range s.Suspects {
		if m.suspects[self] == nil {
			m.suspects[self] = map[consensus.Peer]bool{}
		}
		m.suspects[self][suspect] = true
	}
	if s.Influence != nil {
		m.influence[self] = s.Influence
	}
}

// MostSteps returns how many local steps the fastest peer has done.
func (m *Tally) MostSteps() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.maxSteps
}

// Fill writes the counters of a run of the given length into r. Live lists the peers that were running at the end.
func (m *Tally) Fill(r *Result, length consensus.Duration, live []consensus.Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	seconds := float64(length) / float64(consensus.Second)
	r.Time = seconds
	r.Steps = m.total.batches()
	r.GradientsLost = m.total.Lost
	r.Passes = m.total.Passes
	if seconds > 0 {
		r.StepRate = float64(r.Steps) / seconds
		r.WaitingRatio = float64(m.total.Waited+m.total.Sharing.Waited) / float64(length) / float64(m.peers)
	}
	m.total.fillSharing(r)
	if m.total.Rounds > 0 {
		r.RoundTime = seconds * float64(m.peers) / float64(m.total.Rounds)
	}
	r.InfluenceMin, r.InfluenceShare = m.influenceMin(live), m.influenceShare(live)
	for _, name := range live {
		r.Suspects = max(r.Suspects, len(m.suspects[name]))
	}
}

// influenceShare returns the smallest share of a live peer in the mixes of the other live peers, as observe.MeshRows
// defines it. It is 0 if no peer mixes another, and nil if there are fewer than two.
func (m *Tally) influenceShare(live []consensus.Peer) *float64 {
	if len(live) < 2 {
		return nil
	}
	weights := map[consensus.Peer]float64{}
	for _, name := range live {
		for _, share := range m.influence[name] {
			if share.Peer != name {
				weights[share.Peer] += share.Value
			}
		}
	}
	lowest, total := math.Inf(1), 0.0
	for _, name := range live {
		lowest, total = min(lowest, weights[name]), total+weights[name]
	}
	if total == 0 {
		return new(0.0)
	}
	return new(lowest / total)
}

// influenceMin returns the smallest total weight of a live peer in the mixes of the live peers, including its own.
func (m *Tally) influenceMin(live []consensus.Peer) float64 {
	total := map[consensus.Peer]float64{}
	for _, name := range live {
		for _, share := range m.influence[name] {
			total[share.Peer] += share.Value
		}
	}
	lowest := math.Inf(1)
	for _, name := range live {
		lowest = min(lowest, total[name])
	}
	return min(lowest, float64(len(live))) // 0 if no peer is live
}
