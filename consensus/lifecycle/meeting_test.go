package lifecycle_test

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// apart is the distance between the first weights of two peers, which is far more than they train.
const apart = 10000

// newScripts returns a run of counters that all start late, each with its own weights: the first is 1000 +
// apart*vertex.
func newScripts(t *testing.T, recipe string, peers, size int, change ...func(*run)) *run {
	t.Helper()
	steady := counting(true, func(int, int) consensus.Duration { return 0 })
	return newRun(t, recipe, 0, equal(peers), append([]func(*run){steady, func(r *run) {
		r.config.Params, r.config.Keep = make([]float32, size), 1000
		for i := range r.config.Peers {
			p := &r.config.Peers[i]
			p.Late, p.Params = true, slices.Repeat([]float32{float32(1000 + apart*i)}, size)
		}
	}}, change...)...)
}

func inBothFamilies(t *testing.T, test func(t *testing.T, recipe string)) {
	for _, recipe := range []string{"auto", "dpsgd", "trickle"} {
		t.Run(recipe, func(t *testing.T) { test(t, recipe) })
	}
}

// runFor runs for the time of some more steps.
func (r *run) runFor(steps float64) { r.Run(r.Now().Add(stepTime.Times(steps))) }

// trainAlone starts a peer, and stops it after some steps.
func (r *run) trainAlone(vertex int, steps float64) {
	r.restart(vertex, false)
	r.runFor(steps)
	r.Kill(peerName(vertex))
	r.runFor(100)
}

// founder returns the vertex from whose first weights a peer's model descends, and how many steps it holds.
func (r *run) founder(vertex int) (founder int, steps float64) {
	whole, steps := math.Modf(r.progress(vertex)/apart + 0.01)
	return int(whole), (steps - 0.01) * apart
}

func (r *run) requireModel(vertex, founder int, least, most float64) {
	r.t.Helper()
	if got, steps := r.founder(vertex); got != founder || steps < least || steps > most {
		r.t.Fatalf("p%d has %.0f steps from the weights of p%d, want %.0f to %.0f from those of p%d: %v", vertex, steps, got,
			least, most, founder, r.effects)
	}
}

func (r *run) verdicts(vertex int) (all []protocol.Verdict) {
	for _, effect := range r.effects[peerName(vertex)] {
		if met, ok := effect.(consensus.Met); ok {
			all = append(all, met.Verdict)
		}
	}
	return all
}

func (r *run) requireVerdicts(vertex int, want ...protocol.Verdict) {
	r.t.Helper()
	if got := r.verdicts(vertex); !slices.Equal(got, want) {
		r.t.Fatalf("p%d has the verdicts %v, want %v", vertex, got, want)
	}
}

func TestATrainedModelWinsOverANewPeerThatStartedFirst(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, recipe string) {
		r := newScripts(t, recipe, 2, 2)
		r.trainAlone(0, 1000)
		r.restart(1, true)
		r.runFor(160)
		r.restart(0, false)
		if fall := r.runWatching(200); fall > 2 {
			t.Errorf("the trained model fell by %.0f steps", fall)
		}
		r.requireModel(1, 0, 1050, 1210)
		r.requireVerdicts(0, protocol.Give)
		r.requireVerdicts(1, protocol.Take)
		if own, theirs := r.Machine("p0").Lineage(), r.Machine("p1").State().Lineage; own.ID != theirs.ID {
			t.Errorf("the lineage is %v, and in the checkpoint of p1 %+v", own, theirs)
		}
	})
}

func TestAnOldCheckpointCatchesUp(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, recipe string) {
		r := newScripts(t, recipe, 2, 2)
		r.restart(0, true)
		r.runFor(10)
		r.restart(1, true)
		r.runFor(90)
		r.Kill("p1")
		r.runFor(900)
		r.restart(1, false)
		if fall := r.runWatching(200); fall > 2 {
			t.Errorf("the run fell by %.0f steps", fall)
		}
		r.requireModel(1, 0, 1150, 1210)
		r.requireVerdicts(1, protocol.Take)
	})
}

