package consensus

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
)

var fourMicroBatches = protocol.Layout{MicroBatches: 4}

// sharer is peer a of two, with one parameter and four micro-batches of a second each. The test plays peer b.
type sharer struct {
	*Machine
	t     *testing.T
	now   Time
	seq   uint64
	fixed Duration // in each step of both peers
	block Train    // the latest
	sent  Estimate // the latest
}

// newSharer returns a peer that has averaged its first step to 0 with a neighbour of the given speed.
func newSharer(t *testing.T, theirs Duration) *sharer {
	t.Helper()
	graph, err := topology.Generate(topology.Spec{Graph: "full", N: 2})
	if err != nil {
		t.Fatal(err)
	}
	m, err := New(Config{
		Self: "a", Members: []Peer{"a", "b"}, Graph: graph, Connected: []Peer{"b"}, Params: []float32{0},
		Options: Options{Recipe: "auto", Clocked: true, Batches: AutoBatches},
	})
	if err != nil {
		t.Fatal(err)
	}
	s := &sharer{Machine: m, t: t}
	s.step(Wake{})
	s.train(0)
	s.hear(1, 4, theirs, 0)
	return s
}

func (s *sharer) step(ev Event) {
	seq := s.sent.Seq
	for _, effect := range s.Step(s.now, ev) {
		switch e := effect.(type) {
		case Train:
			s.block = e
		case Send:
			s.sent = e.Message.(Estimate)
		}
	}
	if s.sent.Seq != seq {
		s.step(Sent{To: "b", Seq: s.sent.Seq})
	}
}

func (s *sharer) train(update float32) {
	course := Course{Follows: true, Layout: fourMicroBatches}
	portion := s.block.Division.For(course).Portion
	course.Work = Second.Times(4 * portion.Fraction())
	s.now = s.now.Add(s.fixed + course.Work)
	s.step(Trained{
		Block: s.block.Block, Params: []float32{s.block.Params[0] + update}, Steps: 1, Advance: 1,
		Course: course, Portion: portion,
	})
}

// hear delivers the result of the last count micro-batches of a step.
func (s *sharer) hear(step float64, count int, time Duration, x float32) {
	s.seq++
	s.step(Received{From: "b", Message: Estimate{
		Seq: s.seq, Steps: s.seq, Work: 1, Degree: 1, Params: []float32{x}, Position: step,
		Batch: protocol.Contribution{
			Portion: protocol.Portion{First: 4 - count, Count: count, Of: 4},
			Layout:  fourMicroBatches,
			Cost:    protocol.Cost{Fixed: s.fixed, Work: 4 * time},
		},
	}})
}

// wake returns the time until the peer's next deadline, and lets it pass.
func (s *sharer) wake() Duration {
	waited := s.Wake().Sub(s.now)
	s.now = s.Wake()
	s.step(Wake{})
	return waited
}

// requireBlock fails unless the peer trains count micro-batches from x at a position.
func (s *sharer) requireBlock(position float64, count int, x float64) {
	s.t.Helper()
	near := math.Abs(float64(s.block.Params[0])-x) < 1e-5
	if s.Waiting() || s.Position() != position || s.block.Division.Count != count || !near {
		s.t.Fatalf("waiting is %t at position %v, after %v", s.Waiting(), s.Position(), s.block)
	}
}

func TestPortionsCountByTheirMicroBatches(t *testing.T) {
	s := newSharer(t, Second/3)
	s.requireBlock(1, 1, 0)
	s.train(4)
	s.hear(2, 3, 3*Second, 8)
	s.requireBlock(2, 3, 7)
}

func TestAnIncompleteBatchMakesAShorterStep(t *testing.T) {
	s := newSharer(t, Second/3)
	s.train(4)
	if waited := s.wake(); waited != Second {
		t.Errorf("waited for %v, want the time of a step", waited)
	}
	s.requireBlock(2, 4, 2)
}

func TestALateNeighbourGetsAPortionAgain(t *testing.T) {
	s := newSharer(t, Second)
	s.train(0)
	s.wake()
	s.hear(2, 2, Second, 9)
	s.train(1)
	s.requireBlock(3, 2, 1)
}

func TestALateUpdateIsAddedToTheCurrentModel(t *testing.T) {
	for step, scale := range map[float64]float64{4: 1, 17: 0.5} {
		s := newSharer(t, Second)
		s.hear(step, 4, Second, 3)
		s.train(10)
		s.wake()
		if e := s.sent; e.Position != step+1 || !e.Batch.Spare || e.Batch.Count != 1 {
			t.Errorf("published %v", e)
		}
		s.hear(step+1, 4, Second, 3)
		s.requireBlock(step+1, 2, 3+10*scale/5)
	}
}

func TestALateUpdateAloneMakesNoStep(t *testing.T) {
	s := newSharer(t, Second)
	s.hear(5, 4, Second, 3)
	s.train(10)
	s.wake()
	s.step(Left{Peer: "b"})
	s.requireBlock(5, 4, 3)
}

func TestAPeerWithoutAPortionOutlastsAHungNeighbour(t *testing.T) {
	s := newSharer(t, Second/100)
	s.requireBlock(1, 1, 0)
	s.train(4)
	s.wake()
	s.requireBlock(2, 4, 2)
}

func TestANeighbourGetsNoPortionBeforeItHasTimedOne(t *testing.T) {
	newSharer(t, 0).requireBlock(1, 4, 0)
}

func TestADivergedPortionReturnsToTheLastAverage(t *testing.T) {
	s := newSharer(t, 100*Second)
	s.train(5)
	s.train(float32(math.NaN()))
	s.requireBlock(2, 4, 5)
}

func TestAnEvaluationDoesNotChangeThePortions(t *testing.T) {
	s := newSharer(t, Second)
	s.now = s.now.Add(60 * Second)
	s.train(1)
	s.now = s.now.Add(10 * Second)
	s.step(Wake{})
	s.hear(2, 2, Second, 3)
	s.requireBlock(2, 2, 2)
}

func TestALargeModelSharesItsBatchesInFragments(t *testing.T) {
	for _, batches := range []Batches{AutoBatches, SharedBatches} {
		selected := Select(Options{Recipe: "auto", Batches: batches}, 10_000_000)
		if !selected.Fragmented() || NoSharing(selected) != "" {
			t.Errorf("%s selects %s: %s", batches, selected.Recipe, NoSharing(selected))
		}
	}
}

func TestPeersStopSharingIfItSavesLittleTime(t *testing.T) {
	for fixed, want := range map[Duration]string{
		3 * Second: "",
		5 * Second: "a shared step was not much shorter than a whole one",
	} {
		s := newSharer(t, Second)
		s.fixed = fixed
		for step := 2.0; step < 30 && s.block.Division.Shared(); step++ {
			theirs := 4 - s.block.Division.Count
			s.train(0)
			s.hear(step, max(theirs, 1), Second, 0)
		}
		if got := s.block.Division.Obstacle; got != want {
			t.Errorf("with a fixed time of %v: got %q", fixed, got)
		}
	}
}
