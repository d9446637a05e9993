package sim_test

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// The recipes that the study compares.
var (
	dpsgd      = consensus.Options{Recipe: "dpsgd"}
	barrier    = consensus.Options{Recipe: "barrier"}
	quorum2    = consensus.Options{Recipe: "quorum", Quorum: 2, Weights: consensus.Constant}
	quorum2Inv = consensus.Options{Recipe: "quorum", Quorum: 2}
	quorum2New = consensus.Options{Recipe: "quorum", Quorum: 2, Weights: consensus.Constant, Mix: consensus.Fresh}
	backup75   = consensus.Options{Recipe: "backup", Mix: consensus.Mutual, Late: consensus.Skip}
	pulse      = consensus.Options{Recipe: "pulse"}
	auto       = consensus.Options{Recipe: "auto"}
	unscaled   = consensus.Options{Recipe: "pulse", Pulse: &consensus.PulseOptions{MaxPieces: 1}}
	jump       = consensus.Options{Recipe: "pulse", Pulse: &consensus.PulseOptions{MaxPieces: 4, Jump: true}}
	noMid      = consensus.Options{Recipe: "pulse", Pulse: &consensus.PulseOptions{NoMidBlock: true}}
)

// studySeeds returns three seeds, or STARLING_SEEDS many. The published figures used ten.
func studySeeds() []uint64 { return seedsOr(3) }

// seedsOr returns count seeds, unless STARLING_SEEDS overrides the number.
func seedsOr(count int) []uint64 {
	if asked, err := strconv.Atoi(os.Getenv("STARLING_SEEDS")); err == nil && asked > 0 {
		count = asked
	}
	var seeds []uint64
	for i := range count {
		seeds = append(seeds, uint64(101+i))
	}
	return seeds
}

// capacity is the unavoidable slowdown from peer 3 being ten times slower.
const capacity = 8 / 7.1

// between checks a ratio of the study.
func between(t *testing.T, what string, got, low, high float64) {
	t.Helper()
	t.Logf("%s: %.2f", what, got)
	if !(got >= low && got <= high) {
		t.Errorf("%s is %.3f, expected %g to %g", what, got, low, high)
	}
}

var inf = math.Inf(1)

// IID data, with and without a peer that is ten times slower.
func TestStudyIID(t *testing.T) {
	testkit.Study(t)
	seeds := studySeeds()
	even := study{options: dpsgd, race: true}.runs(t, seeds)
	evenPulse := study{options: pulse, race: true}.runs(t, seeds)
	all := study{options: dpsgd, slow: 10, race: true, horizon: 1600}.runs(t, seeds)
	globally := study{options: barrier, slow: 10, race: true, horizon: 1600}.runs(t, seeds)
	pieces := study{options: pulse, slow: 10, race: true}.runs(t, seeds)
	constant := study{options: quorum2, slow: 10, race: true}.runs(t, seeds)
	jumps := study{options: jump, slow: 10, race: true}.runs(t, seeds)
	limit := even.time() * capacity

	between(t, "pulse / dpsgd without a straggler", evenPulse.time()/even.time(), 0, 1.2)
	between(t, "dpsgd with / without a straggler", all.time()/even.time(), 7, 11)
	between(t, "global / local barrier", globally.time()/all.time(), 0.85, 1.15)
	between(t, "pulse / limit", pieces.time()/limit, 0, 1.2)
	between(t, "quorum / pulse", constant.time()/pieces.time(), 1.4, inf)
	between(t, "jumps / pieces", jumps.time()/pieces.time(), 1.4, inf)
}

// Splitting an update into pieces diverges without mid-block mixing.
func TestStudyPiecesNeedPulses(t *testing.T) {
	testkit.Study(t)
	between(t, "time without pulses", study{options: noMid, slow: 10, horizon: 250}.runs(t, studySeeds()).time(), inf, inf)
}

// With random step times, waiting for all neighbours costs the slowest step in every round.
func TestStudyExponential(t *testing.T) {
	testkit.Study(t)
	seeds := studySeeds()
	all := study{options: dpsgd, law: exponential, race: true}.runs(t, seeds)
	beats := study{options: pulse, law: exponential, race: true}.runs(t, seeds)
	between(t, "dpsgd / pulse", all.time()/beats.time(), 1.7, inf)
}

// When communication takes five times as long as a step, eight local steps per round are faster.
func TestStudyLocalSteps(t *testing.T) {
	testkit.Study(t)
	eight := dpsgd
	eight.LocalSteps = 8
	seeds := studySeeds()
	one := study{options: dpsgd, eta: .8, publish: 5, latency: .05, race: true, horizon: 1500}.runs(t, seeds)
	many := study{options: eight, eta: .8, publish: 5, latency: .05, race: true, horizon: 1500}.runs(t, seeds)
	between(t, "one step / eight steps a round", one.time()/many.time(), 1.7, inf)
}

