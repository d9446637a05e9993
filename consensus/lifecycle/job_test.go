package lifecycle_test

import (
	"flag"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/testkit"
)

var faultSeeds = flag.Int("seeds", 24, "number of random runs with faults; some tests take a part of them")

var gaining = []string{"auto", "trickle"}

func TestMorePeersFinishSoonerAtTheLoneLoss(t *testing.T) {
	lone := newRun(t, "auto", 1500, equal(1))
	lone.finish()
	for _, c := range []struct {
		recipe, graph string
		speeds        []float64
		sooner        float64
	}{
		{"auto", "full", equal(2), 1.8},
		{"auto", "full", equal(4), 3},
		{"auto", "exponential", equal(8), 4.5},
		{"dpsgd", "full", equal(4), 3},
		{"trickle", "full", equal(4), 2.4},
		{"auto", "full", []float64{1, 1, 0.5, 0.1}, 2.1},
	} {
		r := newRun(t, c.recipe, 1500, c.speeds, onGraph(c.graph))
		sooner := r.finish()
		r.requireOneModel()
		// The loss is a mean of 256 squares, so the ratio of two has a standard deviation of an eighth.
		if sooner < c.sooner || r.loss() > 1.3*lone.loss() {
			t.Errorf("%s %v: %.2f times sooner at a loss of %.3f; want %v at %.3f", c.recipe, c.speeds, sooner, r.loss(),
				c.sooner, lone.loss())
		}
		if reported := r.status["p0"].Speedup; math.Abs(reported/sooner-1) > 0.1 || r.discrepancies(0) != nil {
			t.Errorf("%s %v: reports %.2f for %.2f, and %v", c.recipe, c.speeds, reported, sooner, r.discrepancies(0))
		}
	}
}

// On a slow link, the final average and the agreement take a large part of a short run.
func TestTheSpeedupIncludesTheEnding(t *testing.T) {
	r := newRun(t, "trickle", 200, equal(4), func(r *run) {
		for i := range r.config.Peers {
			r.config.Peers[i].Link.Rate = 32 * dimension * float64(consensus.Second/stepTime) / 8 // a model in eight steps
		}
	})
	sooner := r.finish()
	if ending := r.ended["p0"].Sub(r.lastStep); ending < stepTime.Times(15) {
		t.Fatalf("the ending has taken only %v", ending)
	}
	if reported := r.status["p0"].Speedup; math.Abs(reported/sooner-1) > 0.1 {
		t.Errorf("a run that ends %.2f times sooner reports %.2f", sooner, reported)
	}
}

// With momentum, a gradient that is half a step late makes a rate unstable that is safe on one machine.
func TestOldEstimatesDoNotMakeMomentumUnstable(t *testing.T) {
	r := newRun(t, "auto", 300, equal(4), func(r *run) {
		for i, b := range r.bowls {
			b.peak, b.noise = 1, 0.01
			r.config.Peers[i].Trainer = heavyBall{b, make([]float32, dimension)}
		}
	})
	r.runSteps(100)
	if x := r.Machine("p0").Params()[0]; math.Abs(float64(x)) > 0.1 {
		t.Errorf("a parameter has moved from 1 to %v, not to 0", x)
	}
}

// heavyBall adds a momentum of 0.9 to a bowl.
type heavyBall struct {
	*bowl
	velocity []float32
}

func (h heavyBall) Step(x []float32) (float32, error) {
	before := slices.Clone(x)
	loss, err := h.bowl.Step(x)
	for i := range x {
		x[i] += 0.9 * h.velocity[i]
		h.velocity[i] = x[i] - before[i]
	}
	return loss, err
}

func TestALonePeerTrainsAsTheScriptDoes(t *testing.T) {
	for _, info := range consensus.Recipes() {
		if (consensus.Options{Recipe: info.Name}).Coded() { // it has no clock
			continue
		}
		r := newRun(t, info.Name, 200, equal(1))
		r.finish()
		for step, position := range r.bowls[0].positions {
			if position != float64(step) || r.bowls[0].gains[step] != 1 {
				t.Fatalf("%s: step %d is at %v with a gain of %v", info.Name, step, position, r.bowls[0].gains[step])
			}
		}
		if s := r.status["p0"]; s.Steps != 200 || s.Averaged {
			t.Errorf("%s: ends with %+v", info.Name, s)
		}
		if !slices.Contains(gaining, info.Name) {
			continue // it may rescale its updates
		}
		script, x := &bowl{random: rand.New(rand.NewPCG(1, 0)), total: 200, peak: 0.02, noise: 10}, r.config.Params
		x = slices.Clone(x)
		for step := range 200 {
			script.Follow(float64(step), 1)
			_, _ = script.Step(x)
		}
		if !slices.Equal(x, r.Final("p0")) {
			t.Errorf("%s: the model differs from the script's", info.Name)
		}
	}
}

