package engine

import (
	"testing"

	"github.com/starling-ml/starling/consensus/internal/fixture"
	"github.com/starling-ml/starling/consensus/protocol"
)

// minimal is a policy that never waits and mixes all replicas.
type minimal struct{}

func (minimal) Steps(*Machine) int                                    { return 1 }
func (minimal) Apply(m *Machine, done protocol.Trained)               { m.Advance(done, 1) }
func (minimal) Receive(*Machine, *Neighbour, protocol.Message) string { return "" }
func (minimal) Begin(*Machine)                                        {}
func (minimal) Poll(*Machine) bool                                    { return true }
func (minimal) Deadline(*Machine) protocol.Time                       { return protocol.Never }

func (minimal) Gather(_ *Machine, mix *Mix) {
	for n, weight := range mix.Candidates() {
		mix.AddReplica(n, weight)
	}
}

// newMachine returns peer a of a connected clique.
func newMachine(peers int, s Settings) *Machine {
	c := Config{Self: "a", Membership: fixture.Clique(peers), Connected: fixture.Names(peers), Params: []float32{0}}
	return New(c, Policy{Rule: minimal{}, Wait: minimal{}, Mix: minimal{}, Settings: s})
}

func TestStartupStages(t *testing.T) {
	founder := newMachine(3, Settings{})
	m := Join(founder.config, founder.policy, protocol.Snapshot{Params: []float32{2}})
	estimate := func(from protocol.Peer) protocol.Event {
		return protocol.Received{From: from, Message: protocol.Estimate{Seq: 1, Params: []float32{1}}}
	}
	for i, c := range []struct {
		event protocol.Event
		want  stage
	}{
		{protocol.Wake{}, bootstrapping},
		{protocol.Wake{}, bootstrapping},
		{protocol.Trained{Block: 1, Steps: 1, Params: []float32{3}}, unverified},
		{estimate("b"), unverified},
		{estimate("b"), unverified},
		{estimate("c"), synced},
	} {
		if m.Step(protocol.Time(i)*protocol.Time(BootstrapTimeout), c.event); m.startup.stage != c.want {
			t.Fatalf("event %d (%v): stage %d, want %d", i, c.event, m.startup.stage, c.want)
		}
	}
}

func TestPolicyStateLifetimes(t *testing.T) {
	m := newMachine(2, Settings{})
	n := m.Neighbour("b")
	*PerLink[int](n), *PerNeighbour[int](n) = 1, 2
	m.Step(0, protocol.Left{Peer: "b"})
	if link, neighbour := *PerLink[int](n), *PerNeighbour[int](n); link != 0 || neighbour != 2 {
		t.Errorf("after the link failed: per link %d, per neighbour %d, want 0 and 2", link, neighbour)
	}
}

func TestHeldMessagesAreBounded(t *testing.T) {
	m := newMachine(2, Settings{})
	for i := range uint64(maxHeld + 3) {
		m.Step(0, protocol.Received{From: "x", Message: protocol.Intent{Epoch: 9, Round: i}})
	}
	if h := m.view.held; len(h) != maxHeld || h[0].Message.(protocol.Intent).Round != 3 {
		t.Errorf("%d messages held, the oldest is %v", len(h), h[0].Message)
	}
}
