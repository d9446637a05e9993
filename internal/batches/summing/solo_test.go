package summing

import (
	"fmt"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/stepcost"
)

const wholeTime = testParts * partTime

func (n *network) trainAlone(p *testPeer) {
	n.after(wholeTime+p.call, func() {
		for i := range testParts {
			p.counts[int(p.head.Step)*testParts+i] = 1
		}
		p.head.Step++
		p.head.Depth++
		p.stepped = append(p.stepped, n.now)
		n.begin(p, 0)
	})
}

// unpaid returns two peers whose exchange takes a number of whole steps.
func unpaid(t *testing.T, steps float64, noGain bool) *network {
	t.Helper()
	n := newNetwork(t, 1, 2, true)
	n.early = func(int) int { return 0 }
	n.setLinks(2*minChunk, 4*2*minChunk/(steps*float64(wholeTime)/float64(protocol.Second)))
	for _, p := range n.peers {
		p.config.Forced = false
		p.offer.NoGain = noGain
		p.self.MinBits = gradient.Exact
	}
	return n
}

func TestWhenNothingPaysTheFastestPeerTrainsAtItsOwnSpeed(t *testing.T) {
	n := unpaid(t, 1, true)
	fast, slow := n.peers[1], n.peers[0]
	slow.call = wholeTime
	var report Report
	n.after(15*protocol.Second, func() { report = fast.Report() })
	n.run()
	n.requireMissed(0)
	if shared := fast.actions[Apply]; shared > judgedSteps || slow.actions[Apply] != shared || report.Solo == "" {
		t.Fatalf("the peers have had %v and %v, and report %+v", fast.actions, slow.actions, report)
	}
	if took := fast.stepped[testSteps-1].Sub(fast.stepped[judgedSteps-1]); took != (testSteps-judgedSteps)*wholeTime {
		t.Errorf("its last steps take %v", took)
	}
}

func TestTheReasonForASoloHasTheMeanOfStepsThatDiffer(t *testing.T) {
	n := dividingCalls(t, 2)
	p := n.peers[0]
	n.when(func() bool { return p.self.Head.Step == 3 }, func() { n.agenda = nil })
	n.run()
	p.self.Offer.NoGain = true
	for range judgedSteps {
		p.verdict.balance.add(2*wholeTime, wholeTime)
		p.verdict.count(true, false)
	}
	p.judgeSpeed(&p.self.Last.Plan) // this step has taken no time
	var shared, lone float64
	_, err := fmt.Sscanf(p.self.WantsSolo, "a shared step took %f ms, and one machine needs %f ms", &shared, &lone)
	if err != nil || shared <= lone {
		t.Errorf("the reason is %q (%v)", p.self.WantsSolo, err)
	}
}

func TestOnlyOnePeerOfAMachineTrainsDuringASolo(t *testing.T) {
	for name, c := range map[string]struct {
		processor uint64            // of the speaker; the other peer has 1
		call      protocol.Duration // that the speaker needs in addition
		dies      bool              // the speaker, during the solo
		rests     bool              // the other
	}{
		"one machine":           {processor: 1, rests: true},
		"two machines":          {processor: 2},
		"a much slower speaker": {processor: 1, call: 2 * wholeTime},
		"a speaker that dies":   {processor: 1, dies: true},
	} {
		n := unpaid(t, 1, true)
		speaker, other := n.peers[0], n.peers[1]
		n.withRows()
		speaker.offer.Processor, other.offer.Processor = c.processor, 1
		speaker.call = c.call
		view := n.viewOf(speaker)
		view.Speaks = true
		n.step(speaker, view)
		if c.dies {
			n.when(func() bool { return speaker.actions[Alone] > 0 }, func() { n.kill(speaker) })
		}
		n.run()
		n.requireMissed(0)
		shared := other.actions[Apply]
		paused := other.stepped[shared].Sub(other.stepped[shared-1]) > 2*wholeTime
		if other.actions[Alone] == 0 || paused != c.rests {
			t.Errorf("%s: the other peer has had %v, at %v", name, other.actions, other.stepped)
		}
	}
}

func TestFarSlowerStepsEndATryEarlyOnlyAtItsBeginning(t *testing.T) {
	n := unpaid(t, 2, true)
	n.run()
	if p := n.peers[0]; p.actions[Apply] > judgedSteps/2 || p.actions[Alone] == 0 {
		t.Errorf("on a slow link, a peer has had %v", p.actions)
	}
	var v verdict
	for step := range judgedSteps + judgedSteps/2 {
		isDisturbed := step >= judgedSteps
		if v.count(isDisturbed, isDisturbed); v.beginsFarOff() || v.isMostlySlow() {
			t.Fatalf("step %d ends a try that has paid", step)
		}
	}
}

