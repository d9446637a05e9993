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
	layout := Layout{MicroBatches: 8, Rows: 16, Splits: true}
	batch := Contribution{Portion: Portion{First: 1, Count: 2, Of: 4}, Layout: layout, Cost: Cost{7, 9}, Spare: true}
	ev, err := ParseEvent(Received{From: "a", Message: Estimate{Params: []float32{1}, Batch: batch}}.String())
	if err != nil || ev.(Received).Message.(Estimate).Batch != batch {
		t.Errorf("parsed %v, %v", ev, err)
	}
	course := Course{Layout: layout, Whole: true, Work: 3, Momentum: 0.9}
	ev, err = ParseEvent(Trained{Params: []float32{1}, Course: course}.String())
	if err != nil || ev.(Trained).Course != course {
		t.Errorf("parsed %v, %v", ev, err)
	}
}

func TestOpeningPortionsCoverABatch(t *testing.T) {
	for peers := 1; peers <= 12; peers++ {
		for size := 2; size <= 24; size++ {
			trained := make([]int, size)
			for rank := range peers {
				d := Division{Opening: Portion{rank, 1, peers}}.For(Course{Layout: Layout{MicroBatches: size}})
				for i := range d.Count {
					trained[d.First+i]++
				}
			}
			for _, times := range trained {
				if times == 0 || times > 1 && peers <= size {
					t.Fatalf("%d peers train the micro-batches %v times", peers, trained)
				}
			}
		}
	}
}

func TestATrainerMayNotFollowItsDivision(t *testing.T) {
	half := Portion{First: 1, Count: 1, Of: 2}
	eight := Layout{MicroBatches: 8}
	for _, c := range []struct {
		division Division
		course   Course
		want     Portion
	}{
		{Division{Portion: half}, Course{}, Portion{}},
		{Division{Portion: half}, Course{Layout: eight}, half},
		{Division{Portion: half}, Course{Layout: eight, Whole: true}, Portion{0, 2, 2}},
		{Division{Opening: half}, Course{Layout: eight, Whole: true}, Portion{0, 8, 8}},
		{Division{Opening: half}, Course{Layout: Layout{1, 8, true}}, Portion{}},
		{Division{}, Course{Layout: eight, Whole: true}, Portion{}},
	} {
		if got := c.division.For(c.course).Portion; got != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestOnlyTheWorkOfAStepGrowsWithItsPortion(t *testing.T) {
	for work, want := range map[Duration]Cost{
		6:  {Fixed: 4, Work: 24},
		0:  {Work: 40},
		11: {Work: 40},
	} {
		if got := (Portion{Count: 1, Of: 4}).CostOf(10, work); got != want || got.For(0.25) != 10 {
			t.Errorf("work %d: got %+v", work, got)
		}
	}
}
