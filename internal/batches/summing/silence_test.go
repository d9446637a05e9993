package summing

import (
	"fmt"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// A role selects the peers that have it under a plan.
type role func(p *Plan) []ID

func asLeader(p *Plan) []ID    { return p.Members[:1] }
func asOwner(p *Plan) []ID     { return firstOf(p.owners(), asLeader(p)) }
func asWorker(p *Plan) []ID    { return firstOf(p.workers(), p.owners()) }
func asIdleOwner(p *Plan) []ID { return firstOf(p.Helpers, asLeader(p)) }
func asBoth(p *Plan) []ID      { return slices.Concat(asLeader(p), asOwner(p)) }

func firstOf(ids, except []ID) []ID {
	ids = filter(ids, func(id ID) bool { return !slices.Contains(except, id) })
	return ids[:min(len(ids), 1)]
}

// withRole returns the peers that have a role in the current plan.
func (n *network) withRole(r role) []*testPeer {
	var ids []ID
	if i := slices.IndexFunc(n.peers, func(p *testPeer) bool { return p.self.Plan != nil }); i >= 0 {
		ids = r(n.peers[i].self.Plan)
	}
	return filter(n.peers, func(p *testPeer) bool { return slices.Contains(ids, p.self.id) })
}

// usualStep runs the network, and returns the mean time of a step after the first few.
func (n *network) usualStep() protocol.Duration {
	const first = 5
	n.run()
	stepped := n.peers[0].stepped
	return stepped[testSteps-1].Sub(stepped[first-1]) / (testSteps - first)
}

// requirePace checks that a peer has applied every sum and, from a moment on, lost at most some time against a pace.
func (n *network) requirePace(p *testPeer, from protocol.Time, pace, allowed protocol.Duration) {
	n.t.Helper()
	if p.actions[Apply] != testSteps || p.actions[Load] > 0 {
		n.t.Errorf("%s has discarded steps: %v", p.name, p.actions)
	}
	for i, at := range filter(p.stepped, func(at protocol.Time) bool { return at > from }) {
		if lost := at.Sub(from) - pace.Times(float64(i+1)); lost > allowed {
			n.t.Fatalf("%s has lost %v after %d steps, and may lose %v", p.name, lost, i+1, allowed)
		}
	}
}

// freezeCase describes a network in which the peers with a role freeze.
type freezeCase struct {
	role          role
	peers, frozen int
	repeats       bool
	prepare       func(*network)
}

// loneStep is the longest step of a peer by itself.
const loneStep = (partTime + partTime/4) * testParts

func (c freezeCase) network(t *testing.T, seed uint64, peers int) *network {
	t.Helper()
	n := newNetwork(t, seed, peers, c.repeats)
	c.prepare(n)
	return n
}

// check freezes the peers at several moments of a step. The time that the others lose is counted against the pace that
// they would have by themselves, and includes the return of the frozen ones.
func (c freezeCase) check(t *testing.T, moments uint64) {
	t.Helper()
	step, pace := c.network(t, 0, c.peers).usualStep(), loneStep
	if c.peers > 2 {
		pace = max(step, c.network(t, 0, c.peers-c.frozen).usualStep())
	}
	for seed := range moments {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			n := c.network(t, seed, c.peers)
			var frozen []*testPeer
			var start protocol.Time
			n.after(step.Times(8+float64(seed)/float64(moments)), func() {
				n.when(func() bool { return len(n.withRole(c.role)) == c.frozen }, func() {
					frozen, start = n.withRole(c.role), n.now
					for _, p := range frozen {
						n.freeze(p, []protocol.Duration{n.upTo(4 * pace), 12 * pace}[seed%2])
					}
				})
			})
			if n.run(); frozen == nil {
				t.Fatal("no peer has had the role")
			}
			for _, p := range filter(n.peers, func(p *testPeer) bool { return !slices.Contains(frozen, p) }) {
				n.requirePace(p, start, pace, 2*step+protocol.Second/2)
			}
			if c.repeats {
				n.requireMissed(0)
			} else {
				n.requireMissed(testParts / c.peers)
			}
		})
	}
}

