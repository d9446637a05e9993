package lifecycle_test

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/vec"
)

const (
	sharedSteps = 200
	rounding    = 1e-5 // the deviation that another order of additions explains
	auditShare  = 0.02 // of a run's time
)

// accumulator is plain SGD on a bowl. The noise of a micro-batch depends only on its step and its index.
type accumulator struct {
	*bowl
	micro, first, count int
	group               int            // if set, the micro-batches stand for rows, and this many are reported as one
	trained             map[[2]int]int // how often all peers have trained each micro-batch
}

func (a *accumulator) Take(first, count, parts int) {
	a.first = first * a.micro / parts
	a.count = count * a.micro / parts
}

func (a *accumulator) Batch() (microBatches, rows int) {
	if a.group == 0 {
		return a.micro, 0
	}
	return a.micro / a.group, a.micro
}

// withRows sets the rows in a micro-batch of each peer.
func withRows(rows ...int) func(*run) {
	return func(r *run) {
		for i, group := range rows {
			r.config.Peers[i].Trainer.(*accumulator).group = group
		}
	}
}

func (*accumulator) Moments() []float32 { return nil }
func (a *accumulator) Checksum() uint32 { return math.Float32bits(a.centre) }

func (a *accumulator) Gradient(x, gradient []float32) float32 {
	step := int(a.positions[len(a.positions)-1])
	copy(gradient, x)
	for index := a.first; index < a.first+a.count; index++ {
		a.trained[[2]int{step, index}]++
		random := rand.New(rand.NewPCG(uint64(step), uint64(index)))
		for i := range dimension {
			gradient[i] += float32(a.noise*(random.Float64()-0.5)) / float32(a.count)
		}
	}
	return 1
}

func (a *accumulator) Apply(x, gradient []float32) {
	for i := range x {
		x[i] -= float32(a.rate) * (gradient[i] - a.centre)
	}
}

func (a *accumulator) Step(x []float32) (float32, error) {
	gradient := make([]float32, len(x))
	a.Take(0, 1, 1)
	loss := a.Gradient(x, gradient)
	a.Apply(x, gradient)
	return loss, nil
}

// sharedRun is a run whose trainers accumulate micro-batches.
type sharedRun struct {
	*run
	micro     int
	trained   map[[2]int]int
	divisions map[consensus.Peer]protocol.Division // of the latest block
	obstacle  string                               // the first of any block
}

func newSharedRun(t *testing.T, recipe string, micro int, speeds []float64, change ...func(*run)) *sharedRun {
	t.Helper()
	s := &sharedRun{micro: micro, trained: map[[2]int]int{}, divisions: map[consensus.Peer]protocol.Division{}}
	share := func(r *run) {
		r.config.Options.Batches = consensus.AutoBatches
		for i, b := range r.bowls {
			r.config.Peers[i].Trainer = &accumulator{bowl: b, micro: micro, trained: s.trained}
		}
		withLatency(stepTime / 1000)(r)
		observe := r.config.Observe
		r.config.Observe = func(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
			observe(at, self, ev, effects)
			if _, ok := ev.(consensus.Trained); ok {
				s.divisions[self] = r.Division(self)
				s.obstacle = cmp.Or(s.obstacle, s.divisions[self].Obstacle)
			}
		}
	}
	s.run = newRun(t, recipe, sharedSteps, speeds, append([]func(*run){share}, change...)...)
	return s
}

func bothRecipes(t *testing.T, test func(t *testing.T, recipe string)) {
	t.Helper()
	for _, recipe := range []string{"auto", "trickle"} {
		t.Run(recipe, func(t *testing.T) { test(t, recipe) })
	}
}

func withLatency(latency consensus.Duration) func(*run) {
	return func(r *run) {
		for i := range r.config.Peers {
			r.config.Peers[i].Link.Latency = latency
		}
	}
}

func forceSharing(r *run) { r.config.Options.Batches = consensus.SharedBatches }

// inexact returns the micro-batches that were missed, and those that were repeated beyond the budget of the audits.
func (s *sharedRun) inexact() (missed, repeated int) {
	piece := 1 // with which each batch begins, and which an audit repeats
	for _, p := range s.config.Peers {
		piece = max(piece, p.Trainer.(*accumulator).group)
	}
	firstAudit := 2 * piece * len(s.config.Peers)
	budget := firstAudit + int(auditShare*float64(sharedSteps*s.micro))
	audited := 0
	for step := range sharedSteps {
		for index := range s.micro {
			count := s.trained[[2]int{step, index}]
			missed += max(1-count, 0)
			if index < piece {
				audited += max(count-1, 0)
			} else {
				repeated += max(count-1, 0)
			}
		}
	}
	return missed, repeated + max(audited-budget, 0)
}

