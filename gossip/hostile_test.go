package gossip

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

// Both sides of an incompatible pair report the mismatch.
func TestMismatchIsExplained(t *testing.T) {
	t.Parallel()
	wide := wire.Signature{{Name: "w", Shape: []int{4}}, {Name: "b", Shape: []int{1}}}
	for name, test := range map[string]struct {
		change func(*Config)
		reason wire.Reason
		here   string // at a
		there  string // at b
	}{
		"run": {
			func(c *Config) { c.Hello.RunName = "other" }, wire.Token,
			"does not train run TestMismatchIsExplained/run: give both", "does not train run other: give both",
		},
		"model": {
			func(c *Config) { c.Hello.Signature = wide }, wire.Schema,
			`"w" is [3] here and [4] there`, `[4] here and [3] there`,
		},
		"initial": {
			func(c *Config) { c.Hello.Initial = wire.Hash{2} }, wire.Schema,
			"initial parameters 0100…0000 differ from 0200…0000 of b", "differ from 0100…0000 of a",
		},
		"recipe": {
			func(c *Config) { c.Hello.Recipe = "recipe=dpsgd" }, wire.Schema,
			"b has recipe dpsgd (here pulse)", "a has recipe pulse (here dpsgd)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			base := func(c *Config) { c.Hello.Initial, c.Hello.Recipe = wire.Hash{1}, "recipe=pulse" }
			b := newPeer(t, "b", base, test.change)
			a := newPeer(t, "a", base, func(c *Config) { c.Peers = b.mesh.Addrs() })
			for p, text := range map[*testPeer]string{a: test.here, b: test.there} {
				rejected := next[Rejected](t, p)
				if rejected.Reason != test.reason || !strings.Contains(rejected.Detail, text) {
					t.Errorf("%s: %+v, want %s and %q", p.mesh.config.Hello.Name, rejected, test.reason, text)
				}
			}
			contact := awaitContact(t, a, 0)
			if contact.State != ContactRejected || !strings.Contains(contact.Detail, test.here) {
				t.Errorf("%+v", contact)
			}
			if n := len(a.mesh.Members()) + len(b.mesh.Members()); n != 2 {
				t.Errorf("%d members in all", n)
			}
		})
	}
}

// awaitContact waits for the first attempt at the contact with the given index to end.
func awaitContact(t *testing.T, p *testPeer, index int) Contact {
	t.Helper()
	testkit.Eventually(t, "an answer of the contact", func() bool {
		return p.mesh.Contacts()[index].State != ContactTrying
	})
	return p.mesh.Contacts()[index]
}

func TestOtherVersion(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	s := newRawPeer(t, a)
	p := s.open(framesProtocol)
	hello := s.hello()
	hello.Version, hello.Software, hello.Name = 9, "0.9", "lab-pc"
	s.send(p, hello)
	rejected := next[Rejected](t, a)
	want := fmt.Sprintf("lab-pc speaks protocol 9, I speak %d: upgrade this agent (test -> 0.9)", wire.Version)
	if rejected.Reason != wire.Schema || rejected.Detail != want {
		t.Errorf("%+v, want %q", rejected, want)
	}
	if packet, _, err := p.Receive(); err != nil || packet.(wire.Hello).Version != wire.Version {
		t.Errorf("answer %+v, error %v", packet, err)
	}
	s.expect(p, wire.Refuse{Code: wire.CodeProtocol, Text: want})
}

// A peer that is not yet a neighbour is refused without a penalty.
func TestNonNeighbourIsRefused(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	s := newRawPeer(t, a)
	p := s.open(framesProtocol)
	s.send(p, s.hello())
	s.expect(p, wire.Refuse{Code: wire.CodeNotNeighbour, Text: "not yet a neighbour according to my member list"})
	s.link()
	if got := a.mesh.Stats().Rejected; got[wire.Token] != 0 {
		t.Errorf("rejected %v", got)
	}
}

