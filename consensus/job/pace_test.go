package job

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

var following = protocol.Course{Follows: true, Total: 10_000, Rate: 0.1}

// among returns a peer that has trained beside neighbours of the given speeds, with an exchange after every step.
func among(speeds ...float64) *Job {
	var names []protocol.Peer
	for i := range speeds {
		names = append(names, protocol.Peer(rune('a'+i)))
	}
	j := founder(names...)
	for step := range uint64(10) {
		train(j, following)
		for i, speed := range speeds {
			j.Hear(names[i], protocol.Progress{
				Stage: protocol.StageTraining, Follows: true, Steps: step + 1, StepTime: stepTime.Times(1 / speed),
				Total: following.Total,
			})
		}
		j.Mixed([]protocol.Source{{Weight: float32(len(speeds)) / float32(len(speeds)+1), Fresh: true}})
	}
	return j
}

func near(got, want float64) bool { return math.Abs(got-want) <= 0.01*math.Abs(want) }

func TestCombinedSpeed(t *testing.T) {
	for _, c := range []struct {
		speeds          []float64
		peers, slowness float64
	}{
		{nil, 1, 1},
		{[]float64{1, 1, 1}, 4, 1},
		{[]float64{1.05, 0.95}, 3, 1}, // noise makes no peer the only fast one
		{[]float64{1, 0.5, 0.1}, 2 + slowWorth*0.6, 1},
		{[]float64{10, 10}, 2 + slowWorth*0.1, 10},
		{[]float64{1e6}, 1 + slowWorth/MaxSpeedRatio, MaxSpeedRatio},
		{[]float64{1000, 1000}, 2, 1000},
	} {
		if j := among(c.speeds...); !near(j.peers(), c.peers) || !near(j.slowness(), c.slowness) {
			t.Errorf("%v: %.3f peers, and %.1f times slower", c.speeds, j.peers(), j.slowness())
		}
	}
}

func TestMembersBeyondTheNeighboursCountWithinTwoHops(t *testing.T) {
	j := among(1, 1)
	for members, want := range map[int]float64{3: 3, 5: 5, 100: 6} {
		if j.Rewire(members, 2); !near(j.peers(), want) {
			t.Errorf("a ring of %d: %.1f peers", members, j.peers())
		}
	}
}

func TestUnseenMembersCountLikeTheSlowestNeighbour(t *testing.T) {
	j := among(1, 0.1)
	if j.Rewire(5, 2); !near(j.peers(), 2+3*0.1*slowWorth) {
		t.Errorf("%.2f peers", j.peers())
	}
}

func TestANeighbourThatPausesStopsCounting(t *testing.T) {
	j := among(1)
	for range 100 {
		train(j, following)
	}
	if j.peers() > 1.05 || j.interval() < 99 {
		t.Errorf("%.2f peers, and an interval of %.0f", j.peers(), j.interval())
	}
}

func TestOnlyFollowersCount(t *testing.T) {
	j := among(1, 1)
	j.Hear("a", protocol.Progress{Stage: protocol.StageTraining, Steps: 11, StepTime: stepTime})
	if !near(j.peers(), 2) {
		t.Errorf("%.2f peers", j.peers())
	}
	train(j, protocol.Course{})
	if clock, _ := j.Begin(1); clock.Gain != 1 || j.Report().Gain != 0 {
		t.Errorf("a trainer that does not follow the clock gets %+v", clock)
	}
}

func TestTheIntervalIncludesTheAgeOfEstimates(t *testing.T) {
	j := among(1)
	for range 200 {
		for range 4 {
			train(j, following)
		}
		j.Mixed([]protocol.Source{{Weight: 0.5, Fresh: true, Age: 2 * stepTime}})
	}
	if !near(j.interval(), 6) {
		t.Errorf("an interval of %.2f steps", j.interval())
	}
}

func TestStatus(t *testing.T) {
	j := founder("a", "b")
	for range 100 {
		train(j, following)
	}
	j.Hear("b", protocol.Progress{Stage: protocol.StageAgreeing, Steps: 7, Total: 9})
	j.Unlink("b")
	s := j.Status()
	if s.Position != 100 || s.Steps != 100 || s.Averaged || !near(s.Speedup, 1) ||
		!near(float64(s.Remaining), 9900*float64(stepTime)) {
		t.Errorf("%+v", s)
	}
	if want := (NeighbourStatus{"b", 7, 9, true}); len(s.Neighbours) != 2 || s.Neighbours[1] != want {
		t.Errorf("%+v", s.Neighbours)
	}
}

func TestALimitAndATotal(t *testing.T) {
	for _, c := range [][3]uint64{
		{0, 0, 0}, {5, 0, 5}, {0, 7, 7}, {5, 7, 5}, {9, 7, 7}, {0, 1 << 63, protocol.MaxPosition},
	} {
		j := New(Config{Limit: c[0]})
		if train(j, protocol.Course{Total: c[1], Rate: math.NaN()}); j.Total() != c[2] || !valid(withStage(j.Report())) {
			t.Errorf("%v: %v", c, j.Report())
		}
	}
}

func withStage(p protocol.Progress) protocol.Progress {
	p.Stage = protocol.StageTraining
	return p
}

