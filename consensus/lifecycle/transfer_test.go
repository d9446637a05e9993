package lifecycle

import (
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// These tests play the neighbours a and c of a peer whose model is the single value 1, at the end of a run of one step.

func recordOf(value float32, source consensus.Peer, contributors ...consensus.Peer) *protocol.Final {
	parts := []uint64{fragment.Hash([]float32{value})}
	return &protocol.Final{
		Total: 1, Source: source, Contributors: contributors, Parts: parts, Hash: protocol.HashOf(parts),
	}
}

// holder returns a peer that has committed its own model.
func holder(t *testing.T) *peer {
	t.Helper()
	c := clockedConfig(t, "a", "c")
	c.Limits.Steps = 1
	c.Params = []float32{1}
	p := start(t, c)
	for _, name := range c.Connected {
		p.hearReport(name, protocol.Progress{Stage: protocol.StageAgreeing, Position: 1, Total: 1})
	}
	p.do(consensus.Finish{})
	p.expectState(holding)
	return p
}

func (p *peer) expectState(want agreementState) {
	p.t.Helper()
	p.expectPhase(Finishing)
	if got := p.ending.agreement.state; got != want {
		p.t.Fatalf("the agreement is in state %d, want %d; effects %v", got, want, p.log)
	}
}

func (p *peer) hearRecord(from consensus.Peer, record *protocol.Final, others ...protocol.PeerState) {
	peers := append(others, protocol.PeerState{Peer: from, Standing: protocol.Confirmed})
	p.do(consensus.Received{From: from, Message: protocol.Agreement{Final: record, Peers: peers}})
}

func (p *peer) hearPart(from consensus.Peer, record *protocol.Final, value float32) {
	data := binary.LittleEndian.AppendUint32(nil, math.Float32bits(value))
	part := consensus.Fragment{Kind: protocol.FragmentPart, ID: record.Hash, Data: data}
	p.do(consensus.Received{From: from, Message: part})
}

func (p *peer) hearFetch(from consensus.Peer, id uint64, phase protocol.Phase) {
	p.do(consensus.Received{From: from, Message: consensus.Fragment{Kind: protocol.FragmentFetch, ID: id, Phase: phase}})
}

// expectFragments checks to whom the last event has sent messages of a kind, and returns the last of them.
func (p *peer) expectFragments(kind protocol.FragmentKind, want ...consensus.Peer) (last consensus.Fragment) {
	p.t.Helper()
	var got []consensus.Peer
	for _, s := range only[consensus.Send](p) {
		if f, _ := s.Message.(consensus.Fragment); f.Kind == kind {
			got, last = append(got, s.To), f
		}
	}
	if !slices.Equal(got, want) {
		p.t.Fatalf("messages of kind %d went to %v, want %v; effects %v", kind, got, want, p.log)
	}
	return last
}

func (p *peer) expectModel(want float32) {
	p.t.Helper()
	if got := p.Params()[0]; got != want {
		p.t.Errorf("the model is %v, want %v", got, want)
	}
}

// waitForEnd returns the time until the peer ends. each runs before every Wake.
func (p *peer) waitForEnd(each func()) consensus.Duration {
	began := p.now
	for p.Phase() != Ended && p.now.Sub(began) < 2*health.StallTimeout {
		each()
		p.wait()
	}
	return p.now.Sub(began)
}

func TestAPeerFetchesTheModelOfAPrecedingRecord(t *testing.T) {
	p, better := holder(t), recordOf(2, "c", "a", "c")
	p.hearRecord("c", better)
	p.expectFragments(protocol.FragmentFetch, "c")
	if awaited := p.Awaited(); !slices.Equal(awaited, []consensus.Peer{"c"}) || p.ending.told.Final != nil {
		t.Errorf("it waits for %v, and still offers %v", awaited, p.ending.told.Final)
	}
	p.hearPart("c", better, 2)
	p.expectState(holding)
	p.hearRecord("a", better)
	expect(p, consensus.Agreed{Source: "c", Complete: true, Hash: better.Hash})
	p.expectModel(2)
}

func TestAPeerKeepsItsModelBesideOtherRecords(t *testing.T) {
	for name, change := range map[string]func(*protocol.Final){
		"less trained":   func(f *protocol.Final) { f.Shortfall = 1 },
		"another total":  func(f *protocol.Final) { f.Total = 2 },
		"no contributor": func(f *protocol.Final) { f.Contributors = nil },
		"a wrong hash":   func(f *protocol.Final) { f.Hash++ },
		"another layout": func(f *protocol.Final) { f.Parts, f.Hash = nil, protocol.HashOf(nil) },
		"the same bits":  func(f *protocol.Final) { *f = *recordOf(1, "a", "a", "c") },
	} {
		t.Run(name, func(t *testing.T) {
			p, record := holder(t), recordOf(2, "a", "a", "c")
			change(record)
			p.hearRecord("a", record)
			p.expectFragments(protocol.FragmentFetch)
			p.expectState(holding)
		})
	}
}

func TestARequestIsRepeatedUntilItIsAnswered(t *testing.T) {
	p := holder(t)
	p.hearRecord("a", recordOf(2, "a", "a"))
	p.wait()
	for range 3 {
		if took := p.wait(); took != health.RepeatInterval {
			t.Errorf("the request is repeated after %d ns", took)
		}
		p.expectFragments(protocol.FragmentFetch, "a")
	}
}

func TestADownloadContinuesWithAnotherDonor(t *testing.T) {
	better := recordOf(2, "a", "a")
	for name, fail := range map[string]func(*peer){
		"it leaves":          func(p *peer) { p.do(consensus.Left{Peer: "a"}) },
		"it withdraws":       func(p *peer) { p.do(consensus.Received{From: "a", Message: protocol.Agreement{}}) },
		"it has other bits":  func(p *peer) { p.hearPart("a", better, 3) },
		"its values are NaN": func(p *peer) { p.hearPart("a", better, float32(math.NaN())) },
	} {
		t.Run(name, func(t *testing.T) {
			p := holder(t)
			p.hearRecord("a", better)
			p.hearRecord("c", better)
			p.expectFragments(protocol.FragmentFetch)
			fail(p)
			p.expectFragments(protocol.FragmentFetch, "c")
			p.hearPart("c", better, 2)
			p.expectModel(2)
		})
	}
}

func TestAPeerWhoseDonorNeverAnswersKeepsItsModel(t *testing.T) {
	p := holder(t)
	p.hearRecord("c", recordOf(1, "b", "b"))
	p.hearRecord("a", recordOf(2, "a", "a"))
	took := p.waitForEnd(func() {})
	p.expectModel(1)
	if took != health.MaxLatency || !slices.Equal(p.Unconfirmed(), []consensus.Peer{"a"}) {
		t.Errorf("it ends after %d ns without %v", took, p.Unconfirmed())
	}
}

func TestAPartThatWasNotRequestedIsIgnored(t *testing.T) {
	p, better := holder(t), recordOf(2, "a", "a")
	p.hearPart("a", better, 2)
	p.expectModel(1)
	p.hearRecord("a", better)
	p.hearPart("c", better, 2)
	p.hearPart("a", recordOf(3, "a"), 2)
	p.expectState(fetching)
}

func TestAnInterruptedDownloadLeavesNoRecord(t *testing.T) {
	p := holder(t)
	p.hearRecord("a", recordOf(2, "a", "a"))
	p.do(consensus.Leaving{})
	expect(p, consensus.Agreed{})
	p.expectModel(1)
	if s := p.State().Ending; s.Final != nil || len(s.Partners) != 2 {
		t.Errorf("the checkpoint has %+v", s)
	}
}

func TestAPartIsSentAgainOnlyAfterItHasFailed(t *testing.T) {
	p, hash := holder(t), recordOf(1, "b").Hash
	p.hearFetch("a", hash+1, protocol.PhaseFinishing)
	p.expectFragments(protocol.FragmentPart)
	p.hearFetch("a", hash, protocol.PhaseFinishing)
	first := p.expectFragments(protocol.FragmentPart, "a")
	p.hearFetch("a", hash, protocol.PhaseFinishing)
	p.expectFragments(protocol.FragmentPart)
	p.do(consensus.SendFailed{To: "a", Seq: first.Seq})
	p.expectFragments(protocol.FragmentPart)
	p.hearFetch("a", hash, protocol.PhaseFinishing)
	if second := p.expectFragments(protocol.FragmentPart, "a"); second.Seq <= first.Seq {
		t.Errorf("part %d follows %d, which the link would refuse as a replay", second.Seq, first.Seq)
	}
}

func TestAJoiningPeerIsServedOnlyACommittedModel(t *testing.T) {
	p := holder(t)
	p.hearFetch("c", 0, protocol.PhaseJoining)
	if part := p.expectFragments(protocol.FragmentPart, "c"); part.Position != 1 {
		t.Errorf("it is sent %v", part)
	}
	p.hearRecord("a", recordOf(2, "a", "a"))
	p.hearFetch("c", 0, protocol.PhaseJoining)
	p.expectFragments(protocol.FragmentCancel, "c")
}

func TestEveryWaitOfTheAgreementEnds(t *testing.T) {
	own := recordOf(1, "b", "b")
	for name, c := range map[string]struct {
		each func(*peer)
		want consensus.Duration
	}{
		"a silent neighbour": {func(*peer) {}, health.MaxLatency},
		"a lost neighbour":   {func(p *peer) { p.do(consensus.Left{Peer: "c"}) }, health.AbsenceTimeout},
		"a distant peer": {
			func(p *peer) { p.hearRecord("c", own, protocol.PeerState{Peer: "d", Standing: protocol.Awaited}) },
			health.MaxLatency,
		},
		"false activity": {
			func(p *peer) {
				p.do(consensus.Received{From: "c", Message: protocol.Agreement{Activity: math.MaxUint64}})
			},
			health.StallTimeout,
		},
		"endless requests": {
			func(p *peer) {
				p.hearFetch("c", own.Hash, protocol.PhaseFinishing)
				p.acknowledge()
			},
			health.StallTimeout,
		},
	} {
		p := holder(t)
		p.hearRecord("a", own)
		took := p.waitForEnd(func() { c.each(p) })
		if took < c.want || took > c.want+health.MaxLatency/2 || len(p.Unconfirmed()) != 1 {
			t.Errorf("%s: the peer ends after %d ns without %v", name, took, p.Unconfirmed())
		}
	}
}

// The driver may close the links before the last message has left.
func TestAPeerStaysUntilItsNeighboursHaveItsCensus(t *testing.T) {
	p, own := holder(t), recordOf(1, "b", "b")
	p.hearRecord("a", own)
	p.hearRecord("c", own, protocol.PeerState{Peer: "b", Standing: protocol.Awaited})
	p.expectPhase(Finishing)
	p.hearRecord("c", own, protocol.PeerState{Peer: "b", Standing: protocol.Confirmed})
	expect(p, consensus.Agreed{Source: "b", Complete: true, Hash: own.Hash})
}

func TestAReturningNeighbourIsToldTheRecord(t *testing.T) {
	p := holder(t)
	p.do(consensus.Left{Peer: "c"})
	p.wait()
	p.do(consensus.Joined{Peer: "c"})
	told := slices.ContainsFunc(only[consensus.Send](p), func(s consensus.Send) bool {
		a, _ := s.Message.(protocol.Agreement)
		return s.To == "c" && a.Final != nil
	})
	if !told || p.NeedsLinks() {
		t.Errorf("the effects are %v; the driver must keep the graph: %t", p.log, p.NeedsLinks())
	}
}

func TestAPeerThatLagsTrainsUntilThereIsAModelToFetch(t *testing.T) {
	p := trainingPeer(t)
	p.follow(consensus.Second, 1000)
	for _, name := range []consensus.Peer{"a", "c"} {
		p.hearReport(name, protocol.Progress{Stage: protocol.StageAveraging, Position: 1000, Total: 1000})
	}
	if p.halted {
		t.Fatal("it has stopped with an untrained model")
	}
	record := recordOf(2, "c", "c")
	record.Total = 1000
	p.hearRecord("c", record)
	expect(p, consensus.Halt{Limit: consensus.StepLimit})
	p.do(consensus.Finish{})
	p.hearPart("c", record, 2)
	p.expectModel(2)
	if p.ModelPosition() != 1000 {
		t.Errorf("the model is at %v", p.ModelPosition())
	}
}

func TestALessTrainedNeighbourStopsNobody(t *testing.T) {
	p := trainingPeer(t)
	for p.ModelPosition() < 80 {
		p.follow(consensus.Second, 1000)
	}
	p.now = p.now.Add(1000 * consensus.Second)
	p.hearReport("a", protocol.Progress{Stage: protocol.StageAveraging, Position: 5, Total: 1000})
	if p.halted || !p.job.BelievesEnd() {
		t.Errorf("halted: %t, although only the position speaks against it: %t", p.halted, p.job.BelievesEnd())
	}
}