func TestTwoTrainedLineagesStayApart(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, recipe string) {
		r := newScripts(t, recipe, 2, 2)
		r.trainAlone(0, 300)
		r.trainAlone(1, 3000)
		r.restart(0, false)
		r.restart(1, false)
		r.runFor(200)
		r.requireModel(0, 0, 400, 500)
		r.requireModel(1, 1, 3100, 3200)
		r.requireVerdicts(0, protocol.Unrelated)
		r.requireVerdicts(1, protocol.Unrelated)

		r.Kill("p0")
		r.restart(0, true) // as with --fresh
		r.runFor(100)
		r.requireModel(0, 1, 3200, 3310)
	})
}

func TestPeersThatStartedApartSettleOnOneLineage(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, recipe string) {
		for _, graph := range []string{"full", "ring"} {
			const peers = 6
			r := newScripts(t, recipe, peers, 2, onGraph(graph))
			for i := range peers {
				r.Side(peerName(i), i)
			}
			r.runFor(100)
			for i := range peers {
				r.restart(i, true)
				r.runFor(float64(i % 3))
			}
			r.runFor(60)
			for i := range peers {
				r.Side(peerName(i), 0)
			}
			r.runFor(400)
			founder, _ := r.founder(0)
			for i := range peers {
				r.requireModel(i, founder, 300, 500)
			}
		}
	})
}

// One neighbour claims a trained lineage to peers of a robust run that has just begun.
func TestARobustRunKeepsItsLineageAgainstOneNeighbour(t *testing.T) {
	r := newScripts(t, "auto", 6, 2, func(r *run) { r.config.Options.Robust, r.config.Options.Attackers = "nna", 1 })
	r.trainAlone(5, 3000)
	for i := range 4 {
		r.restart(i, true)
		r.runFor(10)
	}
	r.runFor(150)
	r.restart(5, false)
	r.runFor(10)
	r.restart(4, true)
	r.runFor(200)
	for i := range 5 {
		r.requireModel(i, 0, 200, 420)
	}
}

// slowLinks makes one copy of a model of the given size take as long as some steps.
func slowLinks(size int, steps float64) func(*run) {
	return func(r *run) {
		for i := range r.config.Peers {
			r.config.Peers[i].Link.Rate = 32 * float64(size) * float64(consensus.Second) / float64(stepTime.Times(steps))
		}
	}
}

func TestALongTransferIsNotRepeatedAndPullsNobodyBack(t *testing.T) {
	const size, transfer = 2048, 400
	r := newScripts(t, "auto", 2, size, slowLinks(size, transfer))
	r.restart(0, true)
	r.runFor(100)
	r.restart(1, true)
	if fall := r.runWatching(2*transfer + 50); fall > 2 {
		t.Errorf("the donor fell by %.0f steps", fall)
	}
	r.requireVerdicts(1)
	r.requireModel(1, 0, transfer+90, 2*transfer+150) // from the estimate that the donor sent after the fetch
}

func TestAJoinerNeverSavesOldFragmentsUnderNewSteps(t *testing.T) {
	const size = 2048
	r := newScripts(t, "trickle", 2, size, slowLinks(size, 400))
	r.restart(0, true)
	r.runFor(100)
	r.restart(1, true)
	for r.runFor(10); r.Machine("p1").Lineage().ID == 0; {
		r.runFor(1)
	}
	s := r.Machine("p1").State()
	oldest := float64(slices.Min(s.Vectors["estimate"]) - 1000)
	if claims := []float64{float64(s.Steps), float64(s.Round), s.Job.Position}; slices.Max(claims) > oldest+2 {
		t.Errorf("the oldest fragment has %.0f steps, and the checkpoint has steps, round and clock %.0f", oldest, claims)
	}
}