func TestGarbageIsBanned(t *testing.T) {
	t.Parallel()
	a, b := newPeer(t, "a"), newPeer(t, "b")
	connect(t, a, b)
	s := newRawPeer(t, a)
	for range 3 {
		p := s.open(framesProtocol)
		p.Raw.Write([]byte("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"))
		if got := next[Rejected](t, a); got.Reason != wire.Schema || got.Peer != s.id() {
			t.Errorf("%+v", got)
		}
	}
	testkit.Eventually(t, "the ban", func() bool { return s.host.Network().Connectedness(a.key.id) != network.Connected })
	err := s.host.Connect(s.ctx(), a.mesh.host.Peerstore().PeerInfo(a.key.id))
	if err == nil { // over TCP, the dial can succeed before the gater closes the connection
		_, err = s.host.NewStream(s.ctx(), a.key.id, framesProtocol)
	}
	if err == nil {
		t.Error("a banned peer is let in")
	}
	a.mesh.Send(b.id(), estimate(1), false)
	await(t, a, func(e Delivered) bool { return e.Seq == 1 })
}

// Each invalid estimate is refused with a reason. The link stays up until the sender is banned.
func TestBadEstimatesAreAnswered(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	s := newRawPeer(t, a)
	mine, _ := s.link()
	s.send(mine, wire.Frame{Message: estimate(5)})
	s.expect(mine, wire.Ack{Seq: 5})
	s.send(mine, wire.Frame{Message: estimate(5)})
	s.expect(mine, wire.Ack{Seq: 5, Reason: wire.Replay})
	writeRaw(t, mine, withNaN(t, a.mesh.host.Format, 6))
	s.expect(mine, wire.Ack{Seq: 6, Reason: wire.NaN})
	s.send(mine, wire.Frame{Message: estimate(7)})
	s.expect(mine, wire.Ack{Seq: 7})
	var got []uint64
	for range 2 {
		got = append(got, next[Inbound](t, a).Message.(consensus.Estimate).Seq)
	}
	if got[0] != 5 || got[1] != 7 {
		t.Errorf("estimates %v were let through", got)
	}
	for seq := uint64(8); seq < 20; seq++ {
		bytes := withNaN(t, a.mesh.host.Format, seq)
		if _, err := mine.Raw.Write(bytes); err != nil {
			break // banned
		}
	}
	if down := next[Down](t, a); down.Reason != DownBanned {
		t.Errorf("%+v", down)
	}
	if n := a.mesh.Stats().Rejected[wire.NaN]; n < 9 {
		t.Errorf("%d estimates with NaN were counted", n)
	}
}

// withNaN encodes an estimate whose first parameter is not a number.
func withNaN(t *testing.T, f wire.Format, seq uint64) []byte {
	t.Helper()
	encoded, err := f.Append(nil, wire.Frame{Message: estimate(seq)})
	if err != nil {
		t.Fatal(err)
	}
	content := encoded[:len(encoded)-4]
	binary.LittleEndian.PutUint32(content[len(content)-16:], math.Float32bits(float32(math.NaN())))
	return binary.LittleEndian.AppendUint32(content, crc32.Checksum(content, crc32.MakeTable(crc32.Castagnoli)))
}

func writeRaw(t *testing.T, p *transport.Stream, bytes []byte) {
	t.Helper()
	if _, err := p.Raw.Write(bytes); err != nil {
		t.Fatal(err)
	}
}

// A link goes down if the neighbour stays connected but sends nothing.
func TestIdleTimeout(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim simNetwork) {
		a := sim.peer(t, 0)
		openRawPeer(t, a, sim.config(t, 1)).link()
		if down := next[Down](t, a); down.Reason != DownSilent || !strings.Contains(down.Detail, "nothing received for") {
			t.Errorf("%+v", down)
		}
	})
}

// Excess streams are reset, and other links keep working.
func TestFloodOfStreams(t *testing.T) {
	t.Parallel()
	limited := func(c *Config) { c.Minimal, c.Degree, c.Members = false, 4, 8 }
	a, b := newPeer(t, "a", limited), newPeer(t, "b", limited)
	connect(t, a, b)
	s := newRawPeer(t, a)
	refused := 0
	for range 4 * transport.MaxPeerStreams {
		stream, err := s.host.NewStream(s.ctx(), a.key.id, framesProtocol)
		if err == nil {
			defer stream.Reset()
			stream.SetDeadline(time.Now().Add(testTimeout))
			_, err = stream.Write([]byte("S"))
		}
		if err != nil {
			refused++
		}
	}
	testkit.Eventually(t, "the flood to be limited", func() bool {
		n := 0
		for _, c := range a.mesh.host.Network().ConnsToPeer(s.host.ID()) {
			n += len(c.GetStreams())
		}
		return n <= 2*transport.MaxPeerStreams
	})
	a.mesh.Send(b.id(), estimate(1), false)
	await(t, a, func(e Delivered) bool { return e.Seq == 1 })
	t.Logf("%d of %d streams were refused at once", refused, 4*transport.MaxPeerStreams)
}

