package storm

import (
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet"
)

// expectsConsensus reports whether all peers must converge to one estimate. They need not with:
//
//   - a robust rule, which excludes distant estimates even if they are honest;
//   - mix: fresh, or a fixed fraction with late: abort, which exclude slow peers;
//   - a timeout shorter than a round trip, with which no peer mixes;
//   - a large quorum with inverse-age weights, which are then so small that sparse graphs need hours.
func (r *run) expectsConsensus() bool {
	o := r.plan.Options
	composed, err := consensus.Compose(o, nil)
	leavesOut := slices.ContainsFunc(composed.Warnings, func(w consensus.Warning) bool {
		return strings.HasPrefix(w.ID, "W003") || strings.HasPrefix(w.ID, "W004") && o.Late == consensus.Abort
	})
	return err == nil && o.Robust == "" && !leavesOut && !r.timeoutTooShort() && !r.mixesStale()
}

// mixesStale reports whether some peer uses inverse-age weights and waits for more than half of its neighbours.
func (r *run) mixesStale() bool {
	o, g := r.plan.Options, r.plan.Graph
	for vertex := range g.N() {
		if o.Weights == consensus.InverseAge && 2*o.Quorum > len(g.Neighbours(vertex))+1 {
			return true
		}
	}
	return false
}

// maxRoundTrip bounds the time for an estimate and its replies over the generated links.
const maxRoundTrip = 2 * time.Second

// timeoutTooShort reports whether a peer may stop waiting before replies can arrive.
func (r *run) timeoutTooShort() bool {
	o := r.plan.Options
	if o.Timeout > 0 && time.Duration(o.Timeout) < maxRoundTrip {
		return true
	}
	return o.TimeoutFactor > 0 && slices.ContainsFunc(r.plan.Members, func(m testnet.Member) bool {
		return time.Duration(o.TimeoutFactor*float64(m.Step())) < maxRoundTrip
	})
}
