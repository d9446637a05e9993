package lifecycle

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

func clockedConfig(t *testing.T, connected ...consensus.Peer) Config {
	t.Helper()
	c := testConfig(t, "auto")
	c.Clock, c.Connected = true, connected
	return c
}

// reports returns the receivers of the last event's reports, and the last of them.
func (p *peer) reports() (to []consensus.Peer, last consensus.Progress) {
	for _, send := range only[consensus.Send](p) {
		if report, ok := send.Message.(consensus.Progress); ok {
			to, last = append(to, send.To), report
		}
	}
	return to, last
}

func (p *peer) hearReport(from consensus.Peer, report consensus.Progress) {
	p.do(consensus.Received{From: from, Message: report})
}

// follow answers the block in flight after the given time, as a script with that total.
func (p *peer) follow(took consensus.Duration, total uint64) {
	p.now = p.now.Add(took)
	p.do(consensus.Trained{
		Block: p.block.Block, Params: []float32{p.block.Params[0] + 1}, Steps: 1,
		Course: consensus.Course{Follows: true, Total: total},
	})
}

// trainingPeer returns a peer whose neighbours a and c have reported that they begin too.
func trainingPeer(t *testing.T) *peer {
	t.Helper()
	p := start(t, clockedConfig(t, "a", "c"))
	p.hearReport("a", consensus.Progress{Stage: protocol.StageWaiting})
	p.hearReport("c", consensus.Progress{Stage: protocol.StageWaiting})
	return p
}

func TestTheFirstBlockWaitsForThePositionsOfAllNeighbours(t *testing.T) {
	c := clockedConfig(t, "a", "c")
	c.Options.Recipe = "quorum" // its clock follows the reports
	m, err := Restore(c, consensus.State{Steps: 10, Vectors: map[string][]float32{"estimate": {0}}})
	if err != nil {
		t.Fatal(err)
	}
	p := &peer{Machine: m, t: t}
	p.do(consensus.Wake{})
	if _, report := p.reports(); !report.Restored || report.Position != 10 || report.Stage != protocol.StageWaiting {
		t.Errorf("reports %v", report)
	}
	p.hearReport("a", consensus.Progress{Stage: protocol.StageTraining, Position: 1e6})
	if p.block.Steps != 0 {
		t.Fatalf("begins %v before it has heard from c", p.block)
	}
	p.hearReport("c", consensus.Progress{Stage: protocol.StageTraining, Position: 500})
	if want := (consensus.Clock{Position: 500, Advance: 1, Gain: 1}); p.block.Clock != want {
		t.Errorf("begins at %+v, want the position that both confirm", p.block.Clock)
	}
}

func TestASilentNeighbourDelaysTheFirstBlockOnlyBriefly(t *testing.T) {
	p := start(t, clockedConfig(t, "a"))
	for p.block.Steps == 0 && p.now < consensus.Time(2*job.ContactTimeout) {
		p.now = p.Wake()
		p.do(consensus.Wake{})
	}
	if p.now != consensus.Time(job.ContactTimeout) {
		t.Errorf("the first block begins at %d", p.now)
	}
}

func TestANeighbourWithoutAClockGetsNoReports(t *testing.T) {
	p := start(t, clockedConfig(t))
	p.do(consensus.Joined{Peer: "a", NoClock: true})
	if to, _ := p.reports(); to != nil {
		t.Errorf("reports to %v", to)
	}
	p.do(consensus.Joined{Peer: "c"})
	p.hearReport("c", consensus.Progress{Stage: protocol.StageWaiting})
	p.follow(consensus.Second, 100)
	if to, report := p.reports(); !slices.Equal(to, []consensus.Peer{"c"}) || report.Steps != 1 || report.Total != 100 {
		t.Errorf("reports %v to %v", report, to)
	}
	p.hearReport("a", consensus.Progress{Stage: protocol.StageTraining, Position: 9})
	expect(p, consensus.Ignored{From: "a", Reason: consensus.ReasonNoLink})
}

func TestARunWithoutAClockIgnoresReports(t *testing.T) {
	for _, info := range consensus.Recipes() {
		p := start(t, testConfig(t, info.Name))
		p.hearReport("a", consensus.Progress{Stage: protocol.StageAgreeing, Position: 9, Total: 9})
		if _, has := p.Job(); has || len(only[consensus.Ignored](p)) != 1 || p.State().Job != nil {
			t.Errorf("%s: %v", info.Name, p.log)
		}
	}
}

