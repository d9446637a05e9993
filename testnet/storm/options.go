package storm

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/topology"
)

// options sets each recipe option to a random value. An option without an entry keeps its default. The switches of
// pulse stay on, because it diverges without them.
var options = map[string]func(d generator, t *settings.Train){
	"local_steps":    func(d generator, t *settings.Train) { t.LocalSteps = 1 + d.IntN(5) },
	"quorum":         func(d generator, t *settings.Train) { t.Wait.Quorum = 1 + d.IntN(4) },
	"fraction":       func(d generator, t *settings.Train) { t.Wait.Fraction = pick(d, 0.3, 0.5, 1) },
	"grace":          func(d generator, t *settings.Train) { t.Wait.Grace.Duration = d.duration(1e6, 1e9) },
	"grace_fraction": func(d generator, t *settings.Train) { t.Wait.Grace = settings.Span{Factor: pick(d, 0.1, 1)} },
	"timeout":        func(d generator, t *settings.Train) { t.Wait.Timeout.Duration = d.duration(1e8, 1e10) },
	"timeout_factor": func(d generator, t *settings.Train) {
		t.Wait.Timeout = settings.Span{Factor: pick[float64](d, 2, 5, 20)}
	},
	"late": func(d generator, t *settings.Train) {
		t.Late = pick(d, consensus.Abort, consensus.Carry, consensus.Skip, consensus.Cut)
	},
	"mix": func(d generator, t *settings.Train) {
		t.Mix = pick(d, consensus.Mutual, consensus.Latest, consensus.Fresh)
	},
	"weights": func(d generator, t *settings.Train) {
		t.Weights = pick(d, consensus.Constant, consensus.InverseAge)
	},
	"static_degrees": func(_ generator, t *settings.Train) { t.StaticDegrees = true },
	"participation":  func(_ generator, t *settings.Train) { t.Participation = true },
	"momentum": func(d generator, t *settings.Train) {
		if t.Recipe != "swift" { // it diverges where messages take longer than blocks
			t.QuasiGlobalMomentum = pick(d, 0.3, 0.5)
		}
	},
	"pulse":     func(d generator, t *settings.Train) { t.Pulse = &settings.Pulse{MaxPieces: 1 + d.IntN(8)} },
	"budget":    func(d generator, t *settings.Train) { t.Budget = d.duration(5e7, 1e9) },
	"normalise": func(_ generator, t *settings.Train) { t.Normalise = true },
	"gamma":     func(d generator, t *settings.Train) { t.Gamma = pick(d, 0.3, 0.7) },
	"rate_cap": func(d generator, t *settings.Train) {
		steps := t.LocalSteps
		if t.Recipe == "noloco" {
			steps = max(steps, 5) // its default is 8 steps, applied as one update
		}
		t.RateCap = pick(d, 1, 2, 10/float64(max(1, steps)))
	},
	"overlap":        func(d generator, t *settings.Train) { t.Overlap = 1 + d.IntN(4) },
	"gap_min":        func(d generator, t *settings.Train) { t.Gap.Min = 1 + d.IntN(3) },
	"gap_max":        func(d generator, t *settings.Train) { t.Gap.Max = 3 + d.IntN(10) },
	"max_skip":       func(d generator, t *settings.Train) { t.Gap.Skip = 1 + d.IntN(10) },
	"full_w":         func(_ generator, t *settings.Train) { t.FullW = true },
	"running_sums":   func(_ generator, t *settings.Train) { t.RunningSums = true },
	"outer_rate":     func(d generator, t *settings.Train) { t.Outer.Rate = pick(d, 0.5, 1) },
	"outer_momentum": func(d generator, t *settings.Train) { t.Outer.Momentum = pick(d, 0.2, 0.7) },
	"robust": func(d generator, t *settings.Train) {
		t.Robust = pick(d, consensus.Clip, consensus.Trim, consensus.NNA)
	},
	"attackers": func(d generator, t *settings.Train) { t.Attackers = 1 + d.IntN(2) },
	"codec": func(d generator, t *settings.Train) {
		t.Codec.Kind = settings.CodecKind(pick(d, settings.CodecKind("").Choices()...))
	},
	"redundancy": func(d generator, t *settings.Train) { t.Coding.Redundancy = 1 + d.IntN(4) },
	"clusters":   func(d generator, t *settings.Train) { t.Coding.Clusters = 2 + d.IntN(2) },
	"static":     func(_ generator, t *settings.Train) { t.Coding.Static = true },
	"partial":    func(_ generator, t *settings.Train) { t.Coding.Partial = true },
	"coverage":   func(d generator, t *settings.Train) { t.Coding.Partial, t.Coding.Coverage = true, pick(d, 0.5, 0.8) },
	"share":      func(_ generator, t *settings.Train) { t.Share = consensus.BySpeed },
	"schedule": func(d generator, t *settings.Train) {
		t.Schedule = settings.Schedule{Kind: pick(d, topology.ScheduleKinds()...), Seed: d.Uint64N(100)}
	},
}
