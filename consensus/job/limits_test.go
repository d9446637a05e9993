package job

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestNeighboursCannotRaiseTheGainBeyondALimit(t *testing.T) {
	for want, set := range map[Cause]func(*Job){
		ByTrainer:    func(j *Job) { j.course.MaxGain = 1.25 },
		ByCurvature:  func(j *Job) { j.curvature.bound = 1.25 },
		ByDivergence: func(j *Job) { j.safeRate = 1.25 * j.rate() },
	} {
		j := allowing(0, 3, 3)
		if j.Limited() {
			t.Fatal("limited from the start")
		}
		set(j)
		clock, _ := j.Begin(1)
		j.holds = Holds{}
		j.countHold(1)
		if math.Abs(clock.Gain-1.25) > 1e-9 || !j.Limited() || j.Status().Holds.By[want] != 1 {
			t.Errorf("cause %d: gain %v, limited %v, %v", want, clock.Gain, j.Limited(), j.holds)
		}
	}
}

func TestTheGainRisesGraduallyFromTheStart(t *testing.T) {
	for position, want := range map[float64]float64{0: 1, 8: 1.25, 32: 2} {
		j := allowing(0, 3, 3)
		j.Rewind(position)
		clock, _ := j.Begin(1)
		if _, cause := j.limit(); !near(clock.Gain, want) || cause != ByStart {
			t.Errorf("step %v: gain %v with cause %d, want %v", position, clock.Gain, cause, want)
		}
	}
}

// restarted returns a Job that has read the checkpoint of another.
func restarted(t *testing.T, j *Job) *Job {
	t.Helper()
	text, err := json.Marshal(j.State())
	saved := &protocol.JobState{}
	if err != nil || json.Unmarshal(text, saved) != nil {
		t.Fatalf("state %s: %v", text, err)
	}
	next := New(j.config)
	next.Restore(protocol.State{Job: saved})
	return next
}

func TestADivergenceHalvesTheRaisedRateForGood(t *testing.T) {
	j := allowing(0, 3, 3)
	if j.Diverged(); j.safeRate != 0 {
		t.Errorf("a divergence without a gain limits the rate to %v", j.safeRate)
	}
	j = allowing(0, 3, 3)
	clock := train(j, following)
	if j.Stability() != protocol.Raised {
		t.Fatalf("stability %d at a gain of %v", j.Stability(), clock.Gain)
	}
	j.Diverged()
	next := restarted(t, j)
	next.course.Rate = j.rate() / 10
	if limit, _ := next.limit(); math.Abs(limit-5*clock.Gain) > 1e-9 {
		t.Errorf("at a tenth of the rate the limit is %v, after a gain of %v", limit, clock.Gain)
	}
	for range 2 * suspectBlocks {
		train(j, following)
		j.Diverged()
	}
	if j.Stability() != protocol.AsWritten {
		t.Error("the gain stays the suspect, so a script that diverges by itself would never stop")
	}
}

func TestASharedStepIsNeverUnstable(t *testing.T) {
	j := allowing(0, 3, 3)
	train(j, following)
	j.curvature.exploded = true
	if j.Stability() != protocol.Unstable {
		t.Fatalf("stability %d after an update that has exploded", j.Stability())
	}
	j.shared = j.position
	if j.Stability() != protocol.Raised {
		t.Errorf("stability %d after a shared step that has copied another model", j.Stability())
	}
}

// covering returns one of three peers that lacks all eight parts, and whose neighbours report a coverage.
func covering(theirs protocol.Coverage) *Job {
	j := among(1, 1)
	j.recordCoverage(protocol.Coverage{Samples: 80, Parts: 8, Missing: "\xff"})
	for peer, report := range j.Neighbours {
		report.Coverage = theirs
		j.Hear(peer, report)
	}
	return j
}

func TestTheGainLeavesTimeForEverySample(t *testing.T) {
	for name, c := range map[string]struct {
		key          uint32
		missing      protocol.PartSet
		epochs, want float64
	}{
		"one epoch":             {0, "\xff", 1, 2.85},
		"half is trained":       {0, "\x0f", 1, 5.7},
		"all is trained":        {0, "", 1, 0},
		"less than an epoch":    {0, "\xff", 0.5, 0},
		"own data":              {1, "", 1, 1},
		"own data, four epochs": {1, "", 4, 3.8},
	} {
		j := covering(protocol.Coverage{Samples: 80, Key: c.key, Parts: 8, Missing: c.missing})
		j.course.Total = 1e6
		j.course.Pass = 1e6 / c.epochs
		if got := j.coveringGain(); math.Abs(got-c.want) > 0.01 {
			t.Errorf("%s: %.2f, want %v", name, got, c.want)
		}
	}
}

func TestOtherDataAreNamedAsTheCause(t *testing.T) {
	for key, want := range []Cause{ByCoverage, ByOwnData} {
		j := covering(protocol.Coverage{Samples: 80, Key: uint32(key), Parts: 8, Missing: "\xff"})
		j.course.Total = 1000
		j.course.Pass = 1000
		j.position = 900
		j.block.Gain = 1
		if j.countHold(7); j.holds.By[want] != 7 {
			t.Errorf("key %d: held back by %v, want cause %d", key, j.holds.By, want)
		}
	}
}

func TestTheCoverageIsRelayedAndOutlastsARestart(t *testing.T) {
	want := protocol.Coverage{Samples: 80, Parts: 8, Missing: "\x81"}
	j := restarted(t, covering(want))
	j.recordCoverage(protocol.Coverage{})
	j.recordCoverage(protocol.Coverage{Samples: 80, Parts: 8, Missing: "\xff"})
	if got := j.Report().Coverage; got != want {
		t.Errorf("reports %+v", got)
	}
	other := protocol.Coverage{Samples: 90, Parts: 8, Missing: "\xff"}
	if j.recordCoverage(other); j.Coverage() != other {
		t.Errorf("a new training set begins with %+v", j.Coverage())
	}
}
