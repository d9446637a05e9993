package lifecycle

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/vec"
)

// randomEvent delivers an event that a driver or a hostile neighbour could cause at any time.
func (p *peer) randomEvent(r *rand.Rand) {
	neighbour := []consensus.Peer{"a", "c", "stranger"}[r.IntN(3)]
	switch r.IntN(12) {
	case 0:
		p.do(consensus.Joined{Peer: neighbour})
	case 1:
		p.do(consensus.Left{Peer: neighbour, Cause: consensus.Departure(r.IntN(4))})
	case 2:
		p.receiveFinal(neighbour, []float32{1, 1e30, float32(math.NaN())}[r.IntN(3)])
	case 3:
		p.do(consensus.Sent{To: neighbour, Seq: r.Uint64N(20)})
	case 4:
		p.do(consensus.SendFailed{To: neighbour, Seq: r.Uint64N(20)})
	case 5:
		if p.Wake() != consensus.Never {
			p.wait()
		}
	case 6, 7, 8:
		p.train()
	default:
		p.receive(neighbour, consensus.Estimate{Round: p.Round(), Steps: p.Steps(), Degree: 2, Params: []float32{1}})
	}
}

// Whatever happens before and after Finish, a peer of any recipe emits Ended once and in time, starts no further block,
// and has a usable model.
func TestEveryRecipeEnds(t *testing.T) {
	for _, recipe := range consensus.Recipes() {
		for seed := range uint64(30) {
			t.Run(fmt.Sprint(recipe.Name, " seed ", seed), func(t *testing.T) {
				r, p := rand.New(rand.NewPCG(seed, 0)), start(t, testConfig(t, recipe.Name))
				for range r.IntN(60) {
					p.randomEvent(r)
				}
				p.do(consensus.Finish{})
				ended := len(only[consensus.Ended](p))
				deadline := p.now.Add(health.ContactTimeout + health.AbsenceTimeout + consensus.Second)
				for p.Phase() == Finishing && p.now <= deadline {
					p.randomEvent(r)
					if ended += len(only[consensus.Ended](p)); len(only[consensus.Train](p)) > 0 {
						t.Fatalf("effects %v", p.log)
					}
				}
				if p.expectPhase(Ended); ended != 1 || !vec.Within(p.Params(), 1e4) {
					t.Errorf("ended %d times, with %v", ended, p.Params())
				}
			})
		}
	}
}

func TestFinalEstimatesAreBoundedByTheDegree(t *testing.T) {
	p := trained(t, Limits{})
	for i := range 100 {
		name := consensus.Peer(fmt.Sprint("peer", i))
		p.do(consensus.Joined{Peer: name})
		p.receiveFinal(name, 1)
	}
	if got, want := len(p.neighbours.finals), 2+spareFinals+1; got != want {
		t.Errorf("%d final estimates are kept, want %d", got, want)
	}
}

func TestUnusableFinalEstimatesAreLeftOut(t *testing.T) {
	for _, bad := range [][]float32{{1e30}, {float32(math.NaN())}, {1, 1}, nil} {
		p := trained(t, Limits{})
		p.receiveFinal("a", 3)
		p.receive("c", consensus.Estimate{Params: bad, Last: true})
		p.do(consensus.Finish{})
		p.acknowledge()
		if expect(p, consensus.Averaged{Finished: 1}); !slices.Equal(p.Params(), []float32{2}) {
			t.Errorf("with %v from c, the final model is %v", bad, p.Params())
		}
	}
}

func TestAFinalEstimateExpiresAfterLocalSteps(t *testing.T) {
	for steps, want := range map[int]int{minFinalSteps: 2, minFinalSteps + 1: 0} {
		p := trained(t, Limits{})
		p.receiveFinal("a", 3)
		p.receiveFinal("c", 3)
		for range steps {
			p.train()
		}
		if p.do(consensus.Finish{}); len(only[consensus.Send](p)) != want {
			t.Errorf("after %d steps the effects are %v, want %d final estimates", steps, p.log, want)
		}
	}
}

func TestANeighbourThatReturnsHasNotFinished(t *testing.T) {
	p := trained(t, Limits{})
	p.receiveFinal("a", 3)
	p.do(consensus.Joined{Peer: "a"})
	if s := p.Status(); p.Finished("a") || s.Outlasted || s.Training != 2 || s.Partners != 1 {
		t.Errorf("the status is %+v", s)
	}
	p.do(consensus.Finish{})
	p.do(consensus.Leaving{})
	expect(p, consensus.Averaged{Training: 2})
}

func TestPooledDataAreNeverAnchored(t *testing.T) {
	c := testConfig(t, "dpsgd")
	c.Options.Share = consensus.BySpeed
	p := start(t, c)
	for range 40 {
		p.round(-0.5)
	}
	p.do(consensus.Left{Peer: "a"})
	p.do(consensus.Left{Peer: "c"})
	p.train()
	p.expectPhase(Training)
}

func TestTensorsOutsideTheModelAreRefused(t *testing.T) {
	state, _ := trained(t, Limits{}).Checkpoint()
	for _, bad := range []vec.Range{{Hi: 2}, {Lo: -1, Hi: 1}, {Lo: 1}} {
		c := testConfig(t, "dpsgd")
		c.Tensors = []vec.Range{bad}
		if _, err := New(c); err == nil {
			t.Errorf("New accepts %v", bad)
		}
		if _, err := Restore(c, state); err == nil {
			t.Errorf("Restore accepts %v", bad)
		}
	}
}

// Events of the lifecycle may come in any phase. None may panic, and a peer that waits must have a timer.
func TestEventsInAnyOrder(t *testing.T) {
	rare := []consensus.Event{
		consensus.Finish{},
		consensus.Leaving{},
		consensus.Restart{},
		consensus.Restart{},
		consensus.Refetch{},
		consensus.StateFetched{Stateless: []consensus.Peer{"a"}},
		consensus.StateFetched{Snapshot: consensus.Snapshot{Origin: "a", Round: 3, Steps: 12, Params: []float32{1}}},
	}
	for _, recipe := range consensus.Recipes() {
		for seed := range uint64(40) {
			r, c := rand.New(rand.NewPCG(seed, 1)), testConfig(t, recipe.Name)
			c.Join, c.OwnInitial, c.Limits.Steps = seed%2 == 0, true, 12*(seed%3)
			p := start(t, c)
			for range 150 {
				if r.IntN(8) == 0 {
					p.do(rare[r.IntN(len(rare))])
				} else {
					p.randomEvent(r)
				}
				if p.Phase() == Finishing && p.Wake() == consensus.Never {
					t.Fatalf("%s, seed %d: the peer is finishing without a timer", recipe.Name, seed)
				}
				for _, block := range only[consensus.Train](p) {
					if block.Steps < 1 || p.Phase() >= Finishing {
						t.Fatalf("%s, seed %d: the peer is %s and begins %v", recipe.Name, seed, p.Phase(), block)
					}
				}
			}
		}
	}
}

func TestCodedRefusesAClock(t *testing.T) {
	c := testConfig(t, "coded")
	c.Clock = true
	if _, err := New(c); err == nil || !strings.Contains(err.Error(), "has no clock") {
		t.Errorf("New returns %v", err)
	}
}
