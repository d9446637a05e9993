package observe

import "fmt"

// Sharing describes the steps in which a peer has shared batches. The three shares of their time add up to 1.
type Sharing struct {
	Portion    Number `json:"portion_ratio"` // of the batches
	Computing  Number `json:"computing_ratio"`
	Waiting    Number `json:"waiting_ratio"`    // for the gradients of other peers
	Exchanging Number `json:"exchanging_ratio"` // as far as that does not overlap with the other two
}

// String formats the shares for a terminal.
func (s Sharing) String() string {
	return fmt.Sprintf("trained %.0f %% of each batch; %.0f %% computing, %.0f %% waiting, %.0f %% exchanging",
		100*s.Portion, 100*s.Computing, 100*s.Waiting, 100*s.Exchanging)
}

// SetSharing records the last steps of all peers that share batches, by ID. The meter keeps the map.
func (m *Meter) SetSharing(peers map[string]Sharing) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sharing = peers
}

// AddSharing adds that to the rows of the peers that still train.
func (m *Meter) AddSharing(rows []PeerState) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range rows {
		row := &rows[i]
		if s, ok := m.sharing[row.Peer]; ok && row.Status != Finished && row.Status != "silent" {
			row.Sharing = &s
			row.Waiting = s.Waiting
		}
	}
}
