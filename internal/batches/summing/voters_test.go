package summing

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestAWrongPeerThatBeginsLongBeforeTheOthersNeverCounts(t *testing.T) {
	for _, method := range []Auditing{RepeatsPiece, TrainsWhole} {
		for peers := 2; peers <= 5; peers++ {
			n := auditedNetwork(t, uint64(peers), peers, method)
			n.peers[1].model = 1
			for _, p := range slices.Concat(n.peers[:1], n.peers[2:]) {
				p.loading = 5 * patience
			}
			n.run()
			n.requireNeverCounted("p1", fmt.Sprintf("%s with %d peers", method, peers))
		}
	}
}

// beginWithMoments gives each trainer another first state, as after a step that it has taken before it joined.
func (n *network) beginWithMoments() {
	for _, p := range n.peers {
		p.moments = true
		p.origin = n.random.Uint64() | 1
	}
}

func TestAWrongPeerWhoseFirstStateDiffersNeverCounts(t *testing.T) {
	for seed := range testkit.Scale[uint64](12, 300) {
		n := auditedNetwork(t, seed, 2+int(seed/2%3), []Auditing{RepeatsPiece, TrainsWhole}[seed%2])
		n.beginWithMoments()
		n.peers[1].model = 1
		for _, p := range n.peers {
			p.loading = n.upTo(5 * patience).Times(float64(n.random.IntN(2)))
		}
		n.run()
		if spoiled := n.peers[1].self.Standing.Spoiled; spoiled != (audit.Span{}) || n.peers[0].actions[Load] > 0 {
			t.Errorf("seed %d: it has contributed to %+v, and the speaker has had %v", seed, spoiled, n.peers[0].actions)
		}
		n.requireNoVoteExpired()
	}
}

func TestPeersWhoseFirstStatesDifferShareTheSecondStep(t *testing.T) {
	for peers := 2; peers <= 4; peers++ {
		n := auditedNetwork(t, uint64(peers), peers, RepeatsPiece)
		n.beginWithMoments()
		n.giveTime = 5 * partTime
		var second Entry
		speaker := n.peers[0]
		n.when(func() bool { return speaker.self.Head.Step == 2 }, func() { second = *speaker.self.Last })
		n.run()
		n.requireExcluded()
		if len(second.Plan.workers()) != peers || !second.Review.AllAgree || speaker.record.Unchecked > 0 {
			t.Errorf("with %d peers, the second sum is %+v, and the record %+v", peers, second, speaker.record)
		}
	}
}

func TestTheSumsOfOneTrainerAreUncheckedIfThoseThatCouldOutvoteItNeverVote(t *testing.T) {
	for early, want := range []int{0, testSteps} { // the speaker wins a tie
		n := auditedNetwork(t, 1, 2, RepeatsPiece)
		n.peers[1-early].loading = 2 * hungAfter
		n.after(2*hungAfter-patience, func() { n.agenda = nil })
		n.run()
		if r := n.peers[early].record; r.Unchecked != want {
			t.Errorf("p%d has the record %+v, want %d unchecked sums", early, r, want)
		}
	}
}

func TestAWrongTrainerThatRestartsWhileTheOthersEvaluateNeverCounts(t *testing.T) {
	for step := uint64(2); step < 6; step++ {
		n := auditedNetwork(t, step, 3, RepeatsPiece)
		wrong := n.peers[1]
		wrong.restartsAt = step
		n.when(func() bool { return wrong.restartsAt == 0 }, func() {
			wrong.model = 1
			wrong.offer.Process++
			n.peers[0].evaluation = 20 * patience
			n.peers[2].evaluation = 20 * patience
		})
		n.run()
		n.requireNeverCounted("p1", fmt.Sprintf("after step %d", step))
	}
}

func TestAWrongTrainerNeverCountsHoweverSlowTheOthersAre(t *testing.T) {
	const escapesAudit = 50 // a seed in which the wrong trainer, which cannot repeat work, has results without a sample
	seeds := []uint64{escapesAudit}
	for seed := range testkit.Scale[uint64](12, 300) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			method := []Auditing{RepeatsPiece, RepeatsPiece, TrainsWhole}[seed%3]
			n := auditedNetwork(t, seed, 2+int(seed/3%4), method)
			wrong := n.peers[1]
			wrong.model = 1
			for _, p := range slices.Concat(n.peers[:1], n.peers[2:]) {
				n.drawDelays(p)
			}
			if n.run(); method == RepeatsPiece { // the other loops do without a late portion
				n.requireMissed(0)
			}
			n.requireNoVoteExpired()
			if spoiled := wrong.self.Standing.Spoiled; spoiled != (audit.Span{}) {
				t.Errorf("it has contributed to %+v", spoiled)
			}
		})
	}
}

