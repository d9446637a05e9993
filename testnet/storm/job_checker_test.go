package storm

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
)

// faultlessRun returns a job that has not begun.
func faultlessRun(t *testing.T) *jobRun {
	t.Helper()
	j, err := drawJob(1)
	if err != nil {
		t.Fatal(err)
	}
	j.faults = nil
	r, err := newJobRun(t.Context(), j, nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func violatedRule(r *jobRun) string {
	if len(r.findings) == 0 {
		return ""
	}
	return r.findings[0].Rule
}

// trainAlone returns the final model of one machine that multiplies every learning rate by gain.
func trainAlone(q quadratic, root uint64, gain float64) []float32 {
	d := newDescent(q, seed.Stream(root, "learn"))
	x := q.initial(d.random)
	for k := range q.total {
		d.Follow(float64(k), gain)
		_, _ = d.Step(x) // it never fails
	}
	return x
}

func TestTheErrorBoundDescribesOneMachine(t *testing.T) {
	const runs = 16
	for noise, wrongGain := range map[float64]float64{0.3: 0.8, 1: 0.6, 10: 4} {
		q := quadratic{size: fragmentValues, total: 300, noise: noise}
		mean := 0.0
		for root := range uint64(runs) {
			mean += squaredError(trainAlone(q, root, 1)) / runs
		}
		deviation := math.Sqrt(2.0 / runs / fragmentValues)
		if want := q.loneError(1); math.Abs(mean/want-1) > 4*deviation {
			t.Errorf("noise %v: mean error %v, want %v", noise, mean, want)
		}
		if got := squaredError(trainAlone(q, 0, wrongGain)); got <= q.maxError() {
			t.Errorf("noise %v: a gain of %v gives error %v, within the bound %v", noise, wrongGain, got, q.maxError())
		}
	}
}

func TestTheChecksOfAJobsEnding(t *testing.T) {
	q := faultlessRun(t).problem
	good, other, poor := trainAlone(q, 1, 1), trainAlone(q, 2, 1), trainAlone(q, 1, 0)
	complete, incomplete := &consensus.Agreed{Complete: true}, &consensus.Agreed{}
	for name, c := range map[string]struct {
		second    jobPeer
		lateFault bool
		want      string
	}{
		"one model":            {jobPeer{knowsJob: true, agreed: complete, model: good}, false, ""},
		"two complete models":  {jobPeer{knowsJob: true, agreed: complete, model: other}, true, "split"},
		"never met a peer":     {jobPeer{agreed: complete, model: other}, true, ""},
		"no report":            {jobPeer{knowsJob: true, model: good}, true, "silent"},
		"no model":             {jobPeer{knowsJob: true, agreed: incomplete}, true, "final"},
		"incomplete, no fault": {jobPeer{knowsJob: true, agreed: incomplete, model: good}, false, "incomplete"},
		"poor, own fault":      {jobPeer{knowsJob: true, agreed: incomplete, model: poor, faulty: true}, true, ""},
		"poor, other's fault":  {jobPeer{knowsJob: true, agreed: incomplete, model: poor}, true, "error"},
	} {
		r := faultlessRun(t)
		r.ended = []*jobPeer{{knowsJob: true, agreed: complete, model: good}, &c.second}
		if c.lateFault {
			r.faultsEnd = r.nearEndAt
		}
		r.checkReports()
		r.checkAgreement()
		r.checkErrors()
		if got := violatedRule(r); got != c.want {
			t.Errorf("%s: violated rule %q, want %q", name, got, c.want)
		}
	}
}