// scriptAlone returns the model of a script that runs without an agent.
func scriptAlone(micro int) []float32 {
	a := accumulator{
		bowl: &bowl{total: sharedSteps, peak: 0.02, noise: 10}, micro: micro, count: micro, trained: map[[2]int]int{},
	}
	x := slices.Repeat([]float32{1}, dimension)
	for step := range sharedSteps {
		a.Follow(float64(step), 1)
		_, _ = a.Step(x)
	}
	return x
}

// deviation returns the distance of the final model from the script's, relative to the norm of that.
func (s *sharedRun) deviation() float64 { return s.deviationOf("p0") }

func (s *sharedRun) deviationOf(peer consensus.Peer) float64 {
	alone := scriptAlone(s.micro)
	return vec.Distance(s.Final(peer)[:dimension], alone) / vec.Distance(alone, make([]float32, dimension))
}

func TestALonePeerThatCouldShareTrainsAsTheScript(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 8, equal(1))
		if r.finish(); !slices.Equal(r.Final("p0"), scriptAlone(8)) {
			t.Errorf("the model differs from the script's by %v", r.deviation())
		}
	})
}

func TestSharedSGDEqualsTheLoneRun(t *testing.T) {
	for s := range uint64(8) {
		random := seed.Stream(s, "speeds")
		speeds := make([]float64, 2+random.IntN(4))
		for i := range speeds {
			speeds[i] = 0.6 + 0.4*random.Float64()
		}
		r := newSharedRun(t, "auto", 2*len(speeds)+random.IntN(8), speeds)
		r.finish()
		r.requireOneModel()
		if missed, repeated := r.inexact(); missed+repeated > 0 || r.deviation() > rounding {
			t.Errorf("seed %d: %d micro-batches missed, %d repeated, deviation %v", s, missed, repeated, r.deviation())
		}
	}
}

func TestPortionsFollowSpeeds(t *testing.T) {
	testkit.Study(t)
	for _, c := range []struct {
		micro  int
		speeds []float64
		sooner float64
	}{
		{8, equal(2), 1.9},
		{8, equal(3), 2.5},
		{8, equal(4), 3.7},
		{8, equal(8), 7},
		{16, []float64{1, 1, 0.5, 0.25}, 2.5},
		{8, []float64{1, 1, 0.01}, 1.9 * (1 - auditShare)},
	} {
		r := newSharedRun(t, "auto", c.micro, c.speeds)
		sooner := r.finish()
		r.requireOneModel()
		reported := r.status["p0"].Speedup
		if sooner < c.sooner || reported > 1.1*sooner || reported < 0.9*sooner || r.deviation() > rounding {
			t.Errorf("%+v: %.2f times sooner, reported as %.2f, with deviation %.3f", c, sooner, reported, r.deviation())
		}
	}
}

func TestTheOthersTakeOverAPortion(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		kill := func(r *run) { r.Kill("p3") }
		pause := func(r *run) { r.Pause("p3") }
		for name, c := range map[string]struct {
			fault, repair func(*run)
			during        int // peers with a portion
		}{
			"restart": {kill, func(r *run) { r.restart(3, false) }, 3},
			"join":    {kill, func(r *run) { r.restart(3, true) }, 3},
			"pause":   {pause, func(r *run) { r.Resume("p3") }, 3},
			"slower":  {func(r *run) { r.Slow("p3", 8) }, func(r *run) { r.Slow("p3", 1) }, 3},
		} {
			r := newSharedRun(t, recipe, 8, equal(4))
			r.runSteps(22)
			c.fault(r.run)
			r.runSteps(32)
			during := r.divisions["p0"].Peers
			c.repair(r.run)
			r.finish()
			r.requireOneModel()
			missed, repeated := r.inexact()
			if after := r.divisions["p0"].Peers; during != c.during || after != 4 || repeated > 3*r.micro ||
				r.deviation() > rounding {
				t.Errorf("%s: %d and then %d peers; %d micro-batches missed, %d repeated", name, during, after, missed, repeated)
			}
		}
	})
}

func TestASurvivorTakesWholeBatches(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 8, equal(2))
		r.runSteps(50)
		r.Kill("p1")
		r.finish()
		if missed, _ := r.inexact(); r.deviation() > rounding {
			t.Errorf("it ends with %+v, and %d micro-batches were missed", r.divisions["p0"], missed)
		}
	})
}

