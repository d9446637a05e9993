package job

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

const stepTime = protocol.Second / 10

// train runs one step that takes stepTime.
func train(j *Job, course protocol.Course) protocol.Clock {
	clock, _ := j.Begin(1)
	j.Tick(j.now.Add(stepTime))
	j.Trained(protocol.Trained{Steps: 1, Loss: 1, Course: course})
	return clock
}

func founder(neighbours ...protocol.Peer) *Job {
	j := New(Config{Gains: true, Founder: true})
	j.Tick(1)
	j.Rewire(len(neighbours)+1, len(neighbours))
	for _, peer := range neighbours {
		j.Link(peer)
	}
	return j
}

// TestAnyReportsInAnyOrder has one honest neighbour, whose reports are delayed, repeated and reordered, and one that
// reports anything.
func TestAnyReportsInAnyOrder(t *testing.T) {
	numbers := []float64{0, 1, -1, 500, 1e6, 1e12, 1e300, math.NaN(), math.Inf(1)}
	for seed := range uint64(200) {
		random, j := rand.New(rand.NewPCG(seed, 0)), founder("honest", "liar")
		number := func() float64 { return numbers[random.IntN(len(numbers))] }
		ratio := 1.0 // of the liar's claimed speed
		for step, before := 1, 0.0; step < 200; step++ {
			clock := train(j, protocol.Course{Follows: true, Total: 1e6, Rate: 0.1})
			old := random.IntN(step)
			honest := protocol.Progress{
				Stage: protocol.StageTraining, Position: float64(old), Steps: uint64(old), StepTime: stepTime, Follows: true,
			}
			lie := protocol.Progress{
				Stage: protocol.Stage(random.IntN(6)), Position: number(), Total: random.Uint64N(3), Steps: random.Uint64(),
				StepTime: stepTime, Throughput: number(), Rate: float32(number()), Follows: true,
				Sketch: make([]byte, random.IntN(3)*protocol.SketchSize/2),
			}
			if seed%2 == 0 {
				lie.StepTime, ratio = protocol.Duration(random.Int64N(10)-2), CeilingSpeedRatio
			}
			j.Hear("honest", honest)
			j.Hear("liar", lie)
			j.Mixed([]protocol.Source{{Weight: 0.5, Fresh: true}})
			bound := 3*ceilingHeadroom + ceilingMargin*(2+ratio)*float64(step)
			if !(j.Position() >= before && j.Position() <= bound+1e-6 && clock.Gain >= 1 && clock.Gain <= 3) {
				t.Fatalf("seed %d, step %d: from %v to %v of at most %v, with a gain of %v", seed, step, before,
					j.Position(), bound, clock.Gain)
			}
			before = j.Position()
		}
	}
}

func TestTwoWitnessesAreBelieved(t *testing.T) {
	j, far := founder("a", "b"), protocol.Progress{Stage: protocol.StageTraining, Position: 5000, StepTime: stepTime}
	train(j, protocol.Course{})
	if j.Hear("a", far); j.Position() > 100 {
		t.Errorf("one neighbour moves the clock to %v", j.Position())
	}
	if j.Hear("b", far); j.Position() < 5000-slack || !j.Behind() {
		t.Errorf("two move it to %v; behind: %v", j.Position(), j.Behind())
	}
	j.Mixed([]protocol.Source{{Weight: 0.5, Fresh: true}})
	if j.Behind() {
		t.Error("the model does not catch up")
	}
}

func TestOnlyAPauseLeavesASlowerPeerBehind(t *testing.T) {
	const block, slowness = 32, 2
	j, fast := founder("a"), protocol.Progress{Stage: protocol.StageTraining, StepTime: stepTime / slowness}
	run := func(blocks int) {
		j.Begin(block)
		for range blocks * block {
			j.Tick(j.now.Add(stepTime))
			fast.Position, fast.Steps = fast.Position+slowness, fast.Steps+slowness
			j.Hear("a", fast)
		}
		j.Trained(protocol.Trained{Steps: block, Loss: 1, Course: protocol.Course{Total: 2000}})
	}
	for range 20 {
		if run(1); j.Behind() {
			t.Fatalf("at its usual pace and without an exchange, it is behind at %v", j.Position())
		}
	}
	if run(4); !j.Behind() {
		t.Errorf("after a pause it is not behind at %v", j.Position())
	}
}

