package pool

// This file has the cost model, and divides the layers. starling estimate uses it too.

import (
	"cmp"
	"slices"
)

// Job describes one call of a model, which is a forward and a backward pass through its layers.
type Job struct {
	Layers     int
	Activation float64 // bytes between two layers
	Gradient   float64 // bytes that a stage returns for the adapter of one layer
	Calls      int     // that the peers can have in flight at once
}

// Member is a peer that lacks the memory for all layers.
type Member struct {
	Room    int     `json:"room"`    // for this many layers
	Forward float64 `json:"forward"` // seconds of one layer's forward pass
	Read    float64 `json:"read"`    // seconds in which it reads one layer
	Rate    float64 `json:"rate"`    // bytes per second of its link
}

// Stage is a range of layers that one member computes for its pipeline.
type Stage struct{ Member, First, Count int }

// A Pipeline is a group of members whose calls pass through the same stages. Each member reads the layers of no stage.
type Pipeline struct {
	Members []int
	Stages  []Stage // in the order of their layers
	// These are the seconds in which each busy member completes one call, with the stages and without them.
	Pooled, Alone float64
}

const (
	// MaxLayers is the most that a model may have.
	MaxLayers = 1024
	// Passes is the time of a layer's call in forward passes. The backward pass repeats that, and then takes as long.
	Passes = 3
	// margin is the share of Alone that a pipeline may take. The model knows neither latency nor processor time.
	margin = 0.8
)

// Pays reports whether the members should use the stages.
func (p Pipeline) Pays() bool { return len(p.Stages) > 1 && p.Pooled < margin*p.Alone }

// Divide forms as many pipelines as the members have room for, and at least one. It leaves out stages that would
// lengthen a call, unless useAll is set. There must be a member, and all rates and forward times must be positive.
func Divide(j Job, members []Member, useAll bool) (pipelines []Pipeline) {
	groups := groupsOf(j.Layers, members)
	for _, group := range groups {
		d := divider{Job: j, members: members, group: group}
		d.Calls = min(max((j.Calls+len(groups)-1)/len(groups), 1), len(group))
		best, holders := d.among(group), group
		for _, m := range group {
			fewer := slices.DeleteFunc(slices.Clone(holders), func(other int) bool { return other == m })
			if p := d.among(fewer); !useAll && len(p.Stages) > 1 && p.Pooled < best.Pooled {
				best, holders = p, fewer
			}
		}
		pipelines = append(pipelines, best)
	}
	return pipelines
}

// groupsOf returns the most groups of which each has room for all layers, as far as a greedy search finds them.
func groupsOf(layers int, members []Member) (groups [][]int) {
	byRoom, total := make([]int, len(members)), 0
	for i, m := range members {
		byRoom[i] = i
		total += m.Room
	}
	slices.SortStableFunc(byRoom, func(a, b int) int { return members[b].Room - members[a].Room })
	for count := max(total/layers, 1); ; count-- {
		groups = make([][]int, count)
		rooms := make([]int, count)
		for _, m := range byRoom {
			least := slices.Index(rooms, slices.Min(rooms))
			groups[least] = append(groups[least], m)
			rooms[least] += members[m].Room
		}
		if count == 1 || slices.Min(rooms) >= layers {
			return groups
		}
	}
}

// divider plans for one group. Its Calls are those of that group.
type divider struct {
	Job
	members []Member
	group   []int
}

// among gives each layer to the holder whose stage then stays shortest.
func (d divider) among(holders []int) Pipeline {
	counts := make([]int, len(d.members))
	longer := func(m int) float64 { return float64(counts[m]+1) * d.members[m].Forward }
	free := slices.Clone(holders)
	for range d.Layers {
		if free = slices.DeleteFunc(free, func(m int) bool { return counts[m] >= d.members[m].Room }); len(free) > 0 {
			counts[slices.MinFunc(free, func(a, b int) int { return cmp.Compare(longer(a), longer(b)) })]++
		}
	}
	p, covered, speed := Pipeline{Members: d.group}, 0, 0.0
	for m, count := range counts {
		if count > 0 {
			p.Stages = append(p.Stages, Stage{Member: m, First: covered, Count: count})
			covered += count
		}
	}
	for _, m := range d.group {
		speed += 1 / d.members[m].alone(d.Layers, d.members[m].Room)
	}
	p.Alone = float64(len(d.group)) / speed
	p.Pooled = d.time(p.Stages, covered)
	return p
}

// alone returns the seconds of a call through some layers, of which the member reads all but the resident ones. It
// reads while it computes, and once for each pass.
func (m Member) alone(layers, resident int) float64 {
	forward, reading := float64(layers)*m.Forward, float64(layers-resident)*m.Read
	return max(forward, reading) + max((Passes-1)*forward, reading)
}

// time returns Pipeline.Pooled. A call passes through each stage and back to its member in both passes. It also waits
// for the other calls at the slowest stage, and for the last gradient. No link may have more to carry in that time.
func (d divider) time(stages []Stage, covered int) float64 {
	const crossings = 2 // of each direction of a link, for one call at one stage
	var computing, slowest, travel, lastGradient, busiest float64
	others := float64(d.Calls - 1)
	driver := d.members[d.typical()]
	for _, s := range stages {
		m, count := d.members[s.Member], float64(s.Count)
		rate := min(m.Rate, driver.Rate)
		computing += Passes * count * m.Forward
		slowest = max(slowest, Passes*count*m.Forward)
		travel += 2 * crossings * d.Activation / rate
		lastGradient = max(lastGradient, count*d.Gradient/rate)
		activations := (others + float64(len(stages)-1)) * crossings * d.Activation
		gradients := max(others*count, float64(covered)-count) * d.Gradient
		busiest = max(busiest, (activations+gradients)/m.Rate)
	}
	travel *= 1 - 1/float64(len(d.group)) // a member's own stage needs no link
	return max(computing+travel+others*slowest+lastGradient, busiest) + driver.alone(d.Layers-covered, 0)
}

// typical returns the member with the median link. One with a much slower link gets no portion.
func (d divider) typical() int {
	byRate := slices.SortedStableFunc(slices.Values(d.group), func(a, b int) int {
		return cmp.Compare(d.members[a].Rate, d.members[b].Rate)
	})
	return byRate[(len(byRate)-1)/2]
}