func TestShortStepsShareAReport(t *testing.T) {
	p, reports := trainingPeer(t), 0
	for range 1000 {
		p.follow(reportInterval/10, 1e6)
		to, _ := p.reports()
		reports += len(to)
	}
	if reports < 2*90 || reports > 2*101 {
		t.Errorf("%d reports to two neighbours in a hundred intervals", reports)
	}
}

func TestAPeerRelaysTheClockWithinALongStep(t *testing.T) {
	p := trainingPeer(t)
	p.follow(100*consensus.Second, 1e6)
	p.now = p.now.Add(consensus.Second)
	far := consensus.Progress{Stage: protocol.StageTraining, Position: 8 * relayAfter, StepTime: consensus.Second}
	p.hearReport("a", far)
	p.receive("a", consensus.Estimate{Params: []float32{0}, Position: far.Position, StepTime: far.StepTime, Weight: 1e9})
	for p.ModelPosition() < 2*relayAfter && p.now < consensus.Time(200*consensus.Second) {
		p.wait()
	}
	if report := p.job.sent; report.Position < relayAfter {
		t.Errorf("reports %v", report)
	}
}

func TestNeighboursWaitForTheMinPeersOfOne(t *testing.T) {
	p := start(t, clockedConfig(t, "a", "c"))
	p.hearReport("a", consensus.Progress{Stage: protocol.StageWaiting, Awaits: 4})
	p.hearReport("c", consensus.Progress{Stage: protocol.StageWaiting})
	if p.block.Steps != 0 {
		t.Fatalf("begins %v", p.block)
	}
	if p.do(consensus.Left{Peer: "a"}); len(only[consensus.Holding](p)) != 1 {
		t.Errorf("after the peer that asked has left: %v", p.log)
	}
}

func TestTheEndOfANeighbourHaltsAPeerWithinItsStep(t *testing.T) {
	p := trainingPeer(t)
	p.follow(consensus.Second, 20)
	p.hearReport("a", consensus.Progress{Stage: protocol.StageAveraging, Position: 20, Total: 20})
	expect(p, consensus.Halt{Limit: consensus.StepLimit})
	if _, report := p.reports(); report.Stage != protocol.StageAveraging {
		t.Errorf("reports %v", report)
	}
	block := p.block.Block
	p.do(consensus.Finish{})
	expect(p, consensus.CancelTrain{Block: block})
}

func TestASecondScriptContinuesTheClock(t *testing.T) {
	p := start(t, clockedConfig(t))
	p.now = consensus.Time(job.ContactTimeout)
	p.do(consensus.Wake{})
	for range 3 {
		p.follow(consensus.Second, 3)
	}
	expect(p, consensus.Halt{Limit: consensus.StepLimit})
	p.now = consensus.Time(health.AbsenceTimeout) // its neighbours never came
	p.do(consensus.Finish{})
	expect(p, consensus.Ended{})
	p.do(consensus.Restart{})
	if p.do(consensus.Wake{}); p.block.Clock.Position != 3 {
		t.Fatalf("continues with %v", p.log)
	}
	p.follow(consensus.Second, 5)
	p.follow(consensus.Second, 5)
	expect(p, consensus.Halt{Limit: consensus.StepLimit})
}

func TestABlockInPlaceAsksForTheSampleOnlyAmongNeighbours(t *testing.T) {
	for _, connected := range [][]consensus.Peer{nil, {"a"}} {
		c := clockedConfig(t, connected...)
		c.Params, c.InPlace, c.Options.Recipe = nil, 1, "trickle"
		p := start(t, c)
		p.now = consensus.Time(job.ContactTimeout)
		if p.do(consensus.Wake{}); p.block.Steps != 1 || len(p.block.Sample) != len(connected) {
			t.Errorf("with %v: %v, sample %v", connected, p.block, p.block.Sample)
		}
	}
}

func TestTheSampleComesFromTheBodyIfThereIsOne(t *testing.T) {
	all := []vec.Range{{Hi: 6}, {Lo: 6, Hi: 8}}
	for _, c := range []struct{ body, want []vec.Range }{{nil, all}, {all[1:], all[1:]}} {
		config := clockedConfig(t, "a")
		config.Params, config.InPlace, config.Options.Recipe = nil, 8, "trickle"
		config.Tensors, config.Body = all, c.body
		p := start(t, config)
		p.now = consensus.Time(job.ContactTimeout)
		if p.do(consensus.Wake{}); !slices.Equal(p.block.Sample, c.want) {
			t.Errorf("with the body %v: sample %v, want %v", c.body, p.block.Sample, c.want)
		}
	}
}
