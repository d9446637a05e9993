package protocol

import (
	"math"
	"testing"
)

func TestAValidPortionLiesWithinItsBatch(t *testing.T) {
	for p, want := range map[Portion]bool{
		{}:                                    true,
		{First: 6, Count: 2, Of: 8}:           true,
		{First: 7, Count: 2, Of: 8}:           false,
		{First: -1, Count: 2, Of: 8}:          false,
		{First: 1, Count: math.MaxInt, Of: 8}: false,
		{Of: MaxMicroBatches + 1}:             false,
	} {
		if p.Valid() != want {
			t.Errorf("%+v: want %t", p, want)
		}
	}
}

func TestSharedBatchesSurviveTheTextForm(t *testing.T) {
	batch := Contribution{Portion: Portion{First: 1, Count: 2, Of: 4}, Time: 9, Spare: true}
	ev, err := ParseEvent(Received{From: "a", Message: Estimate{Params: []float32{1}, Batch: batch}}.String())
	if err != nil || ev.(Received).Message.(Estimate).Batch != batch {
		t.Errorf("parsed %v, %v", ev, err)
	}
	course := Course{MicroBatches: 8, Momentum: 0.9}
	ev, err = ParseEvent(Trained{Params: []float32{1}, Course: course}.String())
	if err != nil || ev.(Trained).Course != course {
		t.Errorf("parsed %v, %v", ev, err)
	}
}
