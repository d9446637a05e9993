package consensus

import "fmt"

// keeper is implemented by rules that have a state of their own between two blocks.
type keeper interface {
	save(s *State)
	load(m *Machine, s State)
}

// State returns what Restore needs. Vectors in it are shared and immutable.
func (m *Machine) State() State {
	s := State{
		Now: m.now, Epoch: m.view.epoch, Round: m.round, Seq: m.seq, Block: m.block.number, Steps: m.steps,
		Loss: m.loss, Slow: m.slow, Join: m.join, Saved: m.saved,
		Step: m.pace.step, Timed: m.pace.timed, Send: m.pace.send, Mix: m.pace.mix, Whole: m.pace.whole,
		Influence: m.shares.own, Influenced: -1, MixPeriod: m.shares.period,
		Vectors: map[string][]float32{"estimate": m.x},
	}
	if m.shares.some {
		s.Influenced = m.shares.last
	}
	s.Last = stateStrip(s.Vectors, m.last, "last")
	for _, n := range m.view.neighbours {
		s.Neighbours = append(s.Neighbours, stateNeighbour(s.Vectors, n))
	}
	if m.momentum != nil && m.momentum.v != nil {
		s.Vectors["momentum"] = m.momentum.v
	}
	if m.division != nil {
		s.Division = m.division.Save()
	}
	if k, ok := m.rule.(keeper); ok {
		k.save(&s)
	}
	return s
}

// strip moves the parameters of an estimate to the named vectors.
func stateStrip(s map[string][]float32, e Estimate, name string) Estimate {
	if e.Params != nil {
		s[name] = e.Params
	}
	e.Params = nil
	return e
}

func stateNeighbour(s map[string][]float32, n *neighbour) NeighbourState {
	saved := NeighbourState{
		Name: n.name, Degree: n.degree, StepTime: n.stepTime, Slow: n.slow, Loss: n.loss,
		Replica: stateStrip(s, n.replica.Estimate, "replica/"+string(n.name)), Arrived: n.replica.arrived,
		Past: n.past, Used: n.used, Queued: n.queued, Resolved: n.resolved, Retry: n.retry, Share: n.share,
		Track: n.track.Save(&State{Vectors: s}, n.name), Ledger: n.ledger.Save(&State{Vectors: s}, n.name), Heard: n.arrivals.save(), Missed: n.missed,
	}
	for _, l := range n.inbox {
		letter := LetterState{Round: l.round, Arrived: l.arrived, Intent: int8(l.intent), Active: l.active}
		if l.estimate != nil {
			letter.Estimate = stateStrip(s, *l.estimate, letterName(n.name, l.round))
		}
		saved.Letters = append(saved.Letters, letter)
	}
	return saved
}

func letterName(name Peer, round uint64) string { return fmt.Sprintf("letter/%s/%d", name, round) }