func TestThereIsNoSoloBesideAReleasedAgent(t *testing.T) {
	n := unpaid(t, 1, true)
	n.peers[1].self.Version = 0
	n.run()
	if p := n.peers[0]; p.actions[Alone] > 0 || p.actions[Apply] == 0 {
		t.Errorf("got %v", p.actions)
	}
}

func TestAScriptThatAllowsTheGainTriesThatFirst(t *testing.T) {
	n := unpaid(t, 1, false)
	n.run()
	if p := n.peers[0]; p.actions[Whole] != 1 || p.actions[Alone] > 0 {
		t.Errorf("got %v", p.actions)
	}
}

func TestAGainThatWasSlowerThanOneMachineGivesWayToASolo(t *testing.T) {
	for skipped, wantsSolo := range map[uint64]bool{5: true, 40: false} { // one machine takes 30 steps in that time
		m := New(Config{Self: "a"})
		m.verdict.gain = gainTrial{step: 10, whole: wholeTime}
		m.now = m.now.Add(30 * wholeTime)
		m.judgeGain(Begin{Step: 10 + skipped, Origin: 1})
		if m.giveUp("why"); (m.self.WantsSolo != "") != wantsSolo {
			t.Errorf("after %d steps: %+v", skipped, m.verdict)
		}
	}
}

func TestASharedStepThatSavesAnythingIsKeptWithoutAGain(t *testing.T) {
	n := unpaid(t, 0.25, true)
	n.run()
	n.requireMissed(0)
	if p := n.peers[0]; p.actions[Apply] != testSteps {
		t.Errorf("got %v", p.actions)
	}
}

func TestPeersShareAgainFromTheFastestOnesStateWhenASoloEnds(t *testing.T) {
	n := unpaid(t, 1, true)
	fast, slow := n.peers[0], n.peers[1]
	slow.call = wholeTime
	n.after(17*protocol.Second, func() {
		n.setLinks(2*minChunk, 1e9)
		fast.trainer.solo.until = fast.head.Step + 1
	})
	n.run()
	n.requireMissed(0)
	hasCopied := fast.actions[Load] == 0 && slow.actions[Load] == 1
	if fast.actions[Alone] == 0 || !hasCopied || slow.Report().Division.Peers != 2 {
		t.Errorf("the peers have had %v and %v, and end with %+v", fast.actions, slow.actions, slow.Report())
	}
}

func TestAStandbyThatNeverCatchesUpLeadsToAnotherSolo(t *testing.T) {
	n := unpaid(t, 1, true)
	fast, slow := n.peers[0], n.peers[1]
	slow.call = 1000 * wholeTime // its log stays full during its first step alone, as that of a loop which cannot skip
	n.when(func() bool { return fast.actions[Alone] > 0 }, func() {
		fast.trainer.solo.until = fast.head.Step + 1
		fast.copying = wholeTime
	})
	n.run()
	if fast.verdict.solos != 2 || fast.head.Step != testSteps {
		t.Errorf("the fast peer has had %d solos and %v", fast.verdict.solos, fast.actions)
	}
}

func TestALoneStepHasNothingThatSharingAdds(t *testing.T) {
	var timing timing
	offer, now := Offer{MicroBatches: 1}, protocol.Time(0)
	for range 3 {
		timing.instructed = now
		now = now.Add(5 * partTime) // of which one is coding
		timing.endTask(now, timedTask{Load: stepcost.Load{Calls: 1, Parts: 1}, work: 4 * partTime}, true, offer)
		timing.instructed = now
		now = now.Add(4 * partTime) // the optimizer, the agent's turn, and two of decoding
		timing.beginStep(now, Begin{Copies: 3 * partTime, Own: partTime})
	}
	s := Status{Offer: offer, Speed: timing.speed(offer)}
	if s.wholeStep() != 5*partTime || s.Coding != 3*partTime || s.Cost.Fixed != 2*partTime {
		t.Errorf("got %+v", s.Speed)
	}
}

func TestASoloWaitsForTheBatchesThatWereDividedAhead(t *testing.T) {
	shared := func(change func(*Offer)) int {
		n := unpaid(t, 1, true)
		change(&n.peers[1].offer)
		n.run()
		n.requireMissed(0)
		return n.peers[0].actions[Apply]
	}
	usual := shared(func(*Offer) {})
	if ahead := shared(func(o *Offer) { o.Ahead = 2 }); ahead != usual+2 {
		t.Errorf("the peers share %d steps, and %d if one reads two batches ahead", usual, ahead)
	}
	if keeps := shared(func(o *Offer) { o.Keeps = true }); keeps != testSteps {
		t.Errorf("the peers share %d steps although one keeps its batches", keeps)
	}
}
