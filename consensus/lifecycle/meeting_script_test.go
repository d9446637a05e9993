package lifecycle

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// comparing returns a peer of lineage 5 with the model 1, to which neighbour a has just opened a link.
func comparing(t *testing.T) *peer {
	c := testConfig(t, "quorum")
	c.Lineage, c.Connected = 5, nil
	p := start(t, c)
	p.do(consensus.Joined{Peer: "a", Compares: true})
	if sends := only[consensus.Send](p); len(sends) != 1 || sends[0].Message.(consensus.Lineage).ID != 5 {
		t.Fatalf("a new link begins with %v", sends)
	}
	return p
}

func (p *peer) report(from consensus.Peer, r consensus.Lineage) {
	r.Opening = true
	p.do(consensus.Received{From: from, Message: r})
}

func farEstimate(seq uint64) consensus.Received {
	return consensus.Received{From: "a", Message: consensus.Estimate{Seq: seq, Degree: 1, Params: []float32{9}}}
}

func TestAnEstimateThatOvertakesTheReportWaitsForIt(t *testing.T) {
	for _, theirs := range []consensus.Lineage{{ID: 5}, {ID: 6}} {
		p := comparing(t)
		for seq := range uint64(100) {
			p.do(farEstimate(seq + 1))
		}
		if early := len(p.meetings.with["a"].early); early > maxEarly || p.Status().Training > 0 {
			t.Fatalf("before the report, %d estimates wait and %d links are in use", early, p.Status().Training)
		}
		p.report("a", theirs)
		if p.train(); (p.Params()[0] > 2) != (theirs.ID == 5) {
			t.Errorf("with a neighbour of lineage %d, the estimate is %v", theirs.ID, p.Params())
		}
	}
}

func TestAnUnusedLinkCarriesNothing(t *testing.T) {
	p := comparing(t)
	p.report("a", consensus.Lineage{ID: 6})
	if met := only[consensus.Met](p); len(met) != 1 || met[0].Verdict != protocol.Give {
		t.Fatalf("effects %v", p.log)
	}
	p.do(farEstimate(1))
	expect(p, consensus.Ignored{From: "a", Reason: protocol.ReasonOtherModel})
	if p.train(); len(only[consensus.Send](p)) > 0 || p.Finished("a") {
		t.Errorf("effects %v, and the neighbour counts as finished: %t", p.log, p.Finished("a"))
	}
}

func TestANeighbourOfAnEarlierReleaseNeedsNoReport(t *testing.T) {
	p := comparing(t)
	p.do(consensus.Joined{Peer: "c"})
	p.receive("c", consensus.Estimate{Degree: 1, Params: []float32{9}})
	p.train()
	for _, s := range only[consensus.Send](p) {
		if _, isReport := s.Message.(consensus.Lineage); isReport || s.To != "c" {
			t.Errorf("it sent %v", s)
		}
	}
	if p.Params()[0] <= 2 || !p.State().Lineage.Untracked {
		t.Errorf("the estimate is %v, of %+v", p.Params(), p.State().Lineage)
	}
}

func TestAReportOutOfRangeDecidesNothing(t *testing.T) {
	p := comparing(t)
	p.report("a", consensus.Lineage{ID: 5, Length: 1 << 63})
	if expect(p, consensus.Ignored{From: "a", Reason: consensus.ReasonMalformed}); p.Phase() != Training {
		t.Errorf("the peer is %s", p.Phase())
	}
}

func TestAPeerThatTakesAModelOffersNoneAndNumbersItsBlocksOn(t *testing.T) {
	p := comparing(t)
	p.train()
	cancelled, ahead := p.block.Block, consensus.Lineage{ID: 5, Length: 3000, Established: true}
	p.report("a", ahead)
	expect(p, consensus.CancelTrain{Block: cancelled})
	p.wait()
	if expect(p, consensus.FetchState{Lineage: 5, Length: 3000}); p.Snapshots() != nil || p.Phase() != Joining {
		t.Errorf("it is %s, and offers %v", p.Phase(), p.Snapshots())
	}
	if state, model := p.Checkpoint(); state.Steps != 1 || state.Lineage.Length != 1 || model[0] == 9 {
		t.Errorf("a checkpoint during the fetch has %v at step %d", model, state.Steps)
	}
	p.do(consensus.StateFetched{Snapshot: consensus.Snapshot{Round: 7, Steps: 3000, Params: []float32{9}, Lineage: ahead}})
	expect(p, consensus.Connect{})
	for p.block.Block == cancelled {
		p.wait()
	}
	if p.block.Block < cancelled || p.block.Params[0] != 9 || p.Lineage().Length != 3000 {
		t.Errorf("after block %d it continues with %v and %v", cancelled, p.block, p.Lineage())
	}
}

func TestAFinishingPeerKeepsItsModel(t *testing.T) {
	p := comparing(t)
	p.train()
	p.do(consensus.Finish{})
	p.report("a", consensus.Lineage{ID: 5, Length: 3000})
	offers := p.Snapshots()
	if p.expectPhase(Ended); len(offers) != 1 || !offers[0].Lineage.Final || offers[0].Params[0] != p.Params()[0] {
		t.Errorf("it offers %v", offers)
	}
}

func TestAPeerOffersItsModelBeforeItHasPublished(t *testing.T) {
	c := testConfig(t, "quorum")
	c.Lineage, c.Connected = 5, nil
	if offers := start(t, c).Snapshots(); len(offers) > 0 {
		t.Errorf("it offers %v to peers that have the same first weights", offers)
	}
	resumed, err := Restore(c, consensus.State{Round: 9, Steps: 9, Vectors: map[string][]float32{"estimate": {3}}})
	if err != nil {
		t.Fatal(err)
	}
	c.OwnInitial = true
	for want, m := range map[float32]*Machine{3: resumed, c.Params[0]: start(t, c).Machine} {
		if offers := m.Snapshots(); len(offers) != 1 || offers[0].Params[0] != want || offers[0].Round == 0 {
			t.Errorf("it offers %v, want %v", offers, want)
		}
	}
}

func TestAPeerClosesItsLinksOnlyOnceItsReportHasArrived(t *testing.T) {
	giver := comparing(t)
	giver.report("a", consensus.Lineage{ID: 6})
	sends := only[consensus.Send](giver)
	if len(sends) != 1 {
		t.Fatalf("the peer that keeps its model sent %v", sends)
	}
	p := comparing(t)
	p.report("a", consensus.Lineage{ID: 4})
	if p.do(consensus.Received{From: "c", Message: sends[0].Message}); p.Wake() != p.now.Add(health.RepeatInterval) {
		t.Errorf("without a confirmation it fetches after %v", p.Wake().Sub(p.now))
	}
	p.do(consensus.Received{From: "a", Message: sends[0].Message})
	if p.do(consensus.Wake{}); len(only[consensus.FetchState](p)) != 1 {
		t.Errorf("after the confirmation: %v", p.log)
	}
}
