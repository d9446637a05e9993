package storm

import (
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestSharedBatchesEndWithTheModelOfOneMachine(t *testing.T) {
	if *tracedJob > 0 {
		t.Log(drawAllSums(*tracedJob))
		o, err := jobTrial(drawAllSums)(t.Context(), *tracedJob, logEvents(t))
		t.Fatal(o.Findings, err)
	}
	err := Sums(t.Context(), 1, testkit.Scale[uint64](20, 300), func(o Outcome) {
		for _, f := range o.Findings {
			t.Errorf("seed %d, %s with %d peers: %s", o.Seed, o.Recipe, o.Peers, f)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestSumsThatHaveFailed(t *testing.T) {
	for root, cause := range map[uint64]string{
		671:  "a NaN was accepted while a slow peer repeated its task",
		678:  "a peer gave away its state after a NaN",
		1348: "two broken peers passed for an overflow",
		1395: "the spare task of a slow peer outlasted the ending",
		1957: "a peer that had diverged behind a partition supplied the final model",
		1964: "a peer that had met a finished one only briefly waited for train.min_peers",
		3860: "a peer that had diverged in the last step ended first",
		8388: "a peer that took the last step alone, with an old optimizer, supplied the final model",
	} {
		o, err := jobTrial(drawSums)(t.Context(), root, nil)
		if err != nil || len(o.Findings) > 0 {
			t.Errorf("seed %d, in which %s: %v, %v", root, cause, o.Findings, err)
		}
	}
}

func TestFrozenSumsThatHaveFailed(t *testing.T) {
	for root, cause := range map[uint64]string{
		4798: "two lagging peers had stopped for the final model when its only holder died",
	} {
		o, err := jobTrial(drawFrozenSums)(t.Context(), root, nil)
		if err != nil || len(o.Findings) > 0 {
			t.Errorf("seed %d, in which %s: %v, %v", root, cause, o.Findings, err)
		}
	}
}