func TestAFinishingDonorCompletesASlowTransfer(t *testing.T) {
	const size = 2048
	for _, steps := range []float64{400, 4000} { // a fragment takes up to 25 s
		r := newScripts(t, "trickle", 2, size, slowLinks(size, steps))
		r.restart(0, true)
		r.runFor(100)
		r.restart(1, true)
		r.runFor(20)
		r.Finish("p0")
		r.runFor(1.25 * steps)
		if m := r.Machine("p1"); m.Fetching() || slices.Min(m.Params()) < 1100 || slices.Max(m.Params()) > apart {
			t.Errorf("after a transfer of %.0f steps, p1 is %s with %v", steps, m.Phase(), m.Params()[0])
		}
	}
}

func TestAJoinerWhoseDonorNeverReturnsEnds(t *testing.T) {
	const size = 2048
	r := newScripts(t, "trickle", 2, size, slowLinks(size, 400))
	r.restart(0, true)
	r.runFor(100)
	r.restart(1, true)
	r.runFor(200)
	r.Kill("p0")
	r.Run(r.Now().Add(700 * consensus.Second))
	if got := fmt.Sprint(r.effects["p1"]); got != "[stranded]" || len(r.Running()) > 0 {
		t.Errorf("%v still run, and p1 has reported %s", r.Running(), got)
	}
}

func TestAPeerKeepsItsModelIfTheFetchFails(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, recipe string) {
		const size = 2048
		r := newScripts(t, recipe, 2, size, slowLinks(size, 400))
		r.trainAlone(0, 1000)
		r.restart(1, true)
		r.runFor(160)
		own := r.Machine("p1").Lineage().ID
		r.restart(0, false)
		r.runFor(5)
		r.Kill("p0")
		r.runFor(1200)
		r.requireVerdicts(1, protocol.Take)
		if r.requireModel(1, 1, 500, 1400); r.Machine("p1").Lineage().ID != own {
			t.Error("p1 has the lineage of a model that it never received")
		}
		if _, steps := r.founder(1); r.Machine("p1").Position() > steps+32 {
			t.Errorf("the clock of p1 reads %.0f for a model of %.0f steps", r.Machine("p1").Position(), steps)
		}
	})
}

func TestAJoinerStartsOverWhenItsDonorGivesUpTheLineage(t *testing.T) {
	const size = 2048
	r := newScripts(t, "trickle", 3, size, slowLinks(size, 400))
	r.trainAlone(0, 1000)
	r.restart(1, true)
	r.runFor(100)
	r.restart(2, true)
	r.runFor(150)
	r.restart(0, false)
	r.runFor(1500)
	r.requireModel(2, 0, 1500, 2600)
}

// The centre p0 of a star is between a peer that is far ahead and its former partner, whose reports arrive first.
func TestAPeerThatIsBehindDoesNotFetchFromItsFormerPartner(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, recipe string) {
		r := newScripts(t, recipe, 3, 2, onGraph("star"), func(r *run) { r.config.Peers[1].Link.Latency = stepTime })
		for i := range 3 {
			r.restart(i, true)
			r.runFor(30)
		}
		r.Kill("p0")
		r.Kill("p2")
		r.runFor(900)
		r.Side("p1", 1)
		r.restart(0, false)
		r.restart(2, false)
		r.runFor(200)
		r.Side("p1", 0)
		r.runFor(300)
		r.requireModel(2, 0, 1200, 1500)
		r.requireVerdicts(0, protocol.Take, protocol.Give)
	})
}

func TestTheLengthFollowsAModelThatASlowPeerHoldsBack(t *testing.T) {
	for _, recipe := range []string{"pulse", "cutoff", "auto"} {
		r := newScripts(t, recipe, 2, 2, func(r *run) {
			r.config.Peers[1].Pace = func() consensus.Duration { return 4 * stepTime }
		})
		r.restart(0, true)
		r.runFor(10)
		r.restart(1, true)
		r.runFor(2000)
		_, steps := r.founder(0)
		for _, peer := range r.Running() {
			if length := float64(r.Machine(peer).Lineage().Length); math.Abs(length-steps) > steps/4 {
				t.Errorf("%s: the model holds %.0f steps, and %s reports a length of %.0f", recipe, steps, peer, length)
			}
		}
	}
}
