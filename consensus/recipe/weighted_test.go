package recipe

import (
	"testing"

	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

func TestWeigh(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		given  Options
		recipe string
		weighs bool
	}{
		{Options{}, "weighted", true},
		{Options{Recipe: "auto", Compress: true, LocalSteps: 3}, "weighted", true},
		{Options{Recipe: "auto", Codec: vec.Codec{Kind: vec.Int8}}, "weighted", true},
		{Options{Recipe: "weighted"}, "weighted", true},
		{Options{Recipe: "trickle"}, "trickle", true},
		{Options{Recipe: "trickle", Weights: Constant}, "trickle", false},
		{Options{Recipe: "trickle", Robust: Clip}, "trickle", false},
		{Options{Recipe: "auto", Robust: Trim}, "auto", false},
		{Options{Recipe: "weighted", Robust: Trim}, "weighted", false},
		{Options{Recipe: "auto", Share: BySpeed}, "auto", false},
		{Options{Recipe: "auto", Schedule: topology.ScheduleSpec{Kind: "matching"}}, "auto", false},
		{Options{Recipe: "quorum"}, "quorum", false},
	} {
		got, weighs := Weigh(c.given)
		if got.Recipe != c.recipe || weighs != c.weighs || got.LocalSteps != c.given.LocalSteps {
			t.Errorf("Weigh(%+v) = recipe %q, %t; want %q, %t", c.given, got.Recipe, weighs, c.recipe, c.weighs)
		}
	}
}