func TestADiscrepancyBeginsOnceAndEnds(t *testing.T) {
	j := among(1)
	j.advance(5000)
	hear := func(rate float32, reports int) (changes []protocol.Discrepancy) {
		for range reports {
			train(j, following)
			more, _ := j.Hear("a", protocol.Progress{Stage: protocol.StageTraining, Steps: j.steps, Rate: rate})
			changes = append(changes, more...)
		}
		return changes
	}
	if brief := append(hear(0.01, lasting-1), hear(0.05, lasting)...); brief != nil {
		t.Errorf("a brief or small difference gives %v", brief)
	}
	if begun := hear(0.01, 3*lasting); len(begun) != 1 || !begun[0].On || begun[0].What != protocol.OtherRate {
		t.Errorf("a lasting one gives %v", begun)
	}
	if ended := j.Link("a"); len(ended) != 1 || ended[0].On {
		t.Errorf("a new link gives %v", ended)
	}
	hear(0.01, 3*lasting)
	if ended := j.Unlink("a"); len(ended) != 1 || ended[0].On {
		t.Errorf("a departure gives %v", ended)
	}
}

func TestAnotherTotalIsADiscrepancyOnceAScriptCouldHaveAdoptedIt(t *testing.T) {
	j := among(1)
	hear := func(total uint64, steps int) (changes []protocol.Discrepancy) {
		for range steps {
			train(j, following)
			more, _ := j.Hear("a", protocol.Progress{Stage: protocol.StageTraining, Steps: j.steps, Total: total})
			changes = append(changes, more...)
		}
		return changes
	}
	train(j, following)
	if brief := append(hear(2*j.Total(), settling-1), hear(j.Total(), 1)...); brief != nil {
		t.Errorf("a total that is adopted gives %v", brief)
	}
	if begun := hear(2*j.Total(), settling); len(begun) != 1 || begun[0].What != protocol.OtherTotal {
		t.Errorf("one that stays gives %v", begun)
	}
}

func TestOnlyALoopThatCouldSkipAheadDoubtsAClock(t *testing.T) {
	for _, course := range []protocol.Course{following, {}} {
		j := among(1)
		doubts := false
		for step := range 3 * lasting {
			train(j, course)
			report := protocol.Progress{Stage: protocol.StageTraining, Steps: j.steps, Position: float64(1000 * step)}
			changes, _ := j.Hear("a", report)
			doubts = doubts || len(changes) > 0 && changes[0].What == protocol.TooFarClock
		}
		if doubts != course.Follows {
			t.Errorf("%+v: the peer doubts the clock: %t", course, doubts)
		}
	}
}

func TestStepsSkippedForADeadlineAreNoSpeedup(t *testing.T) {
	j := New(Config{Gains: true, Founder: true, Deadline: protocol.Time(1000 * stepTime)})
	j.Tick(1)
	j.Link("a") // which never reports
	for range 500 {
		train(j, following)
	}
	if s := j.Status(); s.Position < 4000 || !near(s.Speedup, 1) {
		t.Errorf("at %.0f, the speed-up is %.2f", s.Position, s.Speedup)
	}
}

func TestTheWaitForADeviceIsSpreadOverItsSteps(t *testing.T) {
	const period, launch = 16, stepTime / 10
	j := founder()
	for step := range 20 * period {
		device := protocol.Device{Asynchronous: true, Queued: stepTime - launch}
		if step > 0 && step%period == 0 {
			device.Waited = period * device.Queued
		}
		j.Tick(j.now.Add(device.Waited))
		j.Begin(1)
		j.Tick(j.now.Add(launch))
		j.Trained(protocol.Trained{Steps: 1, Loss: 1, Device: device})
	}
	if want := float64(stepTime); !near(j.stepTime.Nanoseconds(), want) || !near(j.computeTime.Nanoseconds(), want) {
		t.Errorf("got %v with waits and %v without, want %v", j.stepTime.Nanoseconds(), j.computeTime.Nanoseconds(), want)
	}
}

func TestANeighbourThatTrailsStopsCounting(t *testing.T) {
	for lead, want := range map[float64]float64{-100: 6, 5: 6, 20: 2, 500: 2} {
		j := among(1, 1)
		j.config.Placed = true
		j.Rewire(100, 2)
		j.Place(1000)
		j.neighbours[0].report.Position = 1000
		j.neighbours[1].report.Position = 1000 - lead
		if !near(j.peers(), want) {
			t.Errorf("with a lead of %v: %.2f peers, want %v", lead, j.peers(), want)
		}
	}
}

func TestTheSpeedupIncludesTheWaitForTheLastNeighbour(t *testing.T) {
	j := founder("a")
	for range 11 {
		train(j, following)
	}
	j.Tick(j.now.Add(10 * stepTime))
	j.Unlink("a")
	for range 10 {
		train(j, following)
	}
	if s := j.Status(); !near(s.Speedup, 20.0/30) {
		t.Errorf("20 steps in the time of 30 have a speed-up of %.2f", s.Speedup)
	}
}

func TestTheSpeedupOfASoloKeepsNoWarmUp(t *testing.T) {
	j := founder("a")
	for step := range 11 {
		course := following
		if course.Work = stepTime; step == 0 {
			course.Work *= 10
		}
		j.Begin(1)
		j.Tick(j.now.Add(course.Work))
		j.Trained(protocol.Trained{Steps: 1, Step: float64(step + 1), Loss: 1, Course: course})
	}
	if !near(j.alone, j.elapsed) {
		t.Errorf("steps of %.3f s in all would have taken one machine %.3f s", j.elapsed, j.alone)
	}
}
