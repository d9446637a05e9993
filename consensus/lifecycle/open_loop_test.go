package lifecycle

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

func (p *peer) hearOpenLoop(from consensus.Peer, stage protocol.Stage, position float64) {
	p.hearReport(from, protocol.Progress{Stage: stage, Position: position, Follows: true, StepTime: consensus.Second})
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

func (p *peer) hearEndedLoop(from consensus.Peer, record *protocol.Final) {
	total := record.Total
	p.hearReport(from, protocol.Progress{Stage: protocol.StageAgreeing, Position: float64(total), Total: total})
	confirmed := func(peer consensus.Peer) protocol.PeerState {
		return protocol.PeerState{Peer: peer, Standing: protocol.Confirmed}
	}
	p.hearRecord(from, record, confirmed("a"), confirmed("b"))
}

func (p *peer) expectRecord(total uint64, contributors ...consensus.Peer) {
	p.t.Helper()
	p.expectPhase(Ended)
	f := p.Final()
	if f == nil || f.Total != total || f.Shortfall > 0 || !slices.Equal(f.Contributors, contributors) {
		p.t.Fatalf("the record is %+v, want %d steps of %v", f, total, contributors)
	}
	expect(p, consensus.Agreed{Source: f.Source, Hash: f.Hash, Complete: true})
}

func TestALoopWithoutATotalEndsWithARecordOfItsLastSharedStep(t *testing.T) {
	for _, recipe := range []string{"auto", "trickle"} {
		for _, end := range []consensus.Event{consensus.Finish{}, protocol.EndLoop{Decides: true}} {
			p := endedOpenLoop(t, recipe, 3, end)
			for _, s := range only[consensus.Send](p) {
				if _, isBulk := consensus.Bulk(s.Message); isBulk {
					t.Errorf("%s: the peer sends %v to a neighbour that has yet to apply the last sums", recipe, s.Message)
				}
			}
			record := p.ending.told.Final
			p.hearEndedLoop("a", record)
			p.hearOpenLoop("c", protocol.StageTraining, 3)
			if p.expectPhase(Finishing); !slices.Equal(p.Awaited(), []consensus.Peer{"c"}) {
				t.Errorf("%s: the peer waits for %v", recipe, p.Awaited())
			}
			p.hearEndedLoop("c", record)
			if p.expectRecord(3, "a", "b", "c"); len(p.Confirmed()) != 3 {
				t.Errorf("%s: %v have confirmed the model", recipe, p.Confirmed())
			}
		}
	}
}

// Agents of 0.5.0 report no total and make no record. The last to end may close its links without a report.
func TestALoopWithoutATotalEndsBesideReleasedAgents(t *testing.T) {
	p := endedOpenLoop(t, "auto", 3, consensus.Finish{})
	p.hearOpenLoop("a", protocol.StageAveraging, 3)
	p.hearOpenLoop("c", protocol.StageTraining, 3)
	if p.expectPhase(Finishing); !p.Finished("c") {
		t.Error("c would count as lost if it left now")
	}
	p.do(consensus.Left{Peer: "c", Cause: consensus.Graceful})
	p.expectRecord(3, "a", "b", "c")
}

func TestAPeerWithoutATotalLeavesNeighboursThatTrainOn(t *testing.T) {
	p := endedOpenLoop(t, "auto", 3, consensus.Finish{})
	p.hearOpenLoop("a", protocol.StageTraining, 4)
	p.hearOpenLoop("c", protocol.StageTraining, 4)
	p.expectRecord(3, "a", "b", "c")
}

func TestAPeerWithoutATotalLeavesNeighboursWhoseScriptsDoNotEnd(t *testing.T) {
	p := endedOpenLoop(t, "auto", 3, consensus.Finish{})
	if waited := p.waitForEnd(func() {}); waited < health.MaxLatency || waited > 2*health.MaxLatency {
		t.Errorf("the peer has waited for %v", waited)
	}
	p.expectRecord(3, "a", "b", "c")
}

func TestAPeerWithoutATotalLeavesNeighboursThatLag(t *testing.T) {
	endedOpenLoop(t, "auto", 200, consensus.Finish{}).expectRecord(200, "a", "b", "c")
}

func TestAPeerWithoutATotalDoesNotMissNeighboursThatHaveEndedFirst(t *testing.T) {
	p := endedOpenLoop(t, "auto", 3, consensus.Wake{})
	for _, peer := range []consensus.Peer{"a", "c"} {
		p.hearReport(peer, protocol.Progress{Stage: protocol.StageAgreeing, Position: 4, Total: 4, Follows: true})
		p.do(consensus.Left{Peer: peer, Cause: consensus.Graceful})
	}
	p.takeSharedStep(4)
	p.do(consensus.Finish{})
	p.expectRecord(4, "b")
}

func TestAPeerWithoutATotalDoesNotMissNeighboursWhoseLastReportIsLost(t *testing.T) {
	p := endedOpenLoop(t, "auto", 3, consensus.Wake{})
	p.do(consensus.Left{Peer: "a"})
	p.do(consensus.Left{Peer: "c"})
	p.takeSharedStep(4)
	p.do(consensus.Finish{})
	p.expectRecord(4, "b")
}
