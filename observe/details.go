package observe

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
)

// Names of the built-in entries of Details.Values. Evaluations and a script's figures keep their own names.
const (
	LossValue     = "loss"
	DistanceValue = "mesh/consensus_distance"
	AccuracyValue = "eval/accuracy"
)

// Details is what a peer reports about itself to the whole mesh. Rates and the loss are averaged over the last second
// or two.
type Details struct {
	StepRate Number            `json:"steps_per_s"`
	Waiting  Number            `json:"waiting_ratio"`
	Values   map[string]Number `json:"values,omitempty"`
	Links    []LinkState       `json:"links,omitempty"`
	Warnings []Warn            `json:"warnings,omitempty"` // of other members, without the text
}

// LinkState is a peer's view of one neighbour.
type LinkState struct {
	Peer      string `json:"peer"`
	Up        bool   `json:"up"`
	Path      string `json:"path,omitempty"` // direct | punched | relayed
	Straggler bool   `json:"straggler,omitempty"`
	// Averaged is the share of the recent mixes that included the neighbour, or NaN before the first mix.
	Averaged Number `json:"averaged_ratio"`
	// Fresh is the share of the recent mixes that had a new estimate of the neighbour.
	Fresh     Number `json:"fresh_ratio"`
	Influence Number `json:"influence"`
}

// Role returns "averaged" if most of the recent mixes included the neighbour, and "backup" if they left it out. It
// returns "down" without a link, and "linked" before the first mix.
func (l LinkState) Role() string {
	switch {
	case !l.Up:
		return "down"
	case math.IsNaN(float64(l.Averaged)):
		return "linked"
	case l.Averaged < 0.5:
		return "backup"
	}
	return "averaged"
}

// averageOver is the time constant of a movingAverage.
const averageOver = consensus.Second

// movingAverage is an exponential average in which a sample counts by the time since the previous one.
type movingAverage struct {
	value   Number
	at      consensus.Time
	samples int
}

func (a *movingAverage) add(now consensus.Time, x Number) {
	a.samples++
	weight := max(Seconds(a.age(now))/Seconds(averageOver), 1/Number(a.samples))
	if a.at = now; weight >= 1 || math.IsInf(float64(a.value), 0) {
		a.value = x
		return
	}
	a.value += weight * (x - a.value)
}

func (a *movingAverage) age(now consensus.Time) consensus.Duration {
	return consensus.Duration(now - a.at)
}

// perSecond averages an amount that accrues between events, such as steps or waiting time.
type perSecond struct {
	amount, seconds Number // both decay at the same rate
	at              consensus.Time
}

func (p *perSecond) add(now consensus.Time, amount Number) {
	elapsed := Seconds(consensus.Duration(now - p.at))
	kept := Number(math.Exp(-float64(elapsed / Seconds(averageOver))))
	p.amount, p.seconds, p.at = kept*p.amount+amount, kept*p.seconds+elapsed, now
}

// read returns the rate. If the next event is overdue, it assumes that the amount has since accrued at the given rate.
func (p perSecond) read(now consensus.Time, meanwhile Number) Number {
	if elapsed := Seconds(consensus.Duration(now - p.at)); elapsed > 2*p.seconds {
		if p.add(now, meanwhile*elapsed); meanwhile == 0 && elapsed > 5 {
			return 0 // what remains of the average is noise
		}
	}
	if p.seconds == 0 {
		return 0
	}
	return p.amount / p.seconds
}

// activity derives a peer's Details from its events.
type activity struct {
	steps, waited perSecond
	loss          movingAverage
	lossEvery     consensus.Duration // between the last two blocks with a loss
	waiting       bool               // a block has ended and its mix has not
	links         map[string]*linkActivity
}

type linkActivity struct {
	up              bool
	path            string
	averaged, fresh movingAverage
}

func (a *activity) add(now consensus.Time, body Body) {
	switch b := body.(type) {
	case RunStart:
		a.steps, a.waited = perSecond{at: now}, perSecond{at: now}
	case Step:
		a.steps.add(now, Number(b.Steps))
		if a.waiting = true; !math.IsNaN(float64(b.Loss)) {
			a.lossEvery = a.loss.age(now)
			a.loss.add(now, b.Loss)
		} else if a.loss.age(now) > 3*a.lossEvery+5*consensus.Second { // a script reports no loss that is not finite
			a.loss = movingAverage{at: a.loss.at}
		}
	case Mix:
		a.addMix(now, b)
	case Link:
		if b.Reason == "rewired" { // no longer a neighbour
			delete(a.links, b.Peer)
			return
		}
		*a.link(b.Peer) = linkActivity{up: b.Up, path: b.Path}
	case Member:
		if b.Change != "join" {
			delete(a.links, b.Peer)
		}
	}
}

func (a *activity) addMix(now consensus.Time, b Mix) {
	a.waited.add(now, b.Waited)
	a.waiting = a.waiting && b.Mid
	count := func(peer string, averaged, fresh Number) {
		if l := a.links[peer]; l != nil {
			l.averaged.add(now, averaged)
			l.fresh.add(now, fresh)
		}
	}
	for _, used := range b.Used {
		if used.Fresh {
			count(used.Peer, 1, 1)
		} else {
			count(used.Peer, 1, 0)
		}
	}
	for _, peer := range b.Missing {
		count(peer, 0, 0)
	}
}

func (a *activity) link(peer string) *linkActivity {
	if a.links == nil {
		a.links = map[string]*linkActivity{}
	}
	if a.links[peer] == nil {
		a.links[peer] = &linkActivity{}
	}
	return a.links[peer]
}

// details returns the peer's own Details. The state must be the meter's.
func (a *activity) details(now consensus.Time, s *State) Details {
	d := Details{StepRate: a.steps.read(now, 0), Values: map[string]Number{}, Warnings: slices.Clone(s.warnings)}
	if a.waiting {
		d.Waiting = min(1, a.waited.read(now, 1))
	} else {
		d.Waiting = min(1, a.waited.read(now, 0))
	}
	for _, named := range []map[string]Number{s.Eval, s.Figures} {
		for name, value := range named {
			if _, figure := s.Figures[name]; figure || !strings.HasPrefix(name, "eval/recall/") {
				d.Values[name] = value
			}
		}
	}
	if a.loss.samples > 0 {
		d.Values[LossValue] = a.loss.value
	}
	if !math.IsNaN(float64(s.Distance)) {
		d.Values[DistanceValue] = s.Distance
	}
	for peer, l := range a.links {
		link := LinkState{Peer: peer, Up: l.up, Path: l.path, Averaged: Number(nan), Fresh: l.fresh.value}
		if l.averaged.samples > 0 {
			link.Averaged = l.averaged.value
		}
		if at, found := s.find(peer); found {
			link.Influence, link.Straggler = s.Peers[at].Influence, s.Peers[at].Status == "straggling"
		}
		d.Links = append(d.Links, link)
	}
	slices.SortFunc(d.Links, func(a, b LinkState) int { return cmp.Compare(a.Peer, b.Peer) })
	return d
}
