package pool

// This file turns the offers of all peers into the route of one. Every agent computes the same pipelines from the same
// offers. No result depends on that: a stage refuses layers that it lacks, and the caller then reads them.

import (
	"cmp"
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// An Offer is what a script has measured. Its times and its rate are 0 while they are unknown.
type Offer struct {
	Member
	Step       uint64  `json:"step"` // that the script has last begun
	Layers     int     `json:"layers"`
	Activation float64 `json:"activation"` // these three are as in Job
	Gradient   float64 `json:"gradient"`
	Calls      int     `json:"calls"`
	Declines   bool    `json:"declines"` // its pipeline has been slower than reading
	Doubted    bool    `json:"doubted"`  // an audit has shown a difference
}

const (
	maxCalls = 1 << 20
	// Each measurement is 0, or between these two, so that no time overflows.
	minFigure, maxFigure = 1e-9, 1e12
	// unmeasuredRate is 100 Mbit/s. Peers do not measure their links if their gradient is small.
	unmeasuredRate = 12.5e6
	// drift is the factor by which a measurement must change before a peer tells the others. Moving layers costs time.
	drift = 1.5
	// minPatience covers the noise of a short call, as the leader of a sum does for a task.
	minPatience = 0.1
)

func (o *Offer) figures() []*float64 {
	return []*float64{&o.Forward, &o.Read, &o.Rate, &o.Activation, &o.Gradient}
}

func (o *Offer) valid() bool {
	isWild := func(x *float64) bool { return *x != 0 && (*x < minFigure || *x > maxFigure) }
	hasCounts := o.Room >= 0 && o.Room < o.Layers && o.Layers <= MaxLayers && o.Calls > 0 && o.Calls <= maxCalls
	return hasCounts && !slices.ContainsFunc(o.figures(), isWild)
}

// steady keeps the figures of an earlier offer that have hardly changed.
func (o *Offer) steady(earlier Offer) {
	for i, old := range earlier.figures() {
		if now := o.figures()[i]; *now <= drift**old && *old <= drift**now {
			*now = *old
		}
	}
}

// A Route tells a script which layers to keep, and whom to ask for the others. Without hops, it reads them.
type Route struct {
	First    int     `json:"first"` // of its own stage
	Count    int     `json:"count"`
	Hops     []Hop   `json:"hops,omitempty"`
	Patience float64 `json:"patience"` // seconds after which a holder of a usual call is late
}

// A Hop is the stage of another peer.
type Hop struct {
	First   int             `json:"first"`
	Count   int             `json:"count"`
	Holders []protocol.Peer `json:"holders"` // the second, if there is one, belongs to another pipeline
}

// routeOf returns the route of a peer that has an offer.
func routeOf(self protocol.Peer, offers map[protocol.Peer]Offer, forced bool) (r Route) {
	own := offers[self]
	peers := slices.DeleteFunc(slices.Sorted(maps.Keys(offers)), func(peer protocol.Peer) bool {
		o := offers[peer]
		lags := own.Step > 0 && o.Step < own.Step-1 // the offers of this step may be under way
		return o.Layers != own.Layers || lags || o.Doubted || o.Declines && !forced
	})
	job, members := describe(peers, offers)
	index := slices.Index(peers, self)
	if index < 0 || members == nil {
		return r
	}
	pipelines := slices.DeleteFunc(Divide(job, members, forced), func(p Pipeline) bool { return !forced && !p.Pays() })
	at := slices.IndexFunc(pipelines, func(p Pipeline) bool { return slices.Contains(p.Members, index) })
	if at < 0 {
		return r
	}
	var spares []Stage
	for _, p := range slices.Concat(pipelines[at+1:], pipelines[:at]) {
		spares = append(spares, p.Stages...)
	}
	r.Patience = pipelines[at].Pooled + minPatience
	for _, s := range pipelines[at].Stages {
		if s.Member == index {
			r.First, r.Count = s.First, s.Count
			continue
		}
		hop := Hop{First: s.First, Count: s.Count, Holders: []protocol.Peer{peers[s.Member]}}
		if i := slices.IndexFunc(spares, s.isWithin); i >= 0 {
			hop.Holders = append(hop.Holders, peers[spares[i].Member])
		}
		r.Hops = append(r.Hops, hop)
	}
	return r
}

func (s Stage) isWithin(other Stage) bool {
	return other.First <= s.First && s.First+s.Count <= other.First+other.Count
}

// describe returns the arguments of Divide, or no members if no peer has timed a layer. Peers that have not count as
// the slowest.
func describe(peers []protocol.Peer, offers map[protocol.Peer]Offer) (j Job, members []Member) {
	var slowest Member
	for _, peer := range peers {
		o := offers[peer]
		j = Job{o.Layers, max(j.Activation, o.Activation), max(j.Gradient, o.Gradient), max(j.Calls, o.Calls)}
		slowest = Member{Forward: max(slowest.Forward, o.Forward), Read: max(slowest.Read, o.Read)}
	}
	if slowest.Forward == 0 {
		return j, nil
	}
	for _, peer := range peers {
		m := offers[peer].Member
		m.Forward = cmp.Or(m.Forward, slowest.Forward)
		m.Read = cmp.Or(m.Read, slowest.Read)
		m.Rate = cmp.Or(m.Rate, unmeasuredRate)
		members = append(members, m)
	}
	return j, members
}