func TestNoFaultHidesTheSumsOfAWrongTrainerOrHoldsUpAVote(t *testing.T) {
	const (
		diesBeforeAudit = 173 // the wrong trainer takes steps by itself, and the others then agree without it
		isCutOff        = 180 // it loses a vote, and then its link to the speaker
	)
	seeds := []uint64{diesBeforeAudit, isCutOff}
	for seed := range testkit.Scale[uint64](12, 240) {
		if !slices.Contains(seeds, seed) {
			seeds = append(seeds, seed)
		}
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			method := []Auditing{RepeatsPiece, RepeatsPiece, TrainsWhole}[seed%3]
			n := auditedNetwork(t, seed, 3+int(seed/3%3), method)
			if seed%2 == 1 {
				n.beginWithMoments()
			}
			wrong := n.peers[1]
			wrong.model = 1
			for _, p := range slices.Concat(n.peers[:1], n.peers[2:]) {
				n.drawDelays(p)
			}
			n.drawFaults(5, 15*patience, 5*patience)
			n.run()
			n.requireNoVoteExpired()
			r := n.peers[0].record
			isTold := r.HasFailed || r.IsDoubted || r.Unchecked > 0
			if spoiled := wrong.self.Standing.Spoiled; spoiled != (audit.Span{}) && !isTold {
				t.Errorf("it has contributed to %+v, and the record is %+v", spoiled, r)
			}
		})
	}
}

func TestANewLeaderAsksForTheVoteOnATrainerThatHasAllTerms(t *testing.T) {
	n := auditedNetwork(t, 1, 3, RepeatsPiece)
	leader, wrong := n.peers[1], n.peers[2]
	if byID(wrong.self, leader.self) < 0 {
		leader, wrong = wrong, leader
	}
	wrong.model = 1
	leader.warmUp = hungAfter
	n.peers[0].loading = 20 * patience
	n.after(10*patience, func() { n.kill(leader) })
	n.run()
	n.requireMissed(0)
	n.requireNoVoteExpired()
	if s := wrong.self.Standing; s.Spoiled != (audit.Span{}) || !s.IsExcluded() {
		t.Errorf("its standing is %+v", s)
	}
}

// requireNoVoteExpired checks that no step has waited for a vote that never came.
func (n *network) requireNoVoteExpired() {
	n.t.Helper()
	for _, p := range n.peers {
		if len(p.stepped) > 0 && slices.Max(p.stepped).Sub(0) >= hungAfter {
			n.t.Errorf("%s takes its steps at %v", p.name, p.stepped)
		}
	}
}

// drawDelays makes a trainer slow now and then, at any point of its first steps.
func (n *network) drawDelays(p *testPeer) {
	const longest = 10 * patience
	delays := []*protocol.Duration{&p.loading, &p.warmUp, &p.delay, &p.evaluation}
	for _, delay := range delays {
		*delay = n.upTo(longest).Times(float64(n.random.IntN(2)))
		n.after(n.upTo(2*longest), func() { *delay = n.upTo(longest) })
	}
}

func TestNoStepWaitsForTrainersThatNeedItsState(t *testing.T) {
	n := auditedNetwork(t, 1, 3, RepeatsPiece)
	for i, p := range n.peers[1:] {
		p.loading = 2 * hungAfter
		n.after(5*patience, func() {
			p.offset = float32(1 + i)
			n.begin(p, uint64(2+i))
		})
	}
	n.after(hungAfter/2, func() { n.agenda = nil })
	n.run()
	n.requireMissed(0)
}

func TestAnEarlyTrainerIsExcusedAndTheUserIsToldOnce(t *testing.T) {
	n := auditedNetwork(t, 1, 5, RepeatsPiece)
	for _, p := range n.peers[2:] {
		p.loading = 10 * patience
	}
	n.after(9*patience, func() {
		if !n.peers[0].AwaitsPeers() || !n.peers[1].AwaitsPeers() {
			t.Error("an early trainer seems to have stalled")
		}
	})
	n.run()
	if len(n.notices) != 1 || !strings.Contains(n.notices[0].Text, "audit needs a majority") {
		t.Errorf("the notices are %+v", n.notices)
	}
}

func TestATrainerIsNoLongerExcusedOnceTheLeaderHasGivenUp(t *testing.T) {
	n := auditedNetwork(t, 1, 2, RepeatsPiece)
	n.peers[0].loading = 2 * hungAfter
	early := n.peers[1]
	n.after(hungAfter-patience, func() {
		m := *early.Machine
		if !m.AwaitsPeers() {
			t.Error("the early trainer seems to have stalled")
		}
		m.now = m.now.Add(2 * patience)
		if m.AwaitsPeers() {
			t.Error("the early trainer is excused after hungAfter")
		}
	})
	n.run()
}

func TestTheFirstSumWaitsOnlyForTrainersThatItsVoteNeeds(t *testing.T) {
	const loading = 2 * hungAfter
	for name, c := range map[string]struct {
		peers int
		late  []int
		wait  protocol.Duration
	}{
		"the second of two":               {2, []int{1}, patience},
		"the speaker of three":            {3, []int{0}, patience},
		"the last two of four":            {4, []int{2, 3}, patience},
		"the speaker of two, which hangs": {2, []int{0}, hungAfter},
	} {
		n := auditedNetwork(t, 1, c.peers, RepeatsPiece)
		for _, i := range c.late {
			n.peers[i].loading = loading
		}
		n.run()
		first := protocol.Never
		for _, p := range n.peers {
			if len(p.stepped) > 0 {
				first = min(first, p.stepped[0])
			}
		}
		if took := first.Sub(0); took < c.wait || took > c.wait+2*testParts*partTime {
			t.Errorf("without %s, the first step ends after %v, want one step after %v", name, took, c.wait)
		}
	}
}
