package summing

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/testkit"
)

const (
	largeState   = 100 * minPiece
	transferTime = 4 * protocol.Second
)

// withLargeStates makes a state need some time on any link, and leaves the logs no room for the sums of that time.
func (n *network) withLargeStates(bytes int, takes protocol.Duration) {
	n.ballast = make([]byte, bytes)
	for i := range n.ballast {
		n.ballast[i] = byte(n.random.Uint32())
	}
	n.giveTime = takes / 2
	n.pieceTime = takes / protocol.Duration(bytes/minPiece)
	for _, p := range n.peers {
		p.spareLog = 0
		p.offer.Total = 10 * testSteps // so that waiting pays
	}
}

// restart replaces a peer's trainer by one without a state.
func (n *network) restart(p *testPeer) {
	p.head = Head{}
	clear(p.counts)
	n.step(p, Detach{})
	origin := n.random.Uint64() | 1
	if p.isSeeded {
		origin = 1
	}
	n.begin(p, origin)
}

// copyingNetwork returns peers of which the receiver restarts after its fifth step.
func copyingNetwork(t *testing.T, peers int) (_ *network, receiver *testPeer) {
	t.Helper()
	n := newNetwork(t, 1, peers, true)
	n.withLargeStates(largeState, transferTime)
	n.peers[0].restartsAt = 5
	return n, n.peers[0]
}

// halfWay runs do when the receiver has half of its state.
func (n *network) halfWay(receiver *testPeer, do func(donor *testPeer)) {
	n.when(func() bool { return receiver.copy.partial.Bytes > largeState/2 }, func() {
		do(n.peers[slices.IndexFunc(n.peers, func(p *testPeer) bool { return p.self.id == receiver.self.Want.Donor })])
	})
}

func (p *testPeer) longestStep() (longest protocol.Duration) {
	for i := 1; i < len(p.stepped); i++ {
		longest = max(longest, p.stepped[i].Sub(p.stepped[i-1]))
	}
	return longest
}

func (n *network) requireWarning(cause string) {
	n.t.Helper()
	if !slices.ContainsFunc(n.notices, func(e Notice) bool { return e.IsWarning && strings.Contains(e.Text, cause) }) {
		n.t.Errorf("no warning says %q: %+v", cause, n.notices)
	}
}

// requireOneTransfer checks that the receiver has trained in every step after one copy of the state.
func (n *network) requireOneTransfer(receiver *testPeer) {
	n.t.Helper()
	n.requireMissed(0)
	if receiver.actions[Load] != 1 || receiver.actions[Train] < receiver.actions[Apply] {
		n.t.Errorf("the receiver has had %v", receiver.actions)
	}
	if !slices.Equal(n.notices, []Notice{{Text: "the peers wait for one that takes their state of 2 MB"}}) {
		n.t.Errorf("the notices are %+v", n.notices)
	}
	if limit := largeState + 2*window*minPiece; n.copied > limit {
		n.t.Errorf("%d bytes were sent for a state of %d", n.copied, largeState)
	}
	for _, p := range n.peers {
		if p.StateBytes() > 0 || p.self.Hold > 0 {
			n.t.Errorf("%s still has %d bytes of a state, and holds the run at step %d", p.name, p.StateBytes(), p.self.Hold)
		}
	}
}

func TestAPeerTrainsInTheStepAfterALargeState(t *testing.T) {
	for peers := 2; peers <= 4; peers++ {
		n, receiver := copyingNetwork(t, peers)
		n.halfWay(receiver, func(*testPeer) {
			if slices.ContainsFunc(n.peers, func(p *testPeer) bool { return !p.AwaitsPeers() }) {
				t.Errorf("among %d peers, one does not wait", peers)
			}
		})
		n.run()
		n.requireOneTransfer(receiver)
		if took := receiver.longestStep(); took > transferTime+3*testParts*partTime {
			t.Errorf("among %d peers, it has waited %v for a transfer of %v", peers, took, transferTime)
		}
	}
}

func TestALoopThatMustTrainInEveryStepDoesSoDuringTheTransfer(t *testing.T) {
	n, receiver := copyingNetwork(t, 2)
	receiver.offer.Eager = true
	n.halfWay(receiver, func(*testPeer) {
		if receiver.self.Results == nil {
			t.Error("it has not trained yet")
		}
	})
	n.run()
	n.requireOneTransfer(receiver)
}

func TestTheOthersTrainOnWhileTheirLogHasRoom(t *testing.T) {
	n, _ := copyingNetwork(t, 2)
	donor := n.peers[1]
	donor.spareLog = spareLogBytes
	n.giveTime = 0
	n.run()
	n.requireMissed(0)
	if took := donor.longestStep(); took > transferTime/2 {
		t.Errorf("a step has taken %v", took)
	}
}

func TestATransferContinuesWhenItsLinkReturns(t *testing.T) {
	for peers := 2; peers <= 3; peers++ {
		n, receiver := copyingNetwork(t, peers)
		n.halfWay(receiver, func(donor *testPeer) {
			n.cut(receiver, donor)
			for _, p := range []*testPeer{receiver, donor} {
				isOther := func(name protocol.Peer) bool { return name != receiver.name && name != donor.name }
				n.step(p, View{Peers: filter(n.viewOf(p).Peers, isOther), Training: true})
				n.after(maxIdle/2, func() { n.step(p, n.viewOf(p)) })
			}
			n.after(maxIdle/2, func() { n.link(receiver, donor) })
		})
		n.closesLinks = true
		n.run()
		n.requireOneTransfer(receiver)
	}
}