func TestAFrozenPeerCostsAtMostTwoStepsAndHalfASecond(t *testing.T) {
	testkit.Numerical(t)
	moments := testkit.Scale[uint64](2, 24)
	plain := func(*network) {}
	idle := func(n *network) { n.withIdlePeers(1 << 16) }
	slowLink := func(n *network) {
		n.setLinks(1<<19, 1.5e7, 1e9)
		n.peers[0].self.MinBits = gradient.Exact
	}
	for name, c := range map[string]freezeCase{
		"leader":                   {asLeader, 3, 1, true, plain},
		"owner":                    {asOwner, 3, 1, true, plain},
		"leader of two":            {asLeader, 2, 1, true, plain},
		"owner of two":             {asOwner, 2, 1, true, plain},
		"leader and owner":         {asBoth, 4, 2, true, plain},
		"leader with rows":         {asLeader, 3, 1, true, (*network).withRows},
		"leader without repeats":   {asLeader, 3, 1, false, plain},
		"owner without repeats":    {asOwner, 2, 1, false, plain},
		"helper":                   {asIdleOwner, 6, 1, true, idle},
		"worker that sums nothing": {asWorker, 3, 1, true, slowLink},
	} {
		t.Run(name, func(t *testing.T) { c.check(t, moments) })
	}
}

func TestAPeerTakesTheStateOfAnotherIfItsDonorFreezes(t *testing.T) {
	n := newNetwork(t, 1, 3, true)
	step, taker := newNetwork(t, 1, 3, true).usualStep(), n.peers[2]
	isDonor := func(p *testPeer) bool { return p.self.id == taker.self.Want.Donor }
	var donor *testPeer
	var start protocol.Time
	n.after(8*step, taker.disownState)
	n.when(func() bool { return slices.ContainsFunc(n.peers, isDonor) }, func() {
		donor, start = filter(n.peers, isDonor)[0], n.now
		n.freeze(donor, 30*step)
	})
	n.run()
	n.requireMissed(0)
	other := filter(n.peers, func(p *testPeer) bool { return p != donor && p != taker })[0]
	n.requirePace(other, start, loneStep, 2*step+protocol.Second/2)
	loaded := filter(taker.stepped, func(at protocol.Time) bool { return at > start })[0]
	if took := loaded.Sub(start); took > loneStep+2*step+protocol.Second/2 {
		t.Errorf("the copy arrives after %v", took)
	}
}

func TestAWokenLeaderLeavesTheLeadToItsSuccessor(t *testing.T) {
	for seed := range uint64(8) {
		n := newNetwork(t, seed, 3, true)
		n.setLinks(2*minChunk, 1e9)
		var woken *testPeer
		n.after(2*protocol.Second+n.upTo(3*partTime), func() {
			woken = n.withRole(asLeader)[0]
			n.freeze(woken, protocol.Second+n.upTo(protocol.Second))
		})
		n.run()
		last := woken.self.Last.Plan
		if last.Members[0] == woken.self.id || last.partsOf(woken.self.id) == 0 {
			t.Errorf("with seed %d, %v has woken, and the last plan is %+v", seed, woken.self.id, last)
		}
		if slices.Max(pingsOf(woken)) != 1 {
			t.Errorf("with seed %d, it has found another peer silent: its pings are %v", seed, pingsOf(woken))
		}
	}
}

// pingsOf returns how often some peers have lost contact, by link.
func pingsOf(peers ...*testPeer) (counts []uint64) {
	for _, p := range peers {
		for _, l := range p.links {
			counts = append(counts, l.pings)
		}
	}
	return counts
}