func TestPeersSayWhyTheyTakeWholeBatches(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		trainerOf := func(r *run, vertex int) *accumulator { return r.config.Peers[vertex].Trainer.(*accumulator) }
		for want, change := range map[string]func(*run){
			"topology.graph":      onGraph("ring"),
			"not much shorter":    withLatency(2 * stepTime),
			"recipe dpsgd":        func(r *run) { r.config.Options.Recipe = "dpsgd" },
			"local_steps":         func(r *run) { r.config.Options.LocalSteps = 2 },
			"train.stop.time":     func(r *run) { r.config.Peers[0].Limits.Time = consensus.Time(1000 * consensus.Second) },
			"data or their order": func(r *run) { r.bowls[2].centre = 1 },
			"16 at a neighbour":   func(r *run) { trainerOf(r, 1).micro = 16 },
			"script of a peer":    func(r *run) { trainerOf(r, 1).micro = 1 },
		} {
			r := newSharedRun(t, recipe, 8, equal(4), change)
			r.finish()
			r.requireOneModel()
			said := false
			for peer, d := range r.divisions {
				said = said || strings.Contains(d.Obstacle, want)
				if d.Shared() {
					t.Errorf("%s: %s ends with %+v", want, peer, d)
				}
			}
			if !said {
				t.Errorf("no peer says %q: %+v", want, r.divisions)
			}
		}
	})
}

func TestSharingCanBeForced(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 8, equal(4), forceSharing, withLatency(stepTime))
		r.finish()
		r.requireOneModel()
		if d := r.divisions["p0"]; d.Peers != 4 || r.deviation() > rounding {
			t.Errorf("the run ends with %+v and deviation %v", d, r.deviation())
		}
	})
}

func TestTheSettingChangesNothingWithoutMicroBatches(t *testing.T) {
	var models [][]float32
	for _, batches := range []consensus.Batches{"", consensus.AutoBatches} {
		r := newRun(t, "auto", sharedSteps, []float64{1, 1, 0.2}, func(r *run) { r.config.Options.Batches = batches })
		r.finish()
		models = append(models, r.Final("p0"))
	}
	if !slices.Equal(models[0], models[1]) {
		t.Error("the final models differ")
	}
}

func TestARunThatSharesBatchesResumes(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 8, equal(4))
		r.runSteps(30)
		for i := range 4 {
			r.Kill(peerName(i))
		}
		for i := range 4 {
			r.runSteps(float64(31 + i))
			r.restart(i, false)
		}
		r.finish()
		r.requireOneModel()
		if missed, _ := r.inexact(); r.divisions["p0"].Peers != 4 || missed > 0 || r.deviation() > rounding {
			t.Errorf("it ends with %+v, %d missed micro-batches and deviation %v", r.divisions["p0"], missed, r.deviation())
		}
	})
}

func TestPeersWithoutMicroBatchesShareRows(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 16, equal(4), withRows(16, 16, 16, 16))
		sooner := r.finish()
		r.requireOneModel()
		reported := r.status["p0"].Speedup
		if d := r.divisions["p0"]; !d.Rows || d.Most != 4 || sooner < 3.6 || reported > 1.1*sooner ||
			r.deviation() > rounding {
			t.Errorf("it ends with %+v, %.2f times sooner, reported as %.2f, deviation %v", d, sooner, reported, r.deviation())
		}
	})
}

func TestAJoiningPeerDoesNotInterruptSharedRows(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 12, equal(4), withRows(12, 12, 12, 12))
		r.runSteps(22)
		r.Kill("p3")
		r.runSteps(30)
		r.restart(3, true)
		for at := 30.0; at < 45; at += 0.25 {
			if r.runSteps(at); !r.divisions["p0"].Rows {
				t.Fatalf("after the time of %v steps: %+v", at, r.divisions["p0"])
			}
		}
		if d := r.divisions["p3"]; d.Most != 3 {
			t.Errorf("the joining peer has %+v", d)
		}
	})
}

func TestAPeerMayHaveSmallerMicroBatches(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 32, equal(4), withRows(4, 4, 2, 1))
		sooner := r.finish()
		r.requireOneModel()
		missed, repeated := r.inexact()
		if d := r.divisions["p3"]; d.Rows || d.Of != 8 || sooner < 3.7 || missed+repeated > 0 || r.deviation() > rounding {
			t.Errorf("it ends with %+v, %.2f times sooner; %d rows missed, %d repeated", d, sooner, missed, repeated)
		}
	})
}

func TestOnePeerMoreThanMicroBatchesCostsNoSpeed(t *testing.T) {
	testkit.Study(t)
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 4, equal(5))
		if sooner := r.finish(); sooner < 3.7 || r.divisions["p0"].Peers != 4 {
			t.Errorf("it ends with %+v, %.2f times sooner", r.divisions["p0"], sooner)
		}
	})
}

func TestPeersShareAgainWhenTheOneWithASlowLinkHasLeft(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 8, equal(3), func(r *run) { r.config.Peers[2].Link.Latency = stepTime })
		r.runSteps(40)
		before := r.divisions["p0"]
		r.Kill("p2")
		r.finish()
		if after := r.divisions["p0"]; before.Shared() || after.Peers != 2 {
			t.Errorf("%+v, and then %+v", before, after)
		}
	})
}

