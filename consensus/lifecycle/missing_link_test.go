package lifecycle

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/protocol"
)

// lackingALink returns the configuration of a peer that waits for three peers, and has no link to c.
func lackingALink(t *testing.T, recipe string) Config {
	c := testConfig(t, recipe)
	c.Clock = true
	c.MinPeers = 3
	c.Connected = []consensus.Peer{"a"}
	return c
}

func (p *peer) hearTraining(from consensus.Peer, position float64) {
	p.do(consensus.Received{From: from, Message: protocol.Progress{Stage: protocol.StageTraining, Position: position}})
}

func TestAWaitingPeerBeginsWithItsFirstNeighbour(t *testing.T) {
	for _, recipe := range []string{"auto", "trickle"} {
		p := start(t, lackingALink(t, recipe))
		if p.block.Steps > 0 {
			t.Fatalf("%s: the peer has not waited", recipe)
		}
		p.hearTraining("a", 0)
		if p.block.Steps == 0 {
			t.Errorf("%s: the run has begun without the peer: %v", recipe, p.log)
		}
	}
}

func TestAPeerDoesNotWaitAgainOnceTheRunHasBegun(t *testing.T) {
	trial := consensus.State{Steps: 5, Vectors: map[string][]float32{"estimate": {0}}}
	m, err := Restore(lackingALink(t, "auto"), trial)
	if err != nil {
		t.Fatal(err)
	}
	p := &peer{Machine: m, t: t}
	p.do(consensus.Wake{})
	p.hearTraining("a", 100)
	if p.block.Steps > 0 {
		t.Fatal("a peer with a trained model has not waited for the position of c")
	}
	p.do(consensus.Left{Peer: "a"})
	for deadline := p.now.Add(job.ContactTimeout); p.now < deadline; {
		p.wait()
	}
	if p.block.Steps == 0 {
		t.Errorf("the peer still waits: %v", p.start.told)
	}
}

// Peer c is two hops away, although the graph has an edge to it. Peer a may yet take the model of c.
func TestAgreementReachesAMemberWithoutALink(t *testing.T) {
	c := lackingALink(t, "auto")
	c.Limits.Steps = 1
	p := start(t, c)
	p.hearTraining("a", 0)
	p.train()
	parts := []uint64{fragment.Hash(p.Params())}
	final := &protocol.Final{
		Total: 1, Source: "a", Contributors: []consensus.Peer{"a"}, Parts: parts, Hash: protocol.HashOf(parts),
	}
	hear := func(standing protocol.Standing) {
		peers := []protocol.PeerState{{Peer: "a", Standing: protocol.Confirmed}, {Peer: "c", Standing: standing}}
		p.do(consensus.Received{From: "a", Message: protocol.Agreement{Final: final, Peers: peers}})
	}
	p.hearReport("a", protocol.Progress{Stage: protocol.StageAgreeing, Position: 1, Total: 1})
	hear(protocol.Awaited)
	p.do(consensus.Finish{})
	p.expectPhase(Finishing)

	hear(protocol.Confirmed)
	expect(p, consensus.Agreed{Source: "a", Complete: true, Hash: final.Hash})
}

func TestAPeerThatHasBegunWithOthersDoesNotWaitAfterARestart(t *testing.T) {
	p := start(t, lackingALink(t, "auto"))
	p.hearTraining("a", 0)
	m, err := Restore(lackingALink(t, "auto"), p.State())
	if err != nil {
		t.Fatal(err)
	}
	if m.Status().Holding {
		t.Error("it waits for peers that may have finished")
	}
}

func TestAPeerThatHasOnlyWaitedWaitsAgainAfterARestart(t *testing.T) {
	p := start(t, lackingALink(t, "auto"))
	m, err := Restore(lackingALink(t, "auto"), p.State())
	if err != nil {
		t.Fatal(err)
	}
	if !m.Status().Holding {
		t.Error("it begins alone")
	}
}
