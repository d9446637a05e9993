package lifecycle

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// inPlace returns a peer whose trainer holds the parameters, and whose partner a cancels all its updates.
func inPlace(t *testing.T) *peer {
	c := testConfig(t, "trickle")
	c.Params, c.InPlace, c.Connected = nil, 1, []consensus.Peer{"a"}
	p := start(t, c)
	p.guard.Mixed([]consensus.Source{{Peer: "a", Weight: 0.5, Fresh: true}}, nil)
	p.trainInPlace()
	return p
}

// trainInPlace answers the latest block and the turn that follows it.
func (p *peer) trainInPlace() {
	p.now += consensus.Time(consensus.Second / 100)
	p.do(consensus.Trained{Block: p.block.Block, Steps: 1, Survival: new(0.0)})
	for _, a := range only[consensus.Access](p) {
		p.do(consensus.Accessed{Number: a.Number, Outcomes: make([]protocol.Outcome, len(a.Tasks))})
	}
}

func TestTheDriverIsToldHowToAnchorInPlace(t *testing.T) {
	p := inPlace(t)
	if p.block.Anchoring != (consensus.Anchoring{}) {
		t.Errorf("with a partner, a block has %+v", p.block.Anchoring)
	}
	finishing := consensus.Fragment{Kind: protocol.FragmentStatus, Phase: protocol.PhaseFinishing}
	p.do(consensus.Received{From: "a", Message: finishing})
	if p.trainInPlace(); p.block.Anchoring != (consensus.Anchoring{Capture: true}) {
		t.Errorf("during the partner's final average, a block has %+v", p.block.Anchoring)
	}
	p.do(consensus.Left{Peer: "a"})
	if expect(p, consensus.Alone{Keep: true}); !p.Status().AnchorDue {
		t.Errorf("the status is %+v", p.Status())
	}
	if p.trainInPlace(); p.block.Anchoring != (consensus.Anchoring{Horizon: 1}) {
		t.Errorf("alone, a block has %+v", p.block.Anchoring)
	}
	p.expectPhase(Outlasting)
}

func TestTheSharedModelIsKeptOnlyAfterAnOrderlyDeparture(t *testing.T) {
	for cause, keep := range map[consensus.Departure]bool{
		consensus.Graceful: true, consensus.LinkLost: false, consensus.Moved: false, consensus.Banned: false,
	} {
		p := inPlace(t)
		p.do(consensus.Left{Peer: "a", Cause: cause})
		expect(p, consensus.Alone{Keep: keep})
	}
	p := inPlace(t)
	p.do(consensus.Finish{})
	p.do(consensus.Left{Peer: "a", Cause: consensus.Graceful})
	expect(p, consensus.Alone{}) // the final checkpoint follows
}

func TestAModelStaysLostUntilThePeerTrains(t *testing.T) {
	p := inPlace(t)
	if p.ModelLost() {
		t.Error("the model is lost from the start")
	}
	p.do(consensus.Left{Peer: "a"})
	p.do(consensus.Refetch{})
	for _, a := range only[consensus.Access](p) {
		p.do(consensus.Accessed{Number: a.Number, Outcomes: make([]protocol.Outcome, len(a.Tasks))})
	}
	if p.Fetching() || !p.ModelLost() {
		t.Errorf("without a donor: fetching %t, lost %t", p.Fetching(), p.ModelLost())
	}
	if p.trainInPlace(); p.ModelLost() {
		t.Error("the model is lost after a step")
	}
}
