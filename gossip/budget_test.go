package gossip

import (
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// TestPaceOfHonestPeers: whoever sends up to a hundred times as much as this peer never waits, nor does
// anybody below the least pace.
func TestPaceOfHonestPeers(t *testing.T) {
	for _, test := range []struct {
		name        string
		mine        int // packets a second
		theirs      int
		bytes       int
		mayBeHeldUp bool
	}{
		{"as fast", 1000, 1000, 500, false},
		{"a fast one beside a slow one", 30, 2900, 500, false},
		{"this one only waits", 0, 1900, 500, false},
		{"large models, a fast one", 1, 90, 40e6, false},
		{"a flood", 0, 50_000, 500, true},
		{"a flood beside a fast peer", 1000, 200_000, 500, true},
	} {
		var p pace
		now := time.Now()
		sent, received := newMeter(&p), newMeter(&p)
		for range 3 {
			for i := range max(test.mine, 1) {
				if test.mine > 0 {
					sent.send(test.bytes, now.Add(time.Duration(i)*time.Second/time.Duration(test.mine)))
				}
			}
			now = now.Add(time.Second)
		}
		if test.mine > 0 {
			sent.send(test.bytes, now)
		}
		heldUp := time.Duration(0)
		for i := range 3 * test.theirs {
			at := now.Add(time.Duration(i) * time.Second / time.Duration(test.theirs))
			heldUp = max(heldUp, received.receive(test.bytes, at))
		}
		if heldUp > 0 != test.mayBeHeldUp {
			t.Errorf("%s: held up for %v", test.name, heldUp)
		}
	}
}

// TestTooManyHandshakes resets the streams of a peer that opens them without end, says so, and does not ban it.
func TestTooManyHandshakes(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	a.mesh.admission.Limits.Handshakes = admission.NewRateLimit("handshakes", time.Hour, 5)
	s := newStranger(t, a)
	for range 5 {
		p := s.open(membership.Protocol)
		s.say(p, s.hello())
		s.expect(p, wire.Welcome{})
	}
	p := s.open(membership.Protocol)
	p.Send(s.hello())
	if packet, _, err := p.Receive(); err == nil {
		t.Errorf("answered by %+v", packet)
	}
	rejected := next[Rejected](t, a)
	if rejected.Reason != wire.Rate || rejected.Detail != "too many handshakes: some are ignored" {
		t.Errorf("%+v", rejected)
	}
	if a.mesh.admission.Banned(s.host.ID()) {
		t.Error("it is banned")
	}
}

// TestRestlessMember lets a member come and go without end, for which everybody would compute a new graph each time.
func TestRestlessMember(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	a.mesh.admission.Limits.Joins = admission.NewRateLimit("joins", time.Hour, 3)
	restless := testConfig(t, "restless").Key
	joined := 0
	for life := range uint64(10) {
		for _, leaving := range []bool{false, true} {
			said := wire.Member{
				Run: a.mesh.host.Format.Run, Incarnation: life + 1, Beat: 1, Name: "restless", Leaving: leaving,
			}
			if leaving {
				said.Beat = 2
			}
			a.mesh.members.Learn(sealed(t, restless, a.mesh.host.Format, said), wire.Announce{})
			if knows(a, "restless") {
				joined++
			}
		}
	}
	if joined != 3 {
		t.Errorf("it joined %d times, 3 are allowed", joined)
	}
	rejected := next[Rejected](t, a)
	if rejected.Reason != wire.Rate || rejected.Detail != "too many joins: some are ignored" {
		t.Errorf("%+v", rejected)
	}
}

// TestANeighbourThatComesAndGoes ends its link as soon as it is up.
func TestANeighbourThatComesAndGoes(t *testing.T) {
	t.Parallel()
	a, b := newPeer(t, "a"), newPeer(t, "b")
	a.mesh.admission.Limits.Links = admission.NewRateLimit("links", time.Hour, 3)
	connect(t, a, b)
	eventually(t, "the limit", func() bool {
		b.mesh.SetNeighbours(2, nil)
		b.mesh.SetNeighbours(3, []consensus.Peer{a.id()})
		return saw[Rejected](a)
	})
	if told := next[Rejected](t, a); told.Detail != "too many links: some are ignored" {
		t.Errorf("%+v", told)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	ups := 0
	for _, event := range a.log {
		if _, up := event.(Up); up {
			ups++
		}
	}
	if ups > 3 {
		t.Errorf("the link came up %d times, 3 are allowed", ups)
	}
}

// TestHonestPeersAreWithinTheBudgets runs the clocks of the protocol as fast as they go.
func TestHonestPeersAreWithinTheBudgets(t *testing.T) {
	for _, timing := range []Timing{DefaultTiming(), testConfig(t, "a").Timing.withDefaults()} {
		limits := admission.NewLimits(transport.Timing(timing))
		hellos, talks := limits.Handshakes, limits.Messages
		now := time.Unix(1000, 0)
		for range 1000 {
			for range 2 { // a link and a contact that fail again and again
				if !hellos.AllowAt("honest", now) {
					t.Fatal("a handshake is refused")
				}
			}
			now = now.Add(timing.RetryMin / 2)
		}
		for range 1000 {
			for range 3 { // announced, and three summaries in a period
				if !talks.AllowAt("honest", now) {
					t.Fatal("an announcement is refused")
				}
			}
			now = now.Add(min(timing.Heartbeat, timing.AnnounceEvery))
		}
	}
}
