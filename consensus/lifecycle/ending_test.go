package lifecycle

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// trained returns a peer of recipe dpsgd that has mixed once and has the estimate 1.
func trained(t *testing.T, limits Limits) *peer {
	c := testConfig(t, "dpsgd")
	c.Limits = limits
	p := start(t, c)
	p.round(1)
	return p
}

func TestTheFinalAverageHasNeighboursThatFinishBeforeAndAfter(t *testing.T) {
	p := trained(t, Limits{})
	p.receiveFinal("a", 3)
	if !p.Finished("a") || p.Finished("c") || !p.Status().Outlasted {
		t.Errorf("after the final estimate of a, the status is %+v", p.Status())
	}
	p.receiveFinal("unlinked", 50)
	p.do(consensus.Finish{})
	if sends := only[consensus.Send](p); len(sends) != 2 || !sends[0].Message.(consensus.Estimate).Final() {
		t.Errorf("effects %v, want a final estimate for each neighbour", p.log)
	}
	if p.acknowledge(); !p.NeedsLinks() {
		t.Error("the peer does not wait for c")
	}
	p.receiveFinal("c", 8)
	expect(p, consensus.Averaged{Finished: 2})
	expect(p, consensus.Ended{})
	state, model := p.Checkpoint()
	if p.Params()[0] != 4 || model[0] != 4 || state.Vectors["estimate"][0] != 4 || p.Wake() != consensus.Never {
		t.Errorf("the final model is %v, and %v in a checkpoint; want 4", p.Params(), model)
	}
	p.do(consensus.Finish{})
	expect(p, consensus.Ignored{Reason: consensus.ReasonGone})
}

func TestAResumedPeerPassesOnOnlyItsFinalModel(t *testing.T) {
	p := trained(t, Limits{})
	p.round(1)
	p.receiveFinal("a", 3)
	p.receiveFinal("c", 8)
	p.do(consensus.Finish{})
	p.acknowledge()
	p.expectPhase(Ended)
	resumed, err := Restore(testConfig(t, "dpsgd"), p.State())
	if err != nil {
		t.Fatal(err)
	}
	final := p.Params()[0]
	if offers := resumed.Snapshots(); len(offers) != 1 || offers[0].Params[0] != final {
		t.Errorf("it offers %v, want %v", offers, final)
	}
	for _, ev := range []consensus.Event{consensus.Wake{}, consensus.Left{Peer: "a"}, consensus.Joined{Peer: "a"}} {
		for _, effect := range resumed.Step(p.now, ev) {
			send, _ := effect.(consensus.Send)
			if e, ok := send.Message.(consensus.Estimate); ok && e.Params[0] != final {
				t.Errorf("it sends %v to %s, want %v", e.Params, send.To, final)
			}
		}
	}
}

func TestAPeerWaitsOnlyForNeighboursNearTheLimit(t *testing.T) {
	for stepTime, want := range map[consensus.Duration]consensus.Duration{finalWait + 1: 0, finalWait: finalWait} {
		p := trained(t, Limits{Steps: 1})
		p.receiveFinal("a", 3)
		p.receive("c", consensus.Estimate{Round: 1, StepTime: stepTime, Degree: 2, Params: []float32{9}})
		p.do(consensus.Finish{})
		var waited consensus.Duration
		if p.acknowledge(); p.Phase() == Finishing {
			waited = p.wait()
		}
		if expect(p, consensus.Averaged{Finished: 1, Training: 1}); waited != want || p.Params()[0] != 2 {
			t.Errorf("neighbour with one step of %d ns left: got %v after %d ns", stepTime, p.Params(), waited)
		}
	}
}

func TestTheFinalAverageEndsWithoutAcknowledgements(t *testing.T) {
	p := trained(t, Limits{})
	p.do(consensus.Finish{})
	if waited := p.wait(); waited != health.AbsenceTimeout {
		t.Errorf("waited %d ns, want %d", waited, health.AbsenceTimeout)
	}
	expect(p, consensus.Averaged{Training: 2})
	p.expectPhase(Ended)
}

func TestLeavingCutsTheFinalAverageShort(t *testing.T) {
	p := trained(t, Limits{})
	p.do(consensus.Finish{})
	p.receiveFinal("a", 3)
	p.do(consensus.Leaving{})
	if p.expectPhase(Ended); p.Params()[0] != 2 {
		t.Errorf("got %v, want the average with a", p.Params())
	}
}

func TestFinalEstimatesExpire(t *testing.T) {
	p := trained(t, Limits{})
	p.receiveFinal("a", 3)
	p.receiveFinal("c", 3)
	expect(p, consensus.Alone{})
	p.now = p.now.Add(health.AbsenceTimeout + 1)
	p.do(consensus.Finish{})
	if p.expectPhase(Ended); len(only[consensus.Send](p)) > 0 || p.Params()[0] != 1 {
		t.Errorf("ended with %v and the effects %v", p.Params(), p.log)
	}
}

