package gossip

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

// Streams beyond the handshake rate limit are reset and reported, without a ban.
func TestTooManyHandshakes(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	a.mesh.admission.Limits.Handshakes = admission.NewRateLimit("handshakes", time.Hour, 5)
	s := newRawPeer(t, a)
	for range 5 {
		p := s.open(membership.Protocol)
		s.send(p, s.hello())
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

// The join rate limit stops a member that repeatedly joins and leaves.
func TestFlappingMember(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	a.mesh.admission.Limits.Joins = admission.NewRateLimit("joins", time.Hour, 3)
	flapping := testConfig(t, "flapping").Key
	joined := 0
	for incarnation := range uint64(10) {
		for _, leaving := range []bool{false, true} {
			rec := wire.Member{
				Run: a.mesh.host.Format.Run, Incarnation: incarnation + 1, Beat: 1, Name: "flapping", Leaving: leaving,
			}
			if leaving {
				rec.Beat = 2
			}
			a.mesh.members.Learn(signRecord(t, flapping, a.mesh.host.Format, rec), wire.Announce{})
			if knows(a, "flapping") {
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

// The link rate limit stops a neighbour that repeatedly reconnects.
func TestFlappingLink(t *testing.T) {
	t.Parallel()
	a, b := newPeer(t, "a"), newPeer(t, "b")
	a.mesh.admission.Limits.Links = admission.NewRateLimit("links", time.Hour, 3)
	connect(t, a, b)
	testkit.Eventually(t, "the limit", func() bool {
		b.mesh.SetNeighbours(2, nil)
		b.mesh.SetNeighbours(3, []consensus.Peer{a.id()})
		return saw[Rejected](a)
	})
	if got := next[Rejected](t, a); got.Detail != "too many links: some are ignored" {
		t.Errorf("%+v", got)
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

// The highest rates that the protocol's timers produce stay within the limits.
func TestHonestPeersAreWithinRateLimits(t *testing.T) {
	for _, timing := range []Timing{DefaultTiming(), testConfig(t, "a").Timing.withDefaults()} {
		limits := admission.NewLimits(transport.Timing(timing))
		hellos, talks := limits.Handshakes, limits.Messages
		now := time.Unix(1000, 0)
		for range 1000 {
			for range 2 { // a link and a contact that keep failing
				if !hellos.AllowAt("honest", now) {
					t.Fatal("a handshake is refused")
				}
			}
			now = now.Add(timing.RetryMin / 2)
		}
		for range 1000 {
			for range 3 { // announcements and summaries
				if !talks.AllowAt("honest", now) {
					t.Fatal("an announcement is refused")
				}
			}
			now = now.Add(min(timing.Heartbeat, timing.AnnounceEvery))
		}
	}
}

// A banned neighbour is told the reason, and the link recovers when the ban ends.
func TestBannedPeersComeBack(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	short := func(c *Config) { c.Timing.Ban = time.Second }
	a, b := newPeer(t, "a", short), newPeer(t, "b", short)
	connect(t, a, b)
	for range int(admission.BanScore) + 1 { // the score decays between calls
		a.mesh.admission.Penalise(b.key.id, &wire.Error{Reason: wire.NaN, Detail: "the payload is not finite"})
	}
	if down := next[Down](t, a); down.Reason != DownBanned {
		t.Errorf("%+v", down)
	}
	want := "peer a refused: banned for 1s after too many bad packets, the last: nan: the payload"
	if got := next[Rejected](t, b); !strings.HasPrefix(got.Detail, want) {
		t.Errorf("%+v, want %q", got, want)
	}
	next[Up](t, a)
	next[Up](t, b)
}

// The connection stays open while a banned neighbour is told the reason. It must not start another session on it.
func TestBannedNeighbourCannotReconnect(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	s := newRawPeer(t, a)
	s.link()
	again := s.open(framesProtocol)
	a.mesh.admission.Ban(s.host.ID(), "a test")
	again.Send(s.hello()) // fails if the connection is closed already
	if down := next[Down](t, a); down.Reason != DownBanned {
		t.Errorf("%+v", down)
	}
}
