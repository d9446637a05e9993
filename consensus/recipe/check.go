package recipe

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

type problems []error

func (p *problems) require(ok bool, format string, args ...any) {
	if !ok {
		*p = append(*p, fmt.Errorf(format, args...))
	}
}

// oneOf reports whether value is empty or among the choices.
func oneOf[T ~string](value T, choices ...T) bool {
	return value == "" || slices.Contains(choices, value)
}

func checkRanges(o Options) (p problems) {
	p.require(o.LocalSteps >= 0, "local_steps %d: give 1 or more", o.LocalSteps)
	p.require(o.Quorum >= 0, "quorum %d: give a number of neighbours", o.Quorum)
	p.require(o.Fraction >= 0 && o.Fraction <= 1, "fraction %v: give a value between 0 and 1", o.Fraction)
	p.require(o.Grace >= 0 && o.GraceFraction >= 0, "grace %d, %v: give a duration", o.Grace, o.GraceFraction)
	p.require(o.Timeout >= 0 && o.TimeoutFactor >= 0, "timeout %d, %v: give a duration", o.Timeout, o.TimeoutFactor)
	p.require(o.Momentum >= 0 && o.Momentum < 1, "momentum %v: give 0 to less than 1", o.Momentum)
	p.require(oneOf(o.Late, Abort, Carry, Skip, Cut), "late %q: use abort, carry, skip or cut", o.Late)
	p.require(oneOf(o.Weights, Constant, InverseAge), "weights %q: use constant or inverse-age", o.Weights)
	p.require(oneOf(o.Mix, Mutual, Latest, Fresh), "mix %q: use mutual, latest or fresh", o.Mix)
	if o.Pulse != nil {
		p.require(o.Pulse.MaxPieces >= 1, "pulse max_pieces %d: give 1 or more", o.Pulse.MaxPieces)
	}
	p.require(o.Budget >= 0, "budget %d: give a duration", o.Budget)
	p.require(o.Gamma >= 0 && o.Gamma <= 1, "gamma %v: give a value between 0 and 1", o.Gamma)
	p.require(o.RateCap == 0 || o.RateCap >= 1, "rate_cap %v: give 1 or more", o.RateCap)
	p.require(o.Overlap >= 0, "overlap %d: give a number of blocks", o.Overlap)
	p.require(o.GapMin >= 0 && o.GapMax >= 0 && (o.GapMax == 0 || o.GapMin <= o.GapMax),
		"gap_min %d, gap_max %d: give numbers of blocks, the smaller one first", o.GapMin, o.GapMax)
	p.require(o.MaxSkip >= 0, "max_skip %d: give a number of blocks", o.MaxSkip)
	p.require(o.OuterRate >= 0 && o.OuterRate < 2, "outer_rate %v: give 0 to less than 2", o.OuterRate)
	p.require(o.OuterMoment >= 0 && o.OuterMoment < 1, "outer_momentum %v: give 0 to less than 1", o.OuterMoment)
	p.require(oneOf(o.Robust, Clip, Trim, NNA), "robust %q: use clip, trim or nna", o.Robust)
	p.require(o.Attackers >= 0, "attackers %d: give a number of neighbours", o.Attackers)
	p.require(oneOf(o.Share, BySpeed, ByShards), "share %q: use speed or shards", o.Share)
	p.require(o.Shards >= 0 && o.Shards <= protocol.MaxShards, "shards %d: give 1 to %d", o.Shards, protocol.MaxShards)
	p.require(o.Lease >= 0, "lease %d: give a duration", o.Lease)
	return p
}

func checkCombinations(o Options) (p problems) {
	p.require(o.Mix != Mutual || Traits(o)&Agreed != 0,
		"mix mutual needs rounds that both ends agree on: use recipe backup or dybw, or mix latest")
	p.require(o.Share == ByShards || o.Shards == 0 && o.Lease == 0,
		"shards and lease are read only with share shards: add that, or leave them out")
	p.require(o.Share == "" || !o.Normalise, "normalise does not go with share %s: both correct for unequal work, and "+
		"together they bias the average towards slow peers; leave one of them out", o.Share)
	p.require(o.Share == "" || !o.Participation, "participation does not go with share %s: both enlarge updates, and "+
		"together they diverge; leave one of them out", o.Share)

	periodic := o.Schedule.Kind == "one-peer-exponential" || o.Schedule.Kind == "base"
	p.require(!periodic || o.Codec.Kind != vec.Fragment, "codec block does not go with schedule %s: both are periodic, "+
		"so a neighbour gets the same fragment each time and estimates diverge; use codec int8 or top-k", o.Schedule.Kind)
	c, err := o.Codec.WithDefaults(), o.Codec.Check()
	p.require(err == nil, "codec: %w", err)
	p.require(err != nil || o.Gamma <= codec.MaxGamma(c), "gamma %.4g with codec %s: the frames carry too little for "+
		"this step, and the peers diverge; give %.3g, or leave it out", o.Gamma, c.Kind, codec.DefaultGamma(c))

	p.require(o.Robust != "" || o.Attackers <= 0,
		"attackers %d without a rule: add robust clip, trim or nna", o.Attackers)
	p.require(o.Robust == "" || o.Schedule.Kind == "", "robust %s with schedule %s: a round has too few partners to "+
		"identify attackers; leave one of them out", o.Robust, o.Schedule.Kind)
	p.require(o.Quorum <= 0 || o.Quorum >= o.Least(),
		"quorum %d with %d attackers: they answer first; give %d or more, or leave it out", o.Quorum, o.Attackers, o.Least())
	return p
}

func checkGraph(o Options, g *topology.Graph) (p problems) {
	_, err := topology.NewSchedule(o.Schedule, cmp.Or(g, topology.New(1)), nil)
	p = append(p, err)
	if g == nil || g.N() == 0 {
		return p
	}
	sparsest := 0
	for v := range g.N() {
		if g.Degree(v) < g.Degree(sparsest) {
			sparsest = v
		}
	}
	p.require(g.Degree(sparsest) >= o.Least(), "robust %s against %d attackers needs %d neighbours, and peer %d has %d: "+
		"use a graph of larger degree, or fewer attackers", o.Robust, o.Attackers, o.Least(), sparsest, g.Degree(sparsest))
	return p
}