// Only the slow peer has one class, so excluding it removes that class from the model.
func TestStudyExclusiveClass(t *testing.T) {
	testkit.Study(t)
	seeds := studySeeds()
	even := study{excl: true, options: dpsgd}.runs(t, seeds)
	pieces := study{excl: true, options: pulse, slow: 10}.runs(t, seeds)
	constant := study{excl: true, options: quorum2, slow: 10}.runs(t, seeds)
	damped := study{excl: true, options: quorum2Inv, slow: 10, race: true}.runs(t, seeds)
	fresh := study{excl: true, options: quorum2New, slow: 10}.runs(t, seeds)
	backup := study{excl: true, options: backup75, slow: 10, eta: 0.8}.runs(t, seeds)
	once := study{excl: true, options: unscaled, slow: 10, race: true}.runs(t, seeds)

	between(t, "pulse / limit", pieces.time()/(even.time()*capacity), 0, 1.35)
	between(t, "fresh only / pulse", fresh.time()/pieces.time(), 1.4, inf)
	between(t, "unscaled / pulse", once.time()/pieces.time(), 1.3, inf)
	between(t, "quorum constant / inverse age", constant.time()/damped.time(), 1, inf)
	between(t, "recall of pulse against no straggler", pieces.recall()-even.recall(), -.03, 1)
	between(t, "recall of quorum against no straggler", constant.recall()-even.recall(), -.03, 1)
	between(t, "recall of fresh only against no straggler", fresh.recall()-even.recall(), -1, -.08)
	between(t, "recall of backup against no straggler", backup.recall()-even.recall(), -1, -.08)
}

// A peer whose mixing takes most of the mixing interval must not mix mid-block. Pulse then matches quorum and keeps
// the class.
func TestStudyStarvation(t *testing.T) {
	testkit.Study(t)
	seeds := studySeeds()
	for _, c := range []study{
		{slow: 10, mixCost: .10},
		{slow: 10, mixCost: .10, excl: true},
		{slow: 30, excl: true},
		{slow: 60, excl: true},
	} {
		c.options = pulse
		beats := c.runs(t, seeds)
		c.options = quorum2Inv
		waits := c.runs(t, seeds)
		name := fmt.Sprintf("%gx, mixing %g, exclusive %t: ", c.slow, c.complete().mixCost, c.excl)
		between(t, name+"pulse / quorum", beats.time()/waits.time(), 0, 1.25)
		between(t, name+"recall of pulse against quorum", beats.recall()-waits.recall(), -.1, 1)
	}
}

// The default matches dpsgd without a straggler, is near the capacity limit with one, and keeps the slow peer's class.
func TestStudyAuto(t *testing.T) {
	testkit.Study(t)
	seeds := seedsOr(10) // at this learning rate a median of three varies by a fifth
	for _, excl := range []bool{false, true} {
		even := study{excl: excl, options: dpsgd}.runs(t, seeds)
		evenAuto := study{excl: excl, options: auto}.runs(t, seeds)
		slowAuto := study{excl: excl, options: auto, slow: 10}.runs(t, seeds)
		name := fmt.Sprintf("exclusive %t: ", excl)
		between(t, name+"auto / dpsgd without a straggler", evenAuto.time()/even.time(), 0, 1.05)
		between(t, name+"auto / limit", slowAuto.time()/(even.time()*capacity), 0, 1.35)
		between(t, name+"recall of auto against no straggler", slowAuto.recall()-even.recall(), -.03, 1)
	}
	all := study{options: dpsgd, law: exponential, race: true}.runs(t, seeds)
	ours := study{options: auto, law: exponential, race: true}.runs(t, seeds)
	between(t, "exponential times: dpsgd / auto", all.time()/ours.time(), 1.7, inf)
}

// Recipes that never wait compute 7.1 gradients per unit.
func TestStudyGradients(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options             consensus.Options
		gradients, messages float64
	}{
		"pulse":   {pulse, 6.93, 31.3},
		"quorum2": {quorum2, 6.95, 27.8},
		"fresh":   {quorum2New, 6.95, 27.8},
		"dpsgd":   {dpsgd, .80, 3.2},
	} {
		out := study{options: c.options, slow: 10, horizon: 100}.run(t, 101)
		within(t, name+": gradients a unit", out.gradients, c.gradients, 0.04)
		within(t, name+": messages a unit", out.messages, c.messages, 0.04)
	}
}

// Without a straggler, pulse and quorum produce the same events. Only the parameters may differ, because pulse scales
// updates by the measured speed.
func TestPulseIsQuorumWithoutStraggler(t *testing.T) {
	t.Parallel()
	sequence := func(options consensus.Options) []string {
		var events []string
		var out outcome
		l := study{options: options}.complete().network(t, 101, &out)
		l.observer = func(now consensus.Time, self consensus.Peer, ev consensus.Event, _ []consensus.Effect) {
			events = append(events, fmt.Sprintf("%d %s %T", now, self, ev))
		}
		l.run(t, 60)
		return events
	}
	a, b := sequence(pulse), sequence(quorum2)
	if len(a) != len(b) {
		t.Fatalf("%d events with pulse, %d with quorum", len(a), len(b))
	}
	for i := range a {
		if a[i] != b[i] {
			t.Fatalf("event %d is %q with pulse, %q with quorum", i, a[i], b[i])
		}
	}
}
