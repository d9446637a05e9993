package lifecycle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestCensusesMergeInAnyOrder(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var news []protocol.PeerState
		var first, second census
		for i := range 30 {
			news = append(news, protocol.PeerState{
				Peer: consensus.Peer(fmt.Sprint(random.IntN(8))), Standing: protocol.Standing(1 + random.IntN(5)),
			})
			first.raise(news[i].Peer, news[i].Standing)
		}
		for _, i := range slices.Repeat(random.Perm(len(news)), 2) {
			second.raise(news[i].Peer, news[i].Standing)
		}
		if !slices.Equal(first.list(), second.list()) {
			t.Errorf("seed %d: %v and %v", seed, first.list(), second.list())
		}
	}
}

func TestInventedPeersTakeBoundedMemory(t *testing.T) {
	c, all := census{}, partners{"a": {linked: true}}
	c.raise("a", protocol.Awaited)
	for i := range 2 * protocol.MaxListed {
		c.raise(consensus.Peer(fmt.Sprint(i)), protocol.Absent)
		all.add(consensus.Peer(fmt.Sprint(i)), 0)
	}
	c.raise("a", protocol.Confirmed)
	if max(len(c.standings), len(all)) > protocol.MaxListed || all["a"] == nil || c.standings["a"] != protocol.Confirmed {
		t.Errorf("%d standings and %d partners; a is %v", len(c.standings), len(all), c.standings["a"])
	}
}

func TestWhichNeighboursMustConfirm(t *testing.T) {
	report := func(stage protocol.Stage, total uint64) consensus.Event {
		return consensus.Received{From: "c", Message: protocol.Progress{Stage: stage, Total: total, StepTime: 1}}
	}
	leaves := consensus.Left{Peer: "c", Cause: consensus.Graceful}
	for name, c := range map[string]struct {
		events []consensus.Event
		want   bool
	}{
		"it is still loading":     {nil, true},
		"it trains":               {[]consensus.Event{report(protocol.StageTraining, 100)}, true},
		"its link has failed":     {[]consensus.Event{consensus.Left{Peer: "c"}}, true},
		"it has ended before":     {[]consensus.Event{report(protocol.StageAgreeing, 100), leaves}, true},
		"it has returned":         {[]consensus.Event{leaves, consensus.Joined{Peer: "c"}}, true},
		"its user has stopped it": {[]consensus.Event{leaves}, false},
		"it was banned":           {[]consensus.Event{consensus.Left{Peer: "c", Cause: consensus.Banned}}, false},
		"it has another total":    {[]consensus.Event{report(protocol.StageTraining, 200)}, false},
		"it has its own schedule": {[]consensus.Event{report(protocol.StageTraining, 0)}, false},
		"it has no clock":         {[]consensus.Event{consensus.Joined{Peer: "c", NoClock: true}}, false},
	} {
		p := trainingPeer(t)
		p.follow(consensus.Second, 100)
		for _, ev := range c.events {
			p.do(ev)
		}
		for !p.halted {
			p.follow(consensus.Second, 100)
		}
		p.do(consensus.Finish{})
		p.waitForEnd(func() {})
		if got := slices.Contains(p.Unconfirmed(), "c"); got != c.want {
			t.Errorf("%s: the peer ends without %v", name, p.Unconfirmed())
		}
	}
}

func TestPatienceGrowsWithTheRunAndItsSteps(t *testing.T) {
	for _, c := range []struct{ run, step, want consensus.Duration }{
		{10 * consensus.Second, consensus.Second, health.MaxLatency},
		{1000 * consensus.Second, 20 * consensus.Second, 140 * consensus.Second},
		{0, health.MaxStepTime, health.StallTimeout},
	} {
		p := trainingPeer(t)
		p.now = p.now.Add(c.run)
		p.hearReport("a", protocol.Progress{Stage: protocol.StageTraining, StepTime: c.step})
		if got := p.newWatchdog().patience; got != c.want {
			t.Errorf("%+v: %d ns", c, got)
		}
	}
}

func TestAFailedFinalEstimateIsSentAgain(t *testing.T) {
	p := trainingPeer(t)
	p.receive("a", consensus.Estimate{Params: []float32{0}})
	p.follow(consensus.Second, 1)
	p.hearReport("a", protocol.Progress{Stage: protocol.StageAveraging, Position: 1, Total: 1})
	sent := func() (seq uint64) {
		for _, s := range only[consensus.Send](p) {
			if e, _ := s.Message.(consensus.Estimate); e.Final() && s.To == "a" {
				seq = e.Seq
			}
		}
		return seq
	}
	p.do(consensus.Finish{})
	first := sent()
	p.do(consensus.SendFailed{To: "a", Seq: first})
	if first == 0 || sent() != 0 {
		t.Fatalf("estimate %d has failed, and %d follows at once", first, sent())
	}
	p.wait()
	if sent() <= first {
		t.Errorf("after a wait the effects are %v", p.log)
	}
}