func TestTheRunGoesOnWithoutAReceiverThatStops(t *testing.T) {
	for name, stop := range map[string]func(*network, *testPeer){
		"frozen": func(n *network, p *testPeer) { n.freeze(p, 10*maxIdle) },
		"dead":   (*network).kill,
	} {
		n, receiver := copyingNetwork(t, 2)
		n.halfWay(receiver, func(*testPeer) { stop(n, receiver) })
		n.run()
		donor := n.peers[1]
		limit := transferTime + maxIdle + 2*testParts*partTime // the link takes all pieces, even for a frozen peer
		if took := donor.longestStep(); donor.head.Step != testSteps || took > limit {
			t.Errorf("with a %s receiver, a step has taken %v, and the donor ends at %+v", name, took, donor.head)
		}
		if name == "frozen" {
			n.requireWarning("makes no progress")
		} else if donor.StateBytes() > 0 {
			t.Error("the donor keeps the state for a dead receiver")
		}
	}
}

func TestTheRunDoesNotWaitLongerThanAReceiverCanSave(t *testing.T) {
	n, _ := copyingNetwork(t, 2)
	n.withLargeStates(4*largeState, 4*transferTime)
	n.giveTime = 0
	for _, p := range n.peers {
		p.offer.Total = testSteps // the receiver can save about two transferTimes
	}
	n.run()
	n.requireWarning("longer than it can save")
	if donor := n.peers[1]; donor.head.Step != testSteps || donor.longestStep() > 2*patience {
		t.Errorf("a step has taken %v, and the donor ends at %+v", donor.longestStep(), donor.head)
	}
}

func TestADonorThatStopsEndsItsStep(t *testing.T) {
	n, receiver := copyingNetwork(t, 2)
	n.halfWay(receiver, func(donor *testPeer) {
		steps := len(donor.stepped)
		n.step(donor, Hurry{})
		n.after(2*testParts*partTime, func() {
			if len(donor.stepped) == steps {
				t.Error("it still waits for the receiver")
			}
		})
	})
	n.run()
}

func TestAnotherPeerReplacesADonorThatDies(t *testing.T) {
	n, receiver := copyingNetwork(t, 3)
	for _, p := range n.peers {
		p.everyStep = protocol.Second // the run outlasts the receiver's wait for its donor
	}
	n.halfWay(receiver, n.kill)
	n.run()
	n.requireMissed(0)
	if receiver.actions[Load] != 1 {
		t.Errorf("the receiver has had %v", receiver.actions)
	}
}

func TestAnotherPeerReplacesADonorWhoseScriptFailsWhileItGives(t *testing.T) {
	n, receiver := copyingNetwork(t, 3)
	for _, p := range n.peers {
		p.everyStep = protocol.Second
	}
	n.giveTime = 2 * transferTime
	n.halfWay(receiver, func(donor *testPeer) {
		n.giveTime = 0
		donor.hasFailed = true
		n.step(donor, Detach{})
		n.after(10*maxIdle, func() { n.kill(donor) })
	})
	n.run()
	n.requireMissed(0)
}

func TestADamagedStateNeverReachesTheTrainer(t *testing.T) {
	for cause, damage := range map[string]func(*Copy){
		"checksum is wrong":  func(c *Copy) { c.Data[7]++ },
		"does not end after": func(c *Copy) { c.Last = true },
		"piece is missing":   func(c *Copy) { c.Offset += minPiece },
		"piece is too short": func(c *Copy) { c.Data = c.Data[:1] },
	} {
		n, receiver := copyingNetwork(t, 2)
		n.closesLinks = true
		n.halfWay(receiver, func(donor *testPeer) {
			n.damage = damage
			n.after(transferTime, func() { n.link(receiver, donor) })
		})
		n.run()
		n.requireMissed(0)
		n.requireWarning(cause)
	}
}

func TestNoFaultDuringLargeCopiesStallsTheSums(t *testing.T) {
	for seed := range testkit.Scale[uint64](16, 2000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t, seed, 2+int(seed%4), true)
			n.withLargeStates(10*minPiece, n.upTo(transferTime))
			for _, p := range n.peers[1:] {
				p.offer.Eager = seed%3 == 0
				p.restartsAt = n.random.Uint64N(testSteps / 2)
				p.isSeeded = seed/4%2 == 0
			}
			n.drawFaults(5, maxIdle, 2*maxIdle)
			n.run()
			n.requireMissed(0)
		})
	}
}

// A peer that is late for the first sum asks for it. With a seed, its next trainer begins at the same head.
func TestARestartedPeerAsksAgainForASumThatItHasHad(t *testing.T) {
	n, receiver := copyingNetwork(t, 2)
	receiver.isSeeded = true
	n.after(partTime, func() { n.freeze(receiver, 2*testParts*partTime) })
	n.run()
	n.requireOneTransfer(receiver)
}

func TestAJoiningPeerWaitsForATrainerThatRestarts(t *testing.T) {
	for _, hasMoments := range []bool{false, true} {
		n := newNetwork(t, 1, 2, true)
		joiner, restarted := n.peers[0], n.peers[1]
		joiner.head, joiner.moments = Head{Step: 5}, hasMoments
		restarted.head = Head{Step: 3, Depth: 3}
		for i := range 3 * testParts {
			restarted.counts[i] = 1
		}
		n.agenda = slices.DeleteFunc(n.agenda, func(a action) bool { return a.at == 0 })
		n.step(restarted, Detach{})
		n.begin(joiner, 3)
		n.after(10*patience, func() {
			if joiner.head.Step != 5 {
				t.Errorf("with moments: %v; the joining peer has gone on to step %d", hasMoments, joiner.head.Step)
			}
			n.begin(restarted, 1)
		})
		n.run()
		n.requireMissed(0)
	}
}
