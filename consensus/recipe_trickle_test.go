package consensus_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/topology"
)

func TestSelectPrefersTrickleOnlyIfTheOptionsAllow(t *testing.T) {
	for want, all := range map[bool][]consensus.Options{
		true: {{}, {Recipe: "auto"}, {LocalSteps: 4}, {Robust: consensus.Clip, Attackers: 1}},
		false: {
			{Recipe: "dpsgd"},
			{Weights: consensus.InverseAge},
			{Share: consensus.ByShards},
			{Momentum: 0.9},
		},
	} {
		for _, o := range all {
			if got := consensus.Select(o, recipe.LargeModel).Fragmented(); got != want {
				t.Errorf("%+v: trickle is %v", o, got)
			}
			if consensus.Select(o, recipe.LargeModel-1).Fragmented() {
				t.Errorf("%+v: trickle for a small model", o)
			}
			o.Compress = true
			if consensus.Select(o, recipe.CompressedModel).Fragmented() != want ||
				consensus.Select(o, recipe.CompressedModel-1).Fragmented() {
				t.Errorf("%+v: wrong choice at %d parameters", o, recipe.CompressedModel)
			}
		}
	}
}

func loneConfig(name string, inPlace int, params ...float32) consensus.Config {
	return consensus.Config{
		Self: "a", Members: []consensus.Peer{"a"}, Graph: topology.New(1), Options: consensus.Options{Recipe: name},
		InPlace: inPlace, Params: params,
	}
}

func TestInPlaceNeedsTrickleAndNoVector(t *testing.T) {
	for _, c := range []consensus.Config{
		loneConfig("trickle", -1), loneConfig("trickle", 0), loneConfig("trickle", 1, 1), loneConfig("auto", 1),
	} {
		if _, err := consensus.New(c); err == nil {
			t.Errorf("accepted %+v", c)
		}
	}
	if m, err := consensus.New(loneConfig("trickle", 1<<31-1)); err != nil || m.Params() != nil {
		t.Errorf("want a machine without a vector, got error %v", err)
	}
}

func TestCheckpointsMoveBetweenTrickleAndOtherRecipes(t *testing.T) {
	x := []float32{3, 4}
	m, err := consensus.Join(loneConfig("trickle", 0, 0, 0), consensus.Snapshot{Round: 7, Steps: 9, Params: x})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"auto", "trickle", "dpsgd", "trickle", "sgp", "trickle"} {
		if m, err = consensus.Restore(loneConfig(name, 0, 0, 0), m.State()); err != nil {
			t.Fatal(name, err)
		}
		if m.Step(0, consensus.Wake{}); !slices.Equal(m.Params(), x) || m.Steps() != 9 {
			t.Fatalf("%s resumes with %v at step %d", name, m.Params(), m.Steps())
		}
	}
}

func TestTrickleEventsParseFromTheirLines(t *testing.T) {
	ask := protocol.Fragment{
		Kind: protocol.FragmentAsk, Seq: 1, ID: 2, Index: 3, Phase: protocol.PhaseTraining, Round: 4, Steps: 5,
		StepTime: 6, Loss: 0.5, Behind: true, Share: 0.25, Gain: 2, Data: []byte{7, 8},
	}
	events := []protocol.Event{protocol.Refetch{}, protocol.Finish{}, protocol.Received{From: "a", Message: ask}}
	for _, ev := range events {
		if got, err := protocol.ParseEvent(ev.String()); err != nil || !reflect.DeepEqual(got, ev) {
			t.Errorf("%v parses as %v, %v", ev, got, err)
		}
	}
}
