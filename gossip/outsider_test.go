package gossip

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/transfer"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

// secretRun puts the word secret in everything that an outsider must not learn.
func secretRun(c *Config) {
	c.Hello.RunName, c.Hello.Recipe, c.Hello.Habits = "secret-run", "classes=secret", "model.rank=secret"
	c.Hello.Signature = wire.Signature{{Name: "secret.weight", Shape: []int{3}}}
}

func TestRefusalRevealsNothing(t *testing.T) {
	t.Parallel()
	listed := []consensus.Peer{testConfig(t, "c").Key.Peer()}
	for name, test := range map[string]struct {
		access  Access
		version uint8
		want    wire.Code
	}{
		"open":          {want: wire.CodeRun},
		"other version": {version: 9, want: wire.CodeProtocol},
		"key":           {access: Access{Key: runKey(t, "a")}, want: wire.CodeKey},
		"allow list":    {access: Access{Allow: listed}, want: wire.CodeAllow},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newPeer(t, "a", secretRun, func(c *Config) { c.Access = test.access })
			s := newRawPeer(t, a)
			hello := wire.Hello{Version: test.version, Name: "raw", RunName: "guess"}
			first := map[protocol.ID]wire.Packet{membership.Protocol: hello, framesProtocol: hello, transfer.Protocol: hello}
			if test.version == 0 {
				first[admission.NameProtocol] = wire.Proof{}
			}
			for id, packet := range first {
				p := s.open(id)
				s.send(p, packet)
				if refuse, ok := readOutside(t, p).(wire.Refuse); !ok || refuse.Code != test.want {
					t.Errorf("%s: the last packet is %+v, want a refusal with the code %s", id, refuse, test.want)
				}
			}
		})
	}
}

// readOutside reads a stream to its end and returns the last packet. No packet may reveal the run.
func readOutside(t *testing.T, p *transport.Stream) (last wire.Packet) {
	t.Helper()
	for {
		packet, _, err := p.Receive()
		if err != nil {
			return last
		}
		hello, _ := packet.(wire.Hello)
		if text := fmt.Sprintf("%+v", packet); strings.Contains(text, "secret") || len(hello.Member) > 0 {
			t.Errorf("an outsider received %s", text)
		}
		last = packet
	}
}

// listenForHellos makes a raw peer count the membership streams that it receives. It returns its address.
func listenForHellos(t *testing.T, s *rawPeer, count *atomic.Int32) peer.AddrInfo {
	t.Helper()
	listenAddr(t, s)
	s.host.SetStreamHandler(membership.Protocol, func(stream network.Stream) {
		count.Add(1)
		stream.Reset()
	})
	return peer.AddrInfo{ID: s.host.ID(), Addrs: s.host.Addrs()}
}

// A contact that returns the caller's own proof gets no hello, also from a diagnosis.
func TestContactMustKnowTheName(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a", secretRun)
	s := newRawPeer(t, a)
	s.host.SetStreamHandler(admission.NameProtocol, func(stream network.Stream) {
		defer stream.Close()
		io.Copy(stream, stream)
	})
	var hellos atomic.Int32
	a.mesh.members.HandlePeerFound(listenForHellos(t, s, &hellos))
	if rejected := next[Rejected](t, a); !strings.Contains(rejected.Detail, "does not train run secret-run") {
		t.Errorf("%+v", rejected)
	}
	d, err := a.mesh.Diagnose(t.Context())
	if err != nil || len(d.Peers) != 1 || d.Peers[0].State != ContactRejected {
		t.Errorf("diagnosis %+v, error %v", d.Peers, err)
	}
	if n := hellos.Load(); n > 0 {
		t.Errorf("the outsider received %d hellos", n)
	}
}

// A raw peer lacks admission.NameProtocol, as earlier releases do.
func TestDiscoveredEarlierReleaseCallsFirst(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	a := newPeer(t, "a", secretRun, func(c *Config) { c.Timing.Handshake = time.Second })
	s := newRawPeer(t, a)
	var hellos atomic.Int32
	a.mesh.members.HandlePeerFound(listenForHellos(t, s, &hellos))
	testkit.Eventually(t, "the advice to upgrade", func() bool {
		return strings.Contains(a.mesh.Contacts()[0].Detail, "earlier release")
	})
	if n := hellos.Load(); n > 0 {
		t.Fatalf("the outsider received %d hellos", n)
	}
	testkit.Eventually(t, "a hello in return for the peer's own", func() bool {
		if stream, err := s.host.NewStream(t.Context(), a.key.id, membership.Protocol); err == nil {
			p := s.wrap(stream)
			p.Send(s.hello())
			io.Copy(io.Discard, stream)
		}
		return hellos.Load() > 0
	})
}

func TestConfiguredEarlierReleaseIsGreeted(t *testing.T) {
	t.Parallel()
	s := newRawPeer(t, newPeer(t, "b"))
	var hellos atomic.Int32
	info := listenForHellos(t, s, &hellos)
	newPeer(t, "a", secretRun, func(c *Config) { c.Peers = []string{info.Addrs[0].String()} })
	testkit.Eventually(t, "a hello", func() bool { return hellos.Load() > 0 })
}

func TestKeyHoldersAreToldBothNames(t *testing.T) {
	t.Parallel()
	key := withRunKey(runKey(t, "a"))
	b := newPeer(t, "b", key, secretRun)
	a := newPeer(t, "a", key, func(c *Config) { c.Hello.RunName, c.Peers = "secret-rnu", b.mesh.Addrs() })
	if got := next[Rejected](t, a); !strings.Contains(got.Detail, "b trains run secret-run and I train secret-rnu") {
		t.Errorf("%+v", got)
	}
}
