package observe

import (
	"cmp"
	"slices"
)

// maxFinished is the number of finished peers above which one that has left keeps no row.
const maxFinished = 256

// SetFinished records that another peer has reached the end of its training after some steps. Its row then stays in the
// table when it leaves the run.
func (m *Meter) SetFinished(peer, name string, steps uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, found := m.state.find(peer); found || m.state.countFinished() < maxFinished {
		row := m.state.Row(peer)
		row.Name, row.Status, row.Step = cmp.Or(name, row.Name), Finished, max(row.Step, steps)
	}
}

func (s *State) countFinished() (n int) {
	for i := range s.Peers {
		if s.Peers[i].Status == Finished {
			n++
		}
	}
	return n
}

// depart removes the row of a peer that is no longer a member, unless it has finished. A peer that leaves in order
// after the run's clock has reached its total has finished, even if it is no neighbour and has not said so.
func (s *State) depart(m Member) {
	at, found := s.find(m.Peer)
	if !found {
		return
	}
	if m.Change == "leave" && s.Progress != nil && s.Progress.Done() {
		s.Peers[at].Status = Finished
	}
	if s.Peers[at].Status != Finished || s.countFinished() > maxFinished {
		s.Peers = slices.Delete(s.Peers, at, at+1)
	}
}

// hasFinished reports whether the table shows a peer as finished.
func (s *State) hasFinished(peer string) bool {
	at, found := s.find(peer)
	return found && s.Peers[at].Status == Finished
}

// HasFinished reports whether SetFinished was called for a peer, which has not trained or linked again since.
func (m *Meter) HasFinished(peer string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.hasFinished(peer)
}