// Messages that the reader of Events cannot keep up with wait at the sender.
func TestFloodOfMessages(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	a, err := Open(testConfig(t, "a"))
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	c := testConfig(t, "b")
	c.Timing.DeadAfter = time.Minute
	b := openPeer(t, c)
	addAddrs(b.mesh, a)
	a.SetNeighbours(1, []consensus.Peer{b.id()})
	b.mesh.SetNeighbours(1, []consensus.Peer{a.ID()})
	next[Up](t, b)
	const n = 20 * maxQueuedMessages
	go func() {
		for i := range uint64(n) {
			for i%64 == 0 && queued(b, a.ID()) > outboxMessages/2 {
				time.Sleep(time.Millisecond)
			}
			b.mesh.Send(a.ID(), consensus.Intent{Round: i}, false)
		}
	}()
	next := uint64(0)
	for event := range a.Events() {
		in, ok := event.(Inbound)
		if !ok {
			continue
		}
		if round := in.Message.(consensus.Intent).Round; round != next {
			t.Fatalf("message %d came in the place of %d", round, next)
		}
		a.queue.mu.Lock()
		waiting := len(a.queue.items)
		a.queue.mu.Unlock()
		if waiting > maxQueuedMessages+16 {
			t.Fatalf("%d events wait", waiting)
		}
		if next++; next == n {
			break
		}
	}
}

func queued(p *testPeer, to consensus.Peer) int {
	id, err := peer.Decode(string(to))
	if err != nil {
		panic(err)
	}
	box := p.mesh.link(id).session.outbox
	box.mu.Lock()
	defer box.mu.Unlock()
	return len(box.messages.items)
}

// The link to a neighbour that never reads goes down, because the send queue is bounded and may not drop messages.
func TestSendQueueOverflow(t *testing.T) {
	a := newPeer(t, "a", func(c *Config) { c.Timing.DeadAfter = 4 * testTimeout }) // it must first fill the window
	s := newRawPeer(t, a)
	s.link() // never reads afterwards
	wide := consensus.Peer(strings.Repeat("p", wire.MaxName))
	for i := uint64(0); i%64 != 0 || !saw[Down](a); i++ {
		a.mesh.Send(s.id(), consensus.Established{Round: i, U: wide, V: wide}, false)
	}
	if down := next[Down](t, a); down.Reason != DownFull {
		t.Errorf("%+v", down)
	}
}

func saw[E Event](p *testPeer) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.log, func(event Event) bool { _, ok := event.(E); return ok })
}

func TestUnreachablePeersDoNotDelay(t *testing.T) {
	t.Parallel()
	other := newPeer(t, "other")
	tcp, _, _ := strings.Cut(other.mesh.Addrs()[0], "/p2p/")
	ghost, nobody := string(testConfig(t, "ghost").Key.Peer()), string(testConfig(t, "nobody").Key.Peer())
	a := newPeer(t, "a", func(c *Config) {
		c.Timing.Handshake = time.Second
		c.Peers = []string{
			refusingAddr(t) + "/p2p/" + nobody, // nothing listens there
			tcp + "/p2p/" + ghost,              // another peer listens there
		}
	})
	if n := len(a.mesh.Members()); n != 1 {
		t.Errorf("%d members at the start", n)
	}
	want := map[string]ContactState{nobody: ContactRefused, ghost: ContactWrongPeer}
	for i := range len(want) {
		if got := awaitContact(t, a, i); got.State != want[string(got.Peer)] {
			t.Errorf("%+v, want %s", got, want[string(got.Peer)])
		}
	}
}