// A peer that began alone takes the position of the run that it then meets, as it takes the model.
func TestAPeerBelievesOnlyItsFirstContact(t *testing.T) {
	j, course := New(Config{}), protocol.Course{Follows: true, Total: 1e6}
	j.Tick(1)
	train(j, course)
	j.Rewire(2, 1)
	j.Link("a")
	j.Hear("a", protocol.Progress{Stage: protocol.StageTraining, Position: 5000, StepTime: stepTime})
	train(j, course)
	j.Hear("a", protocol.Progress{Stage: protocol.StageTraining, Position: 1e6, StepTime: stepTime})
	if j.Position() < 5000 || j.Position() > 5050 {
		t.Errorf("the clock has moved to %v", j.Position())
	}
}

func TestANeighbourThatHasNotTrainedIsNoWitness(t *testing.T) {
	j := New(Config{})
	j.Rewire(3, 2)
	j.Link("a")
	j.Link("b")
	j.Hear("a", protocol.Progress{Stage: protocol.StageWaiting})
	if j.Hear("b", protocol.Progress{Stage: protocol.StageTraining, Position: 700}); j.Position() != 700 {
		t.Errorf("a peer that joins beside another begins at %v", j.Position())
	}
}

func TestInvalidReportsChangeNothing(t *testing.T) {
	j := founder("a")
	for _, p := range []protocol.Progress{
		{Position: 5},
		{Stage: protocol.StageTraining, Position: math.NaN()},
		{Stage: protocol.StageTraining, Position: 2 * protocol.MaxPosition},
		{Stage: protocol.StageTraining, Position: 5, Gain: float32(math.Inf(1))},
		{Stage: protocol.StageTraining, Position: 5, Sketch: []byte{1}},
	} {
		if _, reason := j.Hear("a", p); reason != protocol.ReasonMalformed || j.Position() != 0 {
			t.Errorf("%v: %q, position %v", p, reason, j.Position())
		}
	}
}

func TestTheClockIsCheckpointed(t *testing.T) {
	j := founder()
	for range 10 {
		train(j, protocol.Course{Follows: true, Total: 100, Rate: 0.5, Stride: 4})
	}
	text, err := json.Marshal(protocol.State{Steps: 10, Job: j.State()})
	var saved protocol.State
	if err != nil || json.Unmarshal(text, &saved) != nil {
		t.Fatal(err, string(text))
	}
	for want, state := range map[float64]protocol.State{40: saved, 7: {Steps: 7}} { // the second has no clock
		restored := New(Config{})
		if restored.Restore(state); restored.Position() != want {
			t.Errorf("resumes at %v, want %v", restored.Position(), want)
		}
	}
}

func TestABlockEndsAtTheTotal(t *testing.T) {
	j := founder()
	train(j, protocol.Course{Follows: true, Total: 10})
	if _, steps := j.Begin(64); steps != 9 {
		t.Errorf("%d steps, want 9", steps)
	}
}

func TestConclude(t *testing.T) {
	for _, c := range []struct {
		position       float64
		slow           bool
		together, done bool
	}{
		{position: 500},
		{position: 998, together: true, done: true},
		{position: 990, slow: true, together: true}, // the fast peer takes the remaining steps
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			j := founder("a")
			train(j, protocol.Course{Follows: true, Total: 1000})
			if j.advance(c.position); c.slow {
				j.Hear("a", protocol.Progress{Stage: protocol.StageTraining, Steps: 1, StepTime: stepTime / 10})
			}
			j.Begin(1)
			if together := j.Conclude(); together != c.together || j.Done() != c.done {
				t.Errorf("together %v, done %v", together, j.Done())
			}
		})
	}
}
