package job

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

var eight = protocol.Layout{MicroBatches: 8}

var quarter = protocol.Division{Portion: protocol.Portion{Count: 2, Of: 8}, Peers: 4}

// measureNoise returns the Noise of two peers whose gradients have a common part and an independent one of variance 1.
func measureNoise(momentum float64, common func(step int) float64) (noise float64) {
	const size = 2048
	random := seed.Stream(1, "gradients")
	var jobs [2]*Job
	var velocity [2][size]float64
	for i := range jobs {
		jobs[i] = New(Config{Placed: true, Founder: true, Sample: SampleOf([]vec.Range{{Hi: size}})})
		jobs[i].Link("other")
	}
	for step := 1; step <= 100; step++ {
		course := protocol.Course{Follows: true, Rate: float64(step), Layout: eight, Momentum: momentum}
		for _, j := range jobs {
			j.Divide(quarter)
			j.Begin(1)
			j.Tick(protocol.Time(step) * protocol.Time(protocol.Second))
		}
		for i, j := range jobs {
			noise = j.division.Noise
			change := make([]float32, size)
			for k := range change {
				velocity[i][k] = momentum*velocity[i][k] + common(step) + random.NormFloat64()
				change[k] = float32(course.Rate * noise * velocity[i][k])
			}
			j.Trained(protocol.Trained{Steps: 1, Course: course, Change: change})
			report := j.Report()
			report.Stage = protocol.StageTraining
			jobs[1-i].Hear("other", report)
		}
	}
	return noise
}

func TestTheNoiseOfAPortionDoesNotDependOnMomentum(t *testing.T) {
	for _, signal := range []float64{0, 0.3, 1, 10} {
		want := math.Sqrt((signal*signal + 1) / (signal*signal + 0.25))
		for name, common := range map[string]func(int) float64{
			"steady":      func(int) float64 { return signal },
			"oscillating": func(step int) float64 { return signal * float64(1-step&2) },
		} {
			for _, momentum := range []float64{0, 0.9} {
				if got := measureNoise(momentum, common); math.Abs(got/want-1) > 0.04 {
					t.Errorf("%s signal %v, momentum %v: noise %.2f, want %.2f", name, signal, momentum, got, want)
				}
			}
		}
	}
}

func TestAFalseSimilarityKeepsTheNoiseWithinItsRange(t *testing.T) {
	for _, c := range []struct{ fraction, similarity, want float64 }{
		{0.25, -1, 2},
		{0.25, 2, 1},
		{1, 0.3, 1},
	} {
		if got := noiseOf(c.fraction, c.similarity); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestASharedStepCountsAfterItsAverage(t *testing.T) {
	j := New(Config{Placed: true, Founder: true, Limit: 2})
	for step := range 2 {
		j.Divide(quarter)
		if clock, _ := j.Begin(1); clock != (protocol.Clock{Position: float64(step), Advance: 1, Gain: 1}) {
			t.Errorf("step %d has the clock %+v", step, clock)
		}
		j.Trained(protocol.Trained{Steps: 1, Course: protocol.Course{Follows: true, Layout: eight}})
		if j.Position() != float64(step) {
			t.Errorf("the clock reads %v during the average of step %d", j.Position(), step)
		}
		j.Place(0) // as after a rollback; the trainer cannot repeat the step
	}
	if !j.Done() {
		t.Errorf("the clock ends at %v", j.Position())
	}
	j.Rewind(1)
	if j.Place(1); j.Position() != 1 {
		t.Errorf("the clock reads %v after it was set back to 1", j.Position())
	}
}

func TestTheTimeOfAWholeStepCountsTheFixedTimeOnce(t *testing.T) {
	j := New(Config{Placed: true, Founder: true})
	rows := quarter
	rows.Rows = true
	now := protocol.Time(0)
	for i, d := range []protocol.Division{quarter, rows} { // the second must not change it
		j.Divide(d)
		j.Begin(1)
		now = now.Add(protocol.Duration(3+i) * protocol.Second)
		j.Tick(now)
		j.Trained(protocol.Trained{Steps: 1, Course: protocol.Course{Follows: true, Layout: eight, Work: protocol.Second}})
		if got := j.Report().StepTime; got != 6*protocol.Second {
			t.Errorf("%+v: a whole step takes %v, want 2 s and four times 1 s", d, got)
		}
	}
}

func TestTheFirstSharedStepOfASlowPeerCountsAsOne(t *testing.T) {
	j := New(Config{Placed: true, Founder: true, Limit: 100})
	j.Divide(protocol.Division{Opening: protocol.Portion{Count: 1, Of: 1}})
	j.Begin(1)
	j.block.Advance = 300 // as for a peer that has been 100 times slower than three others
	j.Trained(protocol.Trained{Steps: 1, Course: protocol.Course{Follows: true, Layout: eight}})
	if j.Place(1); j.Position() != 1 {
		t.Errorf("the clock is at %v", j.Position())
	}
}