func TestNoGainWhereMorePeersAddNothing(t *testing.T) {
	for name, change := range map[string]func(*bowl){
		"equal batches":        func(b *bowl) { b.random = rand.New(rand.NewPCG(1, 0)) },
		"a batch large enough": func(b *bowl) { b.noise, b.peak = 0.01, 0.002 },
	} {
		for _, recipe := range gaining {
			r := newRun(t, recipe, 400, equal(4), func(r *run) {
				for _, b := range r.bowls {
					change(b)
				}
			})
			if sooner := r.finish(); sooner > 1.1 {
				t.Errorf("%s, %s: %.2f times sooner", name, recipe, sooner)
			}
		}
	}
}

func TestTheGainFallsWhenTheLossJumps(t *testing.T) {
	r := newRun(t, "auto", 3000, equal(4))
	r.runSteps(300)
	b := r.bowls[0]
	before := len(b.gains)
	b.centre = 3
	r.runSteps(310)
	if b.gains[before-1] < 2.5 || slices.Min(b.gains[before:]) != 1 {
		t.Errorf("gains around the jump: %.1f", b.gains[before-1:])
	}
}

func TestRareExchangesLowerTheGain(t *testing.T) {
	often := newRun(t, "auto", 2000, equal(4))
	rarely := newRun(t, "auto", 2000, equal(4), func(r *run) { r.config.Options.LocalSteps = 50 })
	if a, b := often.finish(), rarely.finish(); b > 0.75*a || rarely.status["p0"].Interval < 40 {
		t.Errorf("%.2f and %.2f times sooner; the interval is %.1f", a, b, rarely.status["p0"].Interval)
	}
	rarely.requireOneModel()
}

func TestAPartitionDoesNotCountTwice(t *testing.T) {
	r := newRun(t, "auto", 5000, equal(4))
	r.runSteps(100)
	r.Side("p2", 1)
	r.Side("p3", 1)
	r.runSteps(800)
	before := r.Machine("p0").Position()
	r.Side("p2", 0)
	r.Side("p3", 0)
	r.runSteps(900)
	if after := r.Machine("p0").Position(); after > before+4*100+50 {
		t.Errorf("the clock went from %.0f to %.0f in 100 steps of four peers", before, after)
	}
	r.finish()
	r.requireOneModel()
}

func TestFalseReportsAreBounded(t *testing.T) {
	const total = 2000
	type report = consensus.Progress
	// The ceiling rises by a quarter faster than the peers' speeds, from 16 steps for each.
	ceiling := func(speeds float64) float64 { return 1.25 * speeds * total / (total - 4*16) / 0.98 }
	honest, sketch := newRun(t, "auto", total, equal(4)).finish(), slices.Repeat([]byte{1}, protocol.SketchSize)
	for name, c := range map[string]struct {
		lie    liar
		sooner float64 // at most
		robust bool
	}{
		"NaN":           {lie: func(p *report) { p.Position = math.NaN() }, sooner: honest},
		"huge":          {lie: func(p *report) { p.Position = 1e300 }, sooner: honest},
		"the end":       {lie: func(p *report) { p.Position, p.Stage = total, protocol.StageAveraging }, sooner: ceiling(4)},
		"a short run":   {lie: func(p *report) { p.Total = 1 }, sooner: 1.02 * honest},
		"a high rate":   {lie: func(p *report) { p.Rate, p.Throughput = 1e6, 1e9 }, sooner: 1.02 * honest},
		"a high gain":   {lie: func(p *report) { p.Gain, p.Sketch = 1e6, sketch }, sooner: honest + (4-honest)/2},
		"speed and end": {lie: func(p *report) { p.Position, p.StepTime = total, 1 }, sooner: ceiling(job.MaxSpeedRatio + 3)},
		"robust":        {lie: func(p *report) { p.Position, p.StepTime = total, 1 }, sooner: ceiling(4.5), robust: true},
	} {
		r := newRun(t, "auto", total, equal(4), func(r *run) {
			if c.robust {
				r.config.Options.Robust = consensus.Clip
			}
		})
		r.Turn("p3", c.lie)
		r.finish()
		sooner := total * float64(stepTime) / float64(r.lastStep)
		if gain := slices.Max(r.bowls[0].gains); sooner > 1.01*c.sooner || gain > 4 {
			t.Errorf("%s: the run took %.2f times less time, with gains up to %.1f", name, sooner, gain)
		}
	}
}

