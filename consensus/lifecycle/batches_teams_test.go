package lifecycle_test

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
)

func withNoise(noise float64) func(*run) {
	return func(r *run) {
		for _, b := range r.bowls {
			b.noise = noise
		}
	}
}

func highestSpan(span *int) func(*run) {
	return onBlock(func(_ consensus.Peer, b consensus.Train) { *span = max(*span, b.Division.Span) })
}

func TestPeersBeyondTheMicroBatchesAddAGain(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		for _, c := range []struct {
			micro, peers int
			sooner       float64
		}{{2, 4, 3.5}, {2, 5, 3.5}, {2, 8, 5}, {4, 8, 6.5}, {4, 9, 6.3}} {
			span := 0
			r := newSharedRun(t, recipe, c.micro, equal(c.peers), withNoise(100), highestSpan(&span))
			sooner := r.finish()
			if span < 2 || span > c.peers/c.micro || sooner < c.sooner {
				t.Errorf("%+v: %.2f times sooner, with a span of up to %d", c, sooner, span)
			}
			r.requireOneModel()
			reported := r.status["p0"].Speedup
			if missed, _ := r.inexact(); missed > 0 || reported > 1.15*sooner || reported < 0.9*sooner {
				t.Errorf("%+v: %.2f times sooner, reported as %.2f; %d micro-batches missed", c, sooner, reported, missed)
			}
		}
	})
}

func TestTeamsEndNearTheScriptsModel(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 2, equal(4))
		if sooner := r.finish(); sooner < 3 || r.deviation() > 0.1 {
			t.Errorf("%.2f times sooner, with deviation %v", sooner, r.deviation())
		}
	})
}

func TestTeamsWithEqualGradientsTakeEveryStep(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		span := 0
		r := newSharedRun(t, recipe, 2, equal(4), withNoise(0), highestSpan(&span))
		if sooner := r.finish(); span != 1 || sooner < 1.9 {
			t.Errorf("%.2f times sooner, with a span of up to %d", sooner, span)
		}
	})
}

func TestATeamFormsAgainAfterAFault(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		for name, c := range map[string]struct{ fault, repair func(*run) }{
			"join":   {func(r *run) { r.Kill("p1") }, func(r *run) { r.restart(1, true) }},
			"pause":  {func(r *run) { r.Pause("p1") }, func(r *run) { r.Resume("p1") }},
			"slower": {func(r *run) { r.Slow("p1", 4) }, func(r *run) { r.Slow("p1", 1) }},
		} {
			r := newSharedRun(t, recipe, 3, equal(6), withNoise(100))
			r.runSteps(12)
			c.fault(r.run)
			r.runSteps(22)
			during := r.divisions["p0"]
			c.repair(r.run)
			r.runSteps(36)
			after := r.divisions["p0"]
			r.finish()
			r.requireOneModel()
			if missed, _ := r.inexact(); during.Span != 1 || after.Span != 2 || missed > 3*r.micro {
				t.Errorf("%s: %+v, and then %+v; %d micro-batches missed", name, during, after, missed)
			}
		}
	})
}

func TestOnePeerCannotRaiseTheSpan(t *testing.T) {
	span := 0
	r := newSharedRun(t, "auto", 2, equal(4), withNoise(0), highestSpan(&span))
	r.Turn("p3", forger(func(message consensus.Message) consensus.Message {
		if e, ok := message.(consensus.Estimate); ok {
			e.Batch.Span = 1000
			return e
		}
		return message
	}))
	if r.finish(); span != 1 {
		t.Errorf("a step had a span of %d", span)
	}
}

func TestTeamsPayWhenStepTimesVary(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 2, equal(4), withNoise(100), varyingBy(0.15))
		sooner := r.finish()
		if missed, _ := r.inexact(); sooner < 2.8 || missed > 3*r.micro {
			t.Errorf("%.2f times sooner, and %d micro-batches missed", sooner, missed)
		}
	})
}
