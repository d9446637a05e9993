package consensus

import "fmt"

// Snapshots returns what this peer can hand on to one that joins: the estimate that it published last, and those
// that it has of its live neighbours. There is none until somebody has published.
func (m *Machine) Snapshots() []Snapshot {
	var all []Snapshot
	add := func(origin Peer, e Estimate) {
		if e.Seq > 0 && e.Params != nil {
			all = append(all, Snapshot{origin, e.Seq, e.Round, e.Steps, e.Params})
		}
	}
	add(m.config.Self, m.last)
	for _, n := range m.view.neighbours {
		if n.live {
			add(n.name, n.replica.Estimate)
		}
	}
	return all
}

// Join returns the machine of a newcomer that begins with an estimate of the run. Like every newcomer it takes its
// neighbours' average, and their round, as soon as they have sent their estimates.
func Join(c Config, s Snapshot) (*Machine, error) {
	if len(s.Params) != len(c.Params) {
		return nil, fmt.Errorf("the state has %d parameters, the model has %d", len(s.Params), len(c.Params))
	}
	initial := c.Params
	c.Join, c.Params = true, s.Params
	m, err := New(c)
	if err != nil {
		return nil, err
	}
	m.config.Params = initial // the snapshot may be of no use
	m.round, m.steps, m.fetched = s.Round, s.Steps, true
	return m, nil
}