func TestNeitherASlowLinkNorAnEvaluationIsSilence(t *testing.T) {
	testkit.Numerical(t)
	evaluate := func(n *network) {
		for _, p := range n.peers {
			n.after(3*protocol.Second, func() { p.evaluation = 60 * protocol.Second })
		}
	}
	for name, c := range map[string]struct {
		peers   int
		prepare func(*network)
	}{
		"a chunk takes two seconds":        {2, func(n *network) { n.setLinks(1<<19, 2e4) }},
		"an uplink serves links by turns":  {3, func(n *network) { n.setLinks(1<<19, 5e4, 1e9) }},
		"a small gradient on a slow link":  {3, func(n *network) { n.setLinks(2*minChunk, 5e4) }},
		"all scripts evaluate at one step": {3, evaluate},
	} {
		n := newNetwork(t, 1, c.peers, true)
		n.peers[0].self.MinBits = gradient.Exact
		c.prepare(n)
		n.run()
		n.requireMissed(0)
		if pings := pingsOf(n.peers...); slices.Max(pings) > 0 {
			t.Errorf("%s: the pings are %v", name, pings)
		}
	}
}

func TestALinkThatBecomesSlowIsTakenForSilenceOnlyOnce(t *testing.T) {
	n := newNetwork(t, 1, 3, true)
	n.setLinks(2*minChunk, 1e9)
	n.after(2*protocol.Second, func() { n.setLinks(2*minChunk, 1e4) })
	n.run()
	n.requireMissed(0)
	if pings := pingsOf(n.peers...); slices.Max(pings) > 1 {
		t.Errorf("the pings are %v", pings)
	}
}

func TestAUsualStepRepeatsNoStatus(t *testing.T) {
	for peers := 2; peers <= 4; peers++ {
		n := newNetwork(t, 1, peers, true)
		n.after(2*protocol.Second, func() { n.repetitions = 0 })
		if n.run(); n.repetitions > 0 {
			t.Errorf("%d peers have repeated %d statuses", peers, n.repetitions)
		}
	}
}

func TestAPeerThatPromisesNothingIsNeverSilent(t *testing.T) {
	m := New(Config{Self: "a"})
	m.Step(0, View{Peers: []protocol.Peer{"b"}, Training: true})
	m.Step(0, Linked{Peer: "b"})
	m.Step(0, Received{From: "b", Message: Status{Links: &[]ID{m.self.id}}})
	m.Step(0, Begin{Offer: Offer{Shape: shapeOf(minChunk), MicroBatches: testParts}, Probe: &Probe{}, Origin: 1})
	m.Step(protocol.Time(10*protocol.Second), Wake{}) // after a pause, whose ping it does not answer either
	for m.Wake() < protocol.Time(20*protocol.Second) {
		m.Step(m.Wake(), Wake{})
	}
	if c := m.self.Contact; m.link("b").silent || c.Waking || c.Pauses != 1 {
		t.Errorf("silent: %t, %+v", m.link("b").silent, c)
	}
}

// The leader appends a sum and freezes before it has written that. It wakes when the other peer has appended its own.
func TestAWokenLeaderGivesUpASumThatNoOtherPeerHas(t *testing.T) {
	for step := uint64(5); step < 13; step++ { // the hashes favour either sum
		n := newNetwork(t, step, 2, true)
		var leader, other *testPeer
		hasAppended := func(p *testPeer) bool { return p.self.Head.Step == step }
		n.when(func() bool { return slices.ContainsFunc(n.peers, hasAppended) }, func() {
			i := slices.IndexFunc(n.peers, hasAppended)
			leader, other = n.peers[i], n.peers[1-i]
			leader.frozen = true
			n.when(func() bool { return hasAppended(other) }, leader.thaw)
		})
		n.run()
		n.requireMissed(0)
		if other.actions[Load] > 0 || leader.actions[Load] != 1 {
			t.Errorf("at step %d, the leader has had %v, and the other peer %v", step, leader.actions, other.actions)
		}
	}
}
