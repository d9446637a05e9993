package lifecycle_test

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

func TestAllPeersTakeTheModelOfThePeerThatDecides(t *testing.T) {
	best := slices.Repeat([]float32{0.25}, dimension)
	for _, recipe := range gaining {
		for _, graph := range []string{"full", "ring"} {
			for _, speed := range []float64{1, 0.2} {
				r := newRun(t, recipe, 5000, []float64{1, 1, speed, 1, 0.5, 1}, onGraph(graph))
				r.runSteps(50)
				r.EndLoop("p1", protocol.EndLoop{})
				r.runSteps(50)
				r.EndLoop("p2", protocol.EndLoop{Decides: true, Params: slices.Clone(best)})
				sooner := r.finish()
				r.requireOneModel()
				if sooner < 25 || !slices.Equal(r.Final("p5"), best) || !r.agreed("p2").Complete {
					t.Errorf("%s on %s at speed %v: %.1f times sooner, %v", recipe, graph, speed, sooner, r.agreed("p2"))
				}
			}
		}
	}
}

func TestAPeerThatDoesNotDecideWaitsForTheFinalModel(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 3000, equal(3))
		r.runSteps(20)
		r.EndLoop("p0", protocol.EndLoop{})
		sooner := r.finish()
		r.requireOneModel()
		if sooner > 3 || r.agreed("p0").Source == "p0" {
			t.Errorf("%s: %.1f times sooner, %v", recipe, sooner, r.agreed("p0"))
		}
	}
}

func TestAWaitingPeerEndsWhenItIsLeftAlone(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 3000, equal(2))
		r.runSteps(20)
		r.EndLoop("p1", protocol.EndLoop{})
		r.runSteps(20)
		r.Kill("p0")
		r.finish()
		if len(r.Final("p1")) == 0 || r.agreed("p1").Complete {
			t.Errorf("%s: %v", recipe, r.agreed("p1"))
		}
	}
}

func TestAChosenModelThatIsNotFiniteIsPassedOver(t *testing.T) {
	r := newRun(t, "auto", 3000, equal(2))
	r.runSteps(20)
	r.EndLoop("p0", protocol.EndLoop{Decides: true, Params: slices.Repeat([]float32{float32(math.NaN())}, dimension)})
	r.finish()
	if r.requireOneModel(); !vec.Finite(r.Final("p1")) {
		t.Errorf("the final model is %v", r.Final("p1"))
	}
}