func TestTheHandoverWaitsForMatchingDeliveries(t *testing.T) {
	for _, late := range []int{0, 1} {
		p := start(t, testConfig(t, "sgp"))
		p.do(consensus.Leaving{})
		sends := only[consensus.Send](p)
		if len(sends) != 2 {
			t.Fatalf("effects %v, want a handover to each neighbour", p.log)
		}
		seq, _ := consensus.Bulk(sends[0].Message)
		p.do(consensus.SendFailed{To: "a", Seq: seq})
		p.expectPhase(Finishing)
		p.do(consensus.Sent{To: "c", Seq: seq + uint64(late)})
		if late > 0 && p.wait() != health.ContactTimeout {
			t.Errorf("gave up at %d ns", p.now)
		}
		expect(p, consensus.Ended{Unacknowledged: late})
	}
}

func TestARestartContinuesFromTheFinalModel(t *testing.T) {
	p := trained(t, Limits{})
	p.do(consensus.Restart{})
	expect(p, consensus.Ignored{Reason: consensus.ReasonKnown})
	p.receiveFinal("a", 3)
	p.do(consensus.Finish{})
	p.do(consensus.Leaving{})
	cancelled := p.block.Block
	p.do(consensus.Restart{})
	p.wait()
	if p.expectPhase(Training); p.block.Params[0] != 2 || p.block.Block <= cancelled || p.Steps() != 1 {
		t.Errorf("after block %d, the peer continues with %v", cancelled, p.block)
	}
}

func TestFragmentsAreAveragedUntilTheRecipeStops(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		p := start(t, testConfig(t, "trickle"))
		status := consensus.Fragment{Kind: protocol.FragmentStatus, Phase: protocol.PhaseFinishing}
		if p.do(consensus.Received{From: "a", Message: status}); !p.Finished("a") {
			t.Error("a neighbour in its final average does not count as finished")
		}
		p.do(consensus.Finish{})
		expect(p, consensus.Averaging{Neighbours: 2})
		if p.expectPhase(Finishing); interrupted {
			p.do(consensus.Leaving{})
		}
		for p.Phase() == Finishing {
			p.wait()
		}
		if expect(p, consensus.Ended{}); (p.now == 0) != interrupted {
			t.Errorf("interrupted is %t, and the peer ended at %d ns", interrupted, p.now)
		}
	}
}

func TestLimitsHaltOnce(t *testing.T) {
	c := testConfig(t, "dpsgd")
	c.Options.LocalSteps, c.Limits, c.SaveEvery = 4, Limits{Steps: 6}, 1
	p := start(t, c)
	if p.round(0); p.block.Steps != 2 {
		t.Errorf("the last block has %d steps, want 2", p.block.Steps)
	}
	p.train()
	expect(p, consensus.Halt{Limit: consensus.StepLimit})
	for _, from := range []consensus.Peer{"a", "c"} {
		p.receive(from, consensus.Estimate{Round: 1, Degree: 2, Params: []float32{0}})
	}
	if len(only[consensus.Mixed](p)) != 1 || len(p.log) != 1 {
		t.Errorf("effects %v, want only the last mix", p.log)
	}

	p = trained(t, Limits{Time: consensus.Time(consensus.Second)})
	p.wait()
	if expect(p, consensus.Halt{Limit: consensus.TimeLimit}); p.now != 1e9 || p.Wake() != consensus.Never {
		t.Errorf("halted at %d ns, with the next Wake at %d", p.now, p.Wake())
	}
}

func TestAResumedPeerDoesNotRepeatItsHandover(t *testing.T) {
	for _, recipe := range consensus.Recipes() {
		c := testConfig(t, recipe.Name)
		p := start(t, c)
		p.train()
		p.do(consensus.Leaving{})
		p.acknowledge()
		state, _ := p.Checkpoint()
		c.Connected = nil
		var err error
		if p.Machine, err = Restore(c, state); err != nil {
			t.Fatal(err)
		}
		p.do(consensus.Wake{})
		p.do(consensus.Joined{Peer: "a"})
		for _, s := range only[consensus.Send](p) {
			if e, ok := s.Message.(consensus.Estimate); ok && e.Last {
				t.Errorf("%s: a resumed peer says that it leaves: %v", recipe.Name, s)
			}
		}
	}
}

// A neighbour whose script attaches again must stay in the average, as it does at the other neighbours.
func TestANewLinkDoesNotChangeTheFinalAverage(t *testing.T) {
	p := trained(t, Limits{})
	p.receiveFinal("a", 3)
	p.do(consensus.Finish{})
	p.acknowledge()
	p.do(consensus.Joined{Peer: "a"})
	p.do(consensus.Joined{Peer: "new"})
	p.receiveFinal("c", 8)
	if expect(p, consensus.Averaged{Finished: 2}); p.Params()[0] != 4 {
		t.Errorf("the final model is %v, want 4", p.Params())
	}
}
