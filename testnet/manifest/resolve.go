package manifest

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/attack"
	"github.com/starling-ml/starling/testnet/plan"
)

// Plans returns a plan for every selected combination and seed. Tuned keys keep the manifest's values.
func (l *Loaded) Plans() ([]*plan.Plan, error) {
	var plans []*plan.Plan
	for _, c := range product(l.selectedAxes()) {
		one := l.with(c)
		for _, root := range l.seeds() {
			p, err := one.resolve(c, root)
			if err != nil {
				return nil, err
			}
			plans = append(plans, p)
		}
	}
	return plans, nil
}

// resolve returns the plan for one seed. The combination must already be applied to l.
func (l *Loaded) resolve(c combination, root uint64) (*plan.Plan, error) {
	composed, err := consensus.Compose(l.Train.Options(), l.graph)
	if err != nil {
		return nil, err
	}
	p := &plan.Plan{
		Name: l.Name, Runtime: l.Runtime, Seed: root, Sweep: c.swept(), Recipe: cmp.Or(c.recipe(), composed.Options.Recipe),
		Graph: l.graph, Kind: string(l.Topology.Graph), Options: composed.Options,
		Task: l.Train.Spec().WithDefaults(), Train: l.Train, Stop: stopOf(l.Train.Stop), MixCost: float64(l.Peers.Mixing),
		Hash: l.Hash(),
	}
	p.Stop.AtTarget = l.UntilTarget
	l.Script.applyTo(p)
	p.Finishes = p.Runtime == plan.Processes && p.Script == nil && !l.UntilTarget && l.expectsFinalModels()
	p.Label = c.label(p.Recipe, root)
	if l.Output.Events != "none" {
		if p.Events, err = observe.ParseLevel(l.Output.Events); err != nil {
			return nil, err
		}
	}
	selectors := l.newResolver(root)
	if p.Members, err = l.members(selectors); err != nil {
		return nil, err
	}
	p.Actions, err = l.actions(selectors, p.Members)
	return p, err
}

func stopOf(s settings.Stop) plan.Stop {
	stop := plan.Stop{Time: s.Time.Std(), Steps: uint64(s.Steps)}
	if t := s.Target; t != nil {
		stop.Metric = strings.TrimPrefix(t.Metric, "eval/")
		if t.AtLeast != nil {
			stop.Target = *t.AtLeast
		} else {
			stop.Target = *t.AtMost
		}
	}
	return stop
}

// members returns the peers with their groups' settings applied, and registers the groups with the resolver.
func (l *Loaded) members(selectors *resolver) ([]plan.Member, error) {
	peers := make([]Peer, l.Peers.Count)
	defaults := l.Peers.Defaults
	if l.Runtime != plan.VirtualTime {
		defaults.Link = l.givenLink()
	}
	for i := range peers {
		peers[i] = defaults
	}
	for i, g := range l.Peers.Groups {
		selected, err := selectors.resolve(g.Select)
		if err != nil {
			return nil, err
		}
		selectors.groups[g.Name] = selected
		for _, peer := range selected {
			l.Document.Overlay(l.groupPath(i), &peers[peer])
		}
	}
	digits := len(strconv.Itoa(len(peers) - 1))
	members := make([]plan.Member, len(peers))
	for i, p := range peers {
		times, err := p.Compute.Pace(l.Peers.Defaults.Compute.Step.Duration)
		if err != nil {
			return nil, err
		}
		members[i] = plan.Member{
			Name: fmt.Sprintf("%0*d", digits, i), Compute: times, Link: p.Link, Data: p.Data.Deal(),
		}
	}
	return members, nil
}

// initialAttacks returns the actions for groups that attack from the start.
func (l *Loaded) initialAttacks(selectors *resolver) []plan.Action {
	var actions []plan.Action
	for i := range l.Peers.Groups {
		g := &l.Peers.Groups[i]
		if g.Attack == "" {
			continue
		}
		line := l.Document.Line(l.groupPath(i) + ".attack")
		for _, peer := range selectors.groups[g.Name] {
			actions = append(actions, plan.Action{Do: plan.Attack, Peer: peer, Kind: g.Attack, Line: line})
		}
	}
	return actions
}

// actions expands the schedule into actions on single peers, sorted by time.
func (l *Loaded) actions(selectors *resolver, members []plan.Member) ([]plan.Action, error) {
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
func (l *Loaded) actionsAt(i int, at time.Duration, selectors *resolver, members []plan.Member) ([]plan.Action, error) {
	p := &l.Schedule[i]
	if p.Do == plan.Partition {
		return p.partition(at, selectors)
	}
	peers, err := selectors.resolve(p.Peers)
	if err != nil {
		return nil, err
	}
	if p.Do != plan.Relink {
		return p.expand(at, peers), nil
	}
	var actions []plan.Action
	for _, peer := range peers {
		before := members[peer].Link
		after := before
		l.Document.Overlay(fmt.Sprintf("schedule.%d.link", i), &after)
		actions = append(actions, plan.Action{At: at, Do: plan.Relink, Peer: peer, Link: &after})
		if p.For > 0 {
			actions = append(actions, plan.Action{At: at + p.For.Std(), Do: plan.Relink, Peer: peer, Link: &before})
		}
	}
	return actions, nil
}

// expand returns the actions on the given peers, followed by those that undo them.
func (p *Perturbation) expand(at time.Duration, peers []int) []plan.Action {
	var actions []plan.Action
	kind := p.Kind
	add := func(at time.Duration, do plan.ActionKind, factor float64) {
		for _, peer := range peers {
			actions = append(actions, plan.Action{
				At: at, Do: do, Peer: peer, Factor: factor, Fresh: p.Fresh, Rewind: p.Rewind, Kind: kind,
			})
		}
	}
	add(at, p.Do, float64(p.Compute))
	switch {
	case p.Do == plan.Slow && p.For > 0:
		add(at+p.For.Std(), plan.Slow, 1)
	case p.Do == plan.Attack && p.For > 0:
		kind = attack.None
		add(at+p.For.Std(), plan.Attack, 0)
	case p.Do == plan.Pause && p.For > 0:
		add(at+p.For.Std(), plan.Resume, 0)
	case p.Do == plan.Kill && p.RestartAfter > 0:
		add(at+p.RestartAfter.Std(), plan.Restart, 0)
	}
	return actions
}

// partition returns the actions that put each group on its own side, followed by those that heal the partition.
func (p *Perturbation) partition(at time.Duration, selectors *resolver) ([]plan.Action, error) {
	var actions []plan.Action
	side := map[int]int{}
	for i, group := range p.Groups {
		peers, err := selectors.resolve(group)
		if err != nil {
			return nil, err
		}
		for _, peer := range peers {
			if before := side[peer]; before > 0 {
				return nil, fmt.Errorf("peer %s is in two groups; leave it out of one", selectors.named.name(peer))
			}
			side[peer] = i + 1
			actions = append(actions, plan.Action{At: at, Do: plan.Partition, Peer: peer, Side: i + 1})
		}
	}
	if p.For == 0 {
		return actions, nil
	}
	for _, a := range actions {
		actions = append(actions, plan.Action{At: at + p.For.Std(), Do: plan.Partition, Peer: a.Peer})
	}
	return actions, nil
}
