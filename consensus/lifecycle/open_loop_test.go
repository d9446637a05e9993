package lifecycle

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

func (p *peer) hearOpenLoop(from consensus.Peer, stage protocol.Stage, position float64) {
	p.do(consensus.Received{From: from, Message: protocol.Progress{Stage: stage, Position: position, Follows: true}})
}

func (p *peer) takeSharedStep(step float64) {
	p.now += consensus.Time(consensus.Second / 100)
	course := consensus.Course{Follows: true}
	p.do(consensus.Trained{Block: p.block.Block, Steps: 1, Params: []float32{1}, Step: step, Course: course})
}

// endedOpenLoop returns a peer whose loop has ended after some shared steps. Its neighbours have taken one.
func endedOpenLoop(t *testing.T, recipe string, steps float64, end consensus.Event) *peer {
	c := testConfig(t, recipe)
	c.Clock = true
	p := start(t, c)
	p.hearOpenLoop("a", protocol.StageTraining, 1)
	p.hearOpenLoop("c", protocol.StageTraining, 1)
	for step := 1.0; step <= steps; step++ {
		p.takeSharedStep(step)
	}
	p.do(end)
	return p
}

func TestAPeerWithoutATotalStaysUntilItsNeighboursHaveEnded(t *testing.T) {
	for _, recipe := range []string{"auto", "trickle"} {
		for _, end := range []consensus.Event{consensus.Finish{}, protocol.EndLoop{Decides: true}} {
			p := endedOpenLoop(t, recipe, 3, end)
			for _, s := range only[consensus.Send](p) {
				if report, ok := s.Message.(protocol.Progress); !ok || report.Stage != protocol.StageAveraging {
					t.Errorf("%s: the peer sends %v, want only that it has stopped", recipe, s.Message)
				}
			}
			p.hearOpenLoop("a", protocol.StageAveraging, 3)
			p.hearOpenLoop("c", protocol.StageTraining, 3)
			p.expectPhase(Finishing)
			if !p.Finished("c") {
				t.Errorf("%s: c would count as lost if it left now", recipe)
			}
			p.hearOpenLoop("c", protocol.StageAveraging, 3)
			p.expectPhase(Ended)
		}
	}
}

func TestAPeerWithoutATotalLeavesANeighbourThatTrainsOn(t *testing.T) {
	p := endedOpenLoop(t, "auto", 3, consensus.Finish{})
	began := p.now
	for position := 4.0; p.Phase() == Finishing; position++ {
		p.hearOpenLoop("a", protocol.StageTraining, position)
		p.wait()
	}
	if waited := p.now.Sub(began); waited < health.MaxLatency || waited > 2*health.MaxLatency {
		t.Errorf("the peer has waited for %v", waited)
	}
}

func TestAPeerWithoutATotalLeavesNeighboursThatLag(t *testing.T) {
	endedOpenLoop(t, "auto", 200, consensus.Finish{}).expectPhase(Ended)
}
