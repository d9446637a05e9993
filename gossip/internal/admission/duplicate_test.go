package admission

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

func TestProbeRecognisesItself(t *testing.T) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	timing := transport.Timing{Handshake: 10 * time.Second}
	g := NewGater(id, 1, timing, func(d Duplicate) { t.Errorf("reported itself as a duplicate: %+v", d) })
	h, err := transport.NewHost(transport.Config{
		Key: key, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Minimal: true, Timing: timing, Gater: g,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	if c := (&Controller{host: h, Gater: g}); !c.probeAddr(h.Addrs()[0]) || !g.probe.reachedSelf.Load() {
		t.Error("the probe did not recognise its own host")
	}
}
