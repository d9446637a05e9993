package lifecycle

import (
	"encoding/binary"
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// laggard returns a peer that trains in place and has taken one shared step of 100, when neighbour a offers a record.
func laggard(t *testing.T) (*peer, *protocol.Final) {
	c := testConfig(t, "trickle")
	c.Clock, c.Params, c.InPlace, c.Connected = true, nil, 1, []consensus.Peer{"a"}
	p := start(t, c)
	p.hearReport("a", protocol.Progress{Stage: protocol.StageTraining, Total: 100, Follows: true})
	for p.block.Steps == 0 {
		p.wait()
	}
	course := consensus.Course{Follows: true, Total: 100}
	p.now = p.now.Add(consensus.Second)
	p.do(consensus.Trained{Block: p.block.Block, Steps: 1, Step: 1, Course: course})
	for _, a := range only[consensus.Access](p) {
		p.do(consensus.Accessed{Number: a.Number, Outcomes: make([]protocol.Outcome, len(a.Tasks))})
	}
	p.now = p.now.Add(100 * consensus.Second)
	p.hearReport("a", protocol.Progress{
		Stage: protocol.StageAgreeing, Position: 100, Total: 100, Follows: true, Steps: 100, StepTime: consensus.Second,
		Throughput: 1,
	})
	record := recordOf(2e5, "a", "a", "b")
	record.Total = 100
	p.hearRecord("a", record)
	p.expectFragments(protocol.FragmentFetch, "a")
	return p, record
}

func TestALaggingPeerTrainsOnUntilItHasTheFinalModel(t *testing.T) {
	p, record := laggard(t)
	p.wait()
	p.wait()
	if p.halted {
		t.Fatal("the peer has stopped without the model")
	}
	p.hearPart("a", record, 2e5)
	expect(p, consensus.Halt{Limit: consensus.StepLimit})
	p.do(consensus.Left{Peer: "a"})
	p.do(consensus.Finish{})
	accesses := only[consensus.Access](p)
	if len(accesses) != 1 || binary.LittleEndian.Uint32(accesses[0].Tasks[0].Data) != math.Float32bits(2e5) {
		t.Fatalf("the effects are %v, want that the trainer gets the model", p.log)
	}
	p.do(consensus.Accessed{Number: accesses[0].Number, Outcomes: make([]protocol.Outcome, 1)})
	if p.waitForEnd(func() {}); p.Final().Hash != record.Hash || p.Final().Shortfall > 0 {
		t.Errorf("the peer ends with %+v", p.Final())
	}
}

func TestALaggingPeerTrainsOnAfterAWrongPart(t *testing.T) {
	p, record := laggard(t)
	p.hearPart("a", record, 3)
	p.wait()
	if p.expectFragments(protocol.FragmentFetch); p.halted {
		t.Error("the peer has stopped without the model")
	}
}
