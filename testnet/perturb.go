package testnet

import (
	"fmt"
	"time"

	"github.com/starling-ml/starling/testnet/attack"
)

// actions expands the schedule into actions on single peers, sorted by time.
func (l *Loaded) actions(selectors *resolver, members []Member) ([]Action, error) {
	all := l.initialAttacks(selectors)
	for i := range l.Schedule {
		p := &l.Schedule[i]
		line := l.Document.Line(fmt.Sprintf("schedule.%d.do", i))
		for _, at := range p.times(l.Train.Stop.Time.Std()) {
			actions, err := l.actionsAt(i, at, selectors, members)
			if err != nil {
				return nil, err
			}
			for _, a := range actions {
				a.Line = line
				all = append(all, a)
			}
		}
	}
	return sortByTime(all), nil
}

// actionsAt returns the actions of one occurrence of schedule entry i.
func (l *Loaded) actionsAt(i int, at time.Duration, selectors *resolver, members []Member) ([]Action, error) {
	p := &l.Schedule[i]
	if p.Do == Partition {
		return p.partition(at, selectors)
	}
	peers, err := selectors.resolve(p.Peers)
	if err != nil {
		return nil, err
	}
	if p.Do != Relink {
		return p.expand(at, peers), nil
	}
	var actions []Action
	for _, peer := range peers {
		before := members[peer].Link
		after := before
		l.Document.Overlay(fmt.Sprintf("schedule.%d.link", i), &after)
		actions = append(actions, Action{At: at, Do: Relink, Peer: peer, Link: &after})
		if p.For > 0 {
			actions = append(actions, Action{At: at + p.For.Std(), Do: Relink, Peer: peer, Link: &before})
		}
	}
	return actions, nil
}

// expand returns the actions on the given peers, followed by those that undo them.
func (p *Perturbation) expand(at time.Duration, peers []int) []Action {
	var actions []Action
	kind := p.Kind
	add := func(at time.Duration, do Deed, factor float64) {
		for _, peer := range peers {
			actions = append(actions, Action{At: at, Do: do, Peer: peer, Factor: factor, Fresh: p.Fresh, Kind: kind})
		}
	}
	add(at, p.Do, float64(p.Compute))
	switch {
	case p.Do == Slow && p.For > 0:
		add(at+p.For.Std(), Slow, 1)
	case p.Do == Attack && p.For > 0:
		kind = attack.None
		add(at+p.For.Std(), Attack, 0)
	case p.Do == Pause && p.For > 0:
		add(at+p.For.Std(), Resume, 0)
	case p.Do == Kill && p.RestartAfter > 0:
		add(at+p.RestartAfter.Std(), Restart, 0)
	}
	return actions
}

// partition returns the actions that put each group on its own side, followed by those that heal the partition.
func (p *Perturbation) partition(at time.Duration, selectors *resolver) ([]Action, error) {
	var actions []Action
	side := map[int]int{}
	for i, group := range p.Groups {
		peers, err := selectors.resolve(group)
		if err != nil {
			return nil, err
		}
		for _, peer := range peers {
			if before := side[peer]; before > 0 {
				return nil, fmt.Errorf("peer %d is in two groups; leave it out of one", peer)
			}
			side[peer] = i + 1
			actions = append(actions, Action{At: at, Do: Partition, Peer: peer, Side: i + 1})
		}
	}
	if p.For == 0 {
		return actions, nil
	}
	for _, a := range actions {
		actions = append(actions, Action{At: at + p.For.Std(), Do: Partition, Peer: a.Peer})
	}
	return actions, nil
}

// Late reports, by vertex, which peers are absent at the start because their first lifecycle action is a join.
func (p *Plan) Late() []bool {
	late, seen := make([]bool, len(p.Members)), make([]bool, len(p.Members))
	for _, a := range p.Actions {
		late[a.Peer] = late[a.Peer] || !seen[a.Peer] && a.Do == Join
		seen[a.Peer] = seen[a.Peer] || a.Do != Slow && a.Do != Relink && a.Do != Partition && a.Do != Attack
	}
	return late
}
