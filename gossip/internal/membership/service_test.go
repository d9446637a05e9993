package membership

import (
	"context"
	"crypto/sha256"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

const testTimeout = 30 * time.Second

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type testKey struct {
	private crypto.PrivKey
	id      peer.ID
}

// newKey derives a key from a name.
func newKey(t *testing.T, name string) testKey {
	t.Helper()
	private, _, err := crypto.GenerateEd25519Key(rand.NewChaCha8(sha256.Sum256([]byte(name))))
	check(t, err)
	id, err := peer.IDFromPrivateKey(private)
	check(t, err)
	return testKey{private, id}
}

func signRecord(t *testing.T, k testKey, f wire.Format, m wire.Member) identity.Record {
	t.Helper()
	r, err := identity.Sign(k.private, f, m)
	check(t, err)
	return r
}

// newService starts a service on loopback that joins through the contacts. No member expires during a test.
func newService(t *testing.T, name string, contacts ...*Service) *Service {
	t.Helper()
	key := newKey(t, name)
	timing := transport.Timing{
		Heartbeat: 200 * time.Millisecond, DeadAfter: 10 * time.Second, Handshake: 10 * time.Second,
		DialDelay: 500 * time.Millisecond, RetryMin: 20 * time.Millisecond, RetryMax: time.Second,
		AnnounceEvery: testTimeout / 2, Ban: time.Minute,
	}
	hello := wire.Hello{Name: name, RunName: t.Name(), Signature: wire.Signature{{Name: "w", Shape: []int{1}}}}
	gater := admission.NewGater(key.id, 256, timing, func(admission.Duplicate) {})
	h, err := transport.NewHost(transport.Config{
		Key: key.private, Format: wire.Format{Run: wire.RunHash(t.Name()), Signature: hello.Signature.Hash(), Params: 1},
		Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Minimal: true, Timing: timing, Log: zap.NewNop(), Gater: gater,
	})
	check(t, err)
	t.Cleanup(func() {
		h.Seal()
		h.Cancel()
		h.Close()
		h.Wait()
	})
	signer, err := identity.NewSigner(h, name)
	check(t, err)
	var m *Service
	controller, err := admission.New(h, gater, admission.Config{
		Hello: hello, Signer: signer, OnAdmit: func(id peer.ID) { m.MarkVerified(id) },
		OnReject: func(peer.ID, wire.Reason, string, int) {}, OnBan: func(peer.ID, wire.Refuse) {},
	})
	check(t, err)
	m = New(h, controller, Config{
		Signer: signer, Linked: func() map[consensus.Peer]bool { return nil },
		OnChange: func() {}, OnAlive: func(peer.ID) {}, OnSummary: func(consensus.Peer, wire.Summary) {},
	})
	check(t, m.Start())
	for _, c := range contacts {
		m.AddContact(c.config.Signer.Latest().AddrInfo())
	}
	return m
}

func peerIDs(members []identity.Record) (peers []consensus.Peer) {
	for _, m := range members {
		peers = append(peers, m.Peer)
	}
	return peers
}

// A contact that is added during shutdown is never tried.
func TestAwaitContactsEndsAtShutdown(t *testing.T) {
	s := newService(t, "a")
	s.host.Cancel()
	s.AddContact(peer.AddrInfo{ID: newKey(t, "b").id})
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if s.AwaitContacts(ctx); ctx.Err() != nil {
		t.Error("AwaitContacts outlived the host")
	}
}