func TestSharingResumesWhenTheLinksHaveRecovered(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 8, equal(2), withLatency(stepTime), withSteps(3*sharedSteps))
		r.runSteps(40)
		before := r.divisions["p0"]
		r.SetLink("p0", sim.Link{})
		r.SetLink("p1", sim.Link{})
		r.finish()
		r.requireOneModel()
		if after := r.divisions["p0"]; before.Shared() || after.Peers != 2 {
			t.Errorf("%+v, and then %+v", before, after)
		}
	})
}

func withSteps(total uint64) func(*run) {
	return func(r *run) {
		for i := range r.config.Peers {
			r.config.Peers[i].Limits.Steps = total
			r.bowls[i].total = float64(total)
		}
	}
}

// A shared step takes 0.8 whole ones here, and the peers expect 0.75 of the gain.
func TestPeersTurnToTheGainOnlyIfEnoughStepsAreLeft(t *testing.T) {
	for name, c := range map[string]struct {
		total  uint64
		slowAt float64 // the time in whole steps from which the links are slow
		turns  bool
	}{
		"a short run":           {total: 60},
		"a long run":            {total: 1000, turns: true},
		"the end of a long run": {total: 1000, slowAt: 480},
	} {
		r := newSharedRun(t, "auto", 8, equal(2), withSteps(c.total))
		r.runSteps(c.slowAt)
		r.SetLink("p0", sim.Link{Latency: stepTime / 7})
		r.SetLink("p1", sim.Link{Latency: stepTime / 7})
		sooner := r.finish()
		r.requireOneModel()
		hasTurned := strings.Contains(r.obstacle, "not much shorter")
		if hasTurned != c.turns || !hasTurned && sooner < 1.2 {
			t.Errorf("%s: the peers end %.2f times sooner, with the obstacle %q", name, sooner, r.obstacle)
		}
	}
}

func TestTheLinksDecideWhetherALargerModelIsShared(t *testing.T) {
	testkit.Study(t)
	const size = 1 << 16
	for gradientsPerStep, want := range map[float64]string{30: "", 2: "not much shorter", 0.005: "link is too slow"} {
		r := newSharedRun(t, "trickle", 8, equal(2), func(r *run) {
			r.config.Params = slices.Repeat([]float32{1}, size)
			for i := range r.config.Peers {
				r.config.Peers[i].Link.Rate = 32 * size * gradientsPerStep * float64(consensus.Second/stepTime)
			}
		})
		r.runSteps(80)
		if d := r.divisions["p0"]; d.Shared() != (want == "") || !strings.Contains(d.Obstacle, want) {
			t.Errorf("%v gradients in a whole step: %+v", gradientsPerStep, d)
		}
	}
}

func TestVaryingStepTimesDoNotEndSharing(t *testing.T) {
	r := newSharedRun(t, "auto", 8, equal(4), func(r *run) {
		random := seed.Stream(1, "times")
		for i := range r.config.Peers {
			r.config.Peers[i].Pace = func() consensus.Duration { return stepTime.Times(vec.Exp(0.5 * random.NormFloat64())) }
		}
	})
	if r.finish(); r.deviation() > rounding {
		t.Errorf("it ends with %+v and deviation %v", r.divisions["p0"], r.deviation())
	}
}

func TestAnEvaluationDoesNotHoldUpTheOthers(t *testing.T) {
	r := newSharedRun(t, "auto", 12, equal(4))
	r.runSteps(10)
	r.Delay("p0", 15*stepTime)
	if sooner := r.finish(); sooner < 3.4 || r.divisions["p1"].Peers != 4 || r.deviation() > rounding {
		t.Errorf("it ends with %+v, %.2f times sooner, with deviation %v", r.divisions["p1"], sooner, r.deviation())
	}
}

func TestTooFewMicroBatchesLeaveThePeersToTheGain(t *testing.T) {
	r := newSharedRun(t, "auto", 2, equal(4))
	if r.finish(); r.divisions["p0"].Obstacle != "a step has only 2 micro-batches for 4 peers" {
		t.Errorf("it ends with %+v", r.divisions["p0"])
	}
}

func TestPeersThatCountByTheirSamplesTakeWholeBatches(t *testing.T) {
	r := newSharedRun(t, "trickle", 8, equal(2), func(r *run) { r.config.Samples = consensus.Samples{"p0": 1, "p1": 9} })
	if r.finish(); r.divisions["p0"].Shared() || r.divisions["p0"].Obstacle == "" {
		t.Errorf("it ends with %+v", r.divisions["p0"])
	}
}
