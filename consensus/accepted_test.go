package consensus

import (
	"fmt"
	"regexp"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// choices draws a value for each option. Not every recipe accepts every value.
var choices = map[string]func(r *rapid.T, o *Options){
	"local_steps":    func(r *rapid.T, o *Options) { o.LocalSteps = rapid.IntRange(1, 4).Draw(r, "steps") },
	"quorum":         func(r *rapid.T, o *Options) { o.Quorum = rapid.IntRange(1, 4).Draw(r, "quorum") },
	"fraction":       func(r *rapid.T, o *Options) { o.Fraction = rapid.Float64Range(0.3, 1).Draw(r, "fraction") },
	"grace":          func(r *rapid.T, o *Options) { o.Grace = 200 },
	"grace_fraction": func(r *rapid.T, o *Options) { o.GraceFraction = 0.2 },
	"timeout":        func(r *rapid.T, o *Options) { o.Timeout = 20_000 },
	"timeout_factor": func(r *rapid.T, o *Options) { o.TimeoutFactor = 15 },
	"late": func(r *rapid.T, o *Options) {
		o.Late = rapid.SampledFrom([]Late{Abort, Carry, Skip, Cut}).Draw(r, "late")
	},
	"mix": func(r *rapid.T, o *Options) {
		o.Mix = rapid.SampledFrom([]MixSet{Mutual, Latest, Fresh}).Draw(r, "mix")
	},
	"weights": func(r *rapid.T, o *Options) {
		o.Weights = rapid.SampledFrom([]Weighting{Constant, InverseAge}).Draw(r, "weights")
	},
	"static_degrees": func(_ *rapid.T, o *Options) { o.StaticDegrees = true },
	"participation":  func(_ *rapid.T, o *Options) { o.Participation = true },
	"momentum":       func(r *rapid.T, o *Options) { o.Momentum = rapid.Float64Range(0.1, 0.6).Draw(r, "momentum") },
	"pulse": func(r *rapid.T, o *Options) {
		o.Pulse = &PulseOptions{MaxPieces: rapid.IntRange(4, 8).Draw(r, "pieces")}
	},
	"budget":         func(_ *rapid.T, o *Options) { o.Budget = 4000 },
	"normalise":      func(_ *rapid.T, o *Options) { o.Normalise = true },
	"gamma":          func(r *rapid.T, o *Options) { o.Gamma = rapid.Float64Range(0.3, 1).Draw(r, "gamma") },
	"rate_cap":       func(r *rapid.T, o *Options) { o.RateCap = rapid.Float64Range(4, 8).Draw(r, "cap") },
	"overlap":        func(r *rapid.T, o *Options) { o.Overlap = rapid.IntRange(1, 3).Draw(r, "overlap") },
	"gap_min":        func(_ *rapid.T, o *Options) { o.GapMin = 2 },
	"gap_max":        func(_ *rapid.T, o *Options) { o.GapMax = 6 },
	"max_skip":       func(_ *rapid.T, o *Options) { o.MaxSkip = 4 },
	"full_w":         func(_ *rapid.T, o *Options) { o.FullW = true },
	"running_sums":   func(_ *rapid.T, o *Options) { o.RunningSums = true },
	"outer_rate":     func(r *rapid.T, o *Options) { o.OuterRate = rapid.Float64Range(0.5, 1).Draw(r, "outer") },
	"outer_momentum": func(r *rapid.T, o *Options) { o.OuterMoment = rapid.Float64Range(0.1, 0.6).Draw(r, "moment") },
	"robust": func(r *rapid.T, o *Options) {
		o.Robust = rapid.SampledFrom([]Robust{Clip, Trim, NNA}).Draw(r, "robust")
	},
	"attackers": func(_ *rapid.T, o *Options) { o.Attackers = 1 },
	"codec": func(r *rapid.T, o *Options) {
		kinds := []vec.CodecKind{vec.BF16, vec.Int8, vec.TopK, vec.Slim, vec.Fragment}
		o.Codec.Kind = rapid.SampledFrom(kinds).Draw(r, "codec")
	},
	"share": func(r *rapid.T, o *Options) {
		o.Share = rapid.SampledFrom([]Sharing{BySpeed, ByShards}).Draw(r, "share")
	},
	"redundancy": func(_ *rapid.T, o *Options) { o.Coding.Redundancy = 3 },
	"clusters":   func(_ *rapid.T, o *Options) { o.Coding.Clusters = 2 },
	"static":     func(_ *rapid.T, o *Options) { o.Coding.Clusters, o.Coding.Static = 2, true },
	"partial":    func(_ *rapid.T, o *Options) { o.Coding.Partial = true },
	"coverage":   func(_ *rapid.T, o *Options) { o.Coding.Partial, o.Coding.Coverage = true, 0.6 },
	"shards":     func(_ *rapid.T, o *Options) { o.Share, o.Shards = ByShards, 20 },
	"lease":      func(_ *rapid.T, o *Options) { o.Share, o.Lease = ByShards, 9000 },
	"schedule": func(r *rapid.T, o *Options) {
		kinds := []string{"matching", "base"}
		o.Schedule.Kind = rapid.SampledFrom(kinds).Draw(r, "schedule")
	},
}

func TestEveryOptionIsDrawn(t *testing.T) {
	for _, r := range Recipes() {
		for _, option := range r.Options {
			if choices[option.Name] == nil {
				t.Errorf("option %s is not drawn", option.Name)
			}
		}
	}
}

// settlesIn returns the range in which the mean estimate settles on skewedData, where peer a has different data and may
// be four times slower. It is 1 if the data of all peers count equally, and 0 if those of a are lost. If every peer
// counts by its work, which for a is 0.25 of 5.25, it is 0.29. docs/lab/RECIPE-BENCHMARKS.md lists the
// exceptions to 1.
func settlesIn(o Options, slow bool) (low, high float64) {
	mutual := traitsOf(o)&recipe.Agreed != 0
	forecast := o.Recipe == "cutoff" || o.Recipe == "dbw"
	switch {
	case o.Share == ByShards: // every peer trains on all data
		return 0.95, 1.05
	case o.Robust != "" && o.Share == BySpeed: // the peer whose share has the different data may look like an attacker
		return 0, 1.05
	case rejectsA(o):
		return 0, 0.25
	case !slow || o.Share == BySpeed:
	case o.Recipe == "backup" && mutual && o.Late == Abort: // a never finishes a block
		return 0, 0.05
	case o.Mix == Fresh, o.Budget > 0 && !o.Normalise: // by work
		return 0.2, 0.45
	case o.Weights == InverseAge && o.Quorum == 4: // the neighbours of a wait for it, and damp the others' estimates
		return 0.85, 1.7
	case forecast && o.Weights == InverseAge: // by work
		return 0.2, 0.45
	case o.Recipe == "backup" && mutual && !o.Participation: // by work
		return 0.25, 0.45
	case mutual && !o.Participation && o.Late != Carry: // a takes part in fewer rounds
		return 0.35, 0.7
	case o.Recipe == "noloco" && o.RateCap < 4: // rate_cap makes up for half of the slowness
		return 0.45, 0.65
	}
	if o.Weights == InverseAge { // the weight of a is damped
		return 0.7, 1.3
	}
	return 0.85, 1.15
}

// rejectsA reports whether peer a looks like an attacker at any speed. Its own estimate then stays apart, by as much as
// its steps outweigh its mixes, and says nothing about the weight of its data at the others.
func rejectsA(o Options) bool { return o.Robust != "" && o.Share == "" }

// checkSettles runs a composition on skewedData.
func checkSettles(t *testing.T, c Composition, factor float64) error {
	var omitted Peer
	if rejectsA(c.Options) {
		omitted = "a"
	}
	got, apart := runSkewedWithout(t, c.Options, factor, 1_500_000, omitted)
	if low, high := settlesIn(c.Options, factor > 1); !(got >= low && got <= high) || apart > 6 {
		return fmt.Errorf("%s\none peer %v times slower: %.3f, want %v to %v; %.3f apart; %v",
			describe(c.Options), factor, got, low, high, apart, c.Warnings)
	}
	return nil
}

// A slow peer's data count under every recipe, and as much as settlesIn says under each option that discounts them.
func TestSlowPeersDataCount(t *testing.T) {
	testkit.Numerical(t)
	cases := []Options{
		{Recipe: "auto", Robust: Clip},
		{Recipe: "auto", Robust: Trim, Share: ByShards},
		{Recipe: "backup", Late: Abort},
		{Recipe: "backup", Mix: Latest},
		{Recipe: "dybw", Late: Carry},
		{Recipe: "weighted", Robust: Trim, Gamma: 0.5},
		{Recipe: "dpsgd", Budget: 4000},
		{Recipe: "quorum", Mix: Fresh},
		{Recipe: "quorum", Quorum: 4},
	}
	for _, name := range testkit.Scale([]string{"auto", "backup"}, recipeList()) {
		cases = append(cases, Options{Recipe: name})
	}
	for _, o := range cases {
		c, err := Compose(o, acceptedGraph(o, ring(6, 2)))
		if err == nil {
			err = checkSettles(t, c, 4)
		}
		if err != nil {
			t.Error(err)
		}
	}
}

// Every accepted composition converges near the optimum of skewed data.
func TestAcceptedOptionsConverge(t *testing.T) {
	testkit.Numerical(t)
	property.Check(t, func(r *rapid.T) {
		o := Options{Recipe: rapid.SampledFrom(recipeList()).Draw(r, "recipe")}
		var names []string
		info, _ := LookupRecipe(o.Recipe)
		for _, option := range info.Options {
			names = append(names, option.Name)
		}
		chosen := rapid.SliceOfNDistinct(rapid.SampledFrom(names), 0, 3, rapid.ID).Draw(r, "options")
		for _, name := range chosen {
			choices[name](r, &o)
		}
		c, err := Compose(o, acceptedGraph(o, ring(6, 2)))
		if err != nil {
			checkAdvice(r, o, len(chosen), err)
			return
		}
		if err := checkSettles(t, c, rapid.SampledFrom([]float64{1, 4}).Draw(r, "factor")); err != nil {
			r.Fatal(err)
		}
	})
}

// advice matches the alternative that every error of Compose must name.
var advice = regexp.MustCompile(`\b(use|give|add|leave|remove|set)\b(?: recipe (\w+))?`)

// checkAdvice checks that err names an alternative, and that a recipe it names accepts the options.
func checkAdvice(r *rapid.T, o Options, options int, err error) {
	match := advice.FindStringSubmatch(err.Error())
	if match == nil {
		r.Fatalf("%s: refused without an alternative: %v", describe(o), err)
	}
	if match[2] == "" || options > 1 { // each of several may need another recipe
		return
	}
	o.Recipe = match[2]
	if _, again := Compose(o, ring(6, 2)); again != nil {
		r.Fatalf("%s: refused with the advice %q, which is refused too: %v", describe(o), match[0], again)
	}
}

// recipeList returns the recipes of the engine. Packages exchange and testnet/sim test trickle.
func recipeList() (names []string) {
	for _, r := range Recipes() {
		if !(Options{Recipe: r.Name}).Fragmented() {
			names = append(names, r.Name)
		}
	}
	return names
}

func describe(o Options) string { return fmt.Sprintf("%+v", o) }
