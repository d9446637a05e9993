package lifecycle

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
)

// loneInPlace returns a peer without neighbours whose script holds the model.
func loneInPlace(t *testing.T) *peer {
	c := clockedConfig(t)
	c.Members, c.Graph = []consensus.Peer{"b"}, topology.New(1)
	c.Params, c.InPlace = nil, 1
	c.Options.Recipe = "trickle"
	return start(t, c)
}

func (p *peer) answerAccesses() {
	for len(only[consensus.Access](p)) > 0 {
		a := only[consensus.Access](p)[0]
		p.do(consensus.Accessed{Number: a.Number, Outcomes: make([]protocol.Outcome, len(a.Tasks))})
	}
}

// stepInPlace takes steps of a script with a total of 100, which was last saved at position 10.
func (p *peer) stepInPlace(steps int, loss float64) {
	for range steps {
		p.now = p.now.Add(consensus.Second)
		p.do(consensus.Trained{
			Block: p.block.Block, Steps: 1, Loss: float32(loss), Saved: 10, Course: consensus.Course{Follows: true, Total: 100},
		})
		p.answerAccesses()
	}
}

func TestARestartedScriptRepeatsTheLostSteps(t *testing.T) {
	p := loneInPlace(t)
	p.stepInPlace(60, 1)
	p.do(consensus.Refetch{Position: 10})
	if at := p.block.Clock.Position; at != 10 {
		t.Errorf("the script continues at %v", at)
	}
}

func TestARestartedScriptWithAWholeStateHasNotLostTheModel(t *testing.T) {
	p := loneInPlace(t)
	p.stepInPlace(60, 1)
	p.do(consensus.Refetch{Position: 10, Whole: true})
	if at := p.block.Clock.Position; at != 10 || p.ModelLost() {
		t.Errorf("the script continues at %v; lost: %t", at, p.ModelLost())
	}
}

// A script that keeps running cannot repeat its step numbers.
func TestARollbackWithoutNeighboursLeavesAShortfall(t *testing.T) {
	p := loneInPlace(t)
	p.stepInPlace(59, 1)
	p.stepInPlace(1, math.NaN())
	p.stepInPlace(40, 1)
	p.do(consensus.Finish{})
	p.answerAccesses()
	if s := p.State(); p.Final().Shortfall != 50 || s.Position != 50 || s.Job.Position != 50 {
		t.Errorf("the record is %+v, and the checkpoint continues at %v", p.Final(), s.Position)
	}
}

func TestACheckpointWithoutPositionsContinuesAtItsClock(t *testing.T) {
	for _, recipe := range []string{"auto", "trickle"} {
		c := clockedConfig(t, "a")
		c.Options.Recipe = recipe
		m, err := Restore(c, consensus.State{
			Steps: 100, Job: &protocol.JobState{Position: 300},
			Neighbours: []protocol.NeighbourState{{Name: "a", Replica: consensus.Estimate{Seq: 1}}},
			Vectors:    map[string][]float32{"estimate": {0}, "replica/a": {0}},
		})
		if err != nil {
			t.Fatal(err)
		}
		p := &peer{Machine: m, t: t}
		for p.block.Steps == 0 {
			p.wait()
		}
		p.follow(consensus.Second, 1000)
		if at := p.ModelPosition(); at <= 300 || at > 301 {
			t.Errorf("%s: after a step the model is at %v", recipe, at)
		}
	}
}

func TestANeighbourWithoutAClockGetsNoPositions(t *testing.T) {
	p := start(t, clockedConfig(t))
	p.do(consensus.Joined{Peer: "a", NoClock: true})
	p.do(consensus.Joined{Peer: "c"})
	p.hearReport("c", consensus.Progress{Stage: protocol.StageWaiting})
	p.follow(consensus.Second, 100)
	sent := map[consensus.Peer]float64{}
	for _, s := range only[consensus.Send](p) {
		if position, has := protocol.PositionIn(s.Message); has {
			sent[s.To] = position
		}
	}
	if len(sent) != 2 || sent["a"] != 0 || sent["c"] != 1 {
		t.Errorf("sent %v", sent)
	}
}