func TestATimeLimitCompressesTheSchedule(t *testing.T) {
	for _, peers := range []int{1, 3} {
		r := newRun(t, "auto", 10_000, equal(peers), func(r *run) {
			for i := range r.config.Peers {
				r.config.Peers[i].Limits.Time = consensus.Time(300 * stepTime)
			}
		})
		r.finish()
		r.requireOneModel()
		if p := r.bowls[0].positions; len(p) < 290 || len(p) > 305 || p[len(p)-1] < 9800 {
			t.Errorf("%d peers: the last of %d steps is at %.0f", peers, len(p), p[len(p)-1])
		}
	}
}

func TestDifferencesAreReported(t *testing.T) {
	for want, change := range map[string]func(*run){
		"total":    func(r *run) { r.config.Peers[1].Limits.Steps = 1200 },
		"rate":     func(r *run) { r.bowls[1].peak /= 10 },
		"position": func(*run) {},
	} {
		r := newRun(t, "auto", 1000, equal(2), change)
		if want == "position" {
			r.Turn("p1", liar(func(p *consensus.Progress) { p.Position += 900 }))
		}
		if r.finish(); !slices.Contains(r.discrepancies(0), want) {
			t.Errorf("%s: p0 reports %v", want, r.discrepancies(0))
		}
	}
}

// TestTheClockUnderFaults applies random faults in the first part of a run. The observer checks that no clock runs
// backwards.
func TestTheClockUnderFaults(t *testing.T) {
	for seed := range uint64(testkit.Scale(*faultSeeds/4, *faultSeeds)) {
		random := rand.New(rand.NewPCG(seed, 0))
		speeds := []float64{1}
		for range 2 + random.IntN(4) {
			speeds = append(speeds, []float64{1, 1, 0.5, 0.1}[random.IntN(4)])
		}
		recipe, graph := gaining[random.IntN(2)], []string{"full", "ring"}[random.IntN(2)]
		t.Logf("seed %d: %s on %s, speeds %v", seed, recipe, graph, speeds)
		r := newRun(t, recipe, 1500, speeds, onGraph(graph), func(r *run) {
			r.config.Params = r.config.Params[:32]
			for i := range r.config.Peers {
				r.config.Peers[i].Link.Jitter = stepTime.Times(2 * random.Float64())
			}
		})
		r.applyFaults(random, 220)
		sooner, combined := r.finish(), 0.0
		for _, speed := range speeds {
			combined += speed
		}
		if r.requireOneModel(); sooner > 1.1*combined {
			t.Errorf("%.2f times sooner with a combined speed of %.1f", sooner, combined)
		}
		for peer, s := range r.status {
			if !s.Done() {
				t.Errorf("%s ends at %v", peer, s.Position)
			}
		}
	}
}

// applyFaults applies two faults, one after the other, and ends the last after the given steps.
func (r *run) applyFaults(random *rand.Rand, steps float64) {
	for _, end := range []float64{steps / 2, steps} {
		vertex := random.IntN(len(r.config.Peers))
		peer := peerName(vertex)
		r.runSteps(end - steps/2*random.Float64())
		switch random.IntN(4) {
		case 0:
			r.Kill(peer)
			r.runSteps(end)
			r.restart(vertex, random.IntN(2) == 0)
		case 1:
			r.Pause(peer)
			r.runSteps(end)
			r.Resume(peer)
		case 2:
			r.Side(peer, 1)
			r.runSteps(end)
			r.Side(peer, 0)
		case 3:
			r.Leave(peer)
			r.runSteps(end + 10)
			r.restart(vertex, false)
		}
	}
}
