package gossip

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// TestLabBehindOneRouter lets all members but one connect at once, twice, from one public address: after a power
// cut, say. No limit turns any of them away.
func TestLabBehindOneRouter(t *testing.T) {
	for _, members := range []int{2, 40, 256} {
		limits, err := transport.NewLimits(4, members)
		if err != nil {
			t.Fatal(err)
		}
		defer limits.Close()
		l := newLobby(transport.MaxPendingConns(members), time.Minute)
		now := time.Unix(1000, 0)
		for i := range 2 * (members - 1) {
			at := ma.StringCast(fmt.Sprintf("/ip4/203.0.113.7/tcp/%d", 10_000+i))
			id := peer.ID(fmt.Sprint(i % (members - 1)))
			if out := l.enter(at, id, &closing{}, now); out != nil {
				t.Fatalf("%d members: connection %d pushes another one out", members, i)
			}
			scope, err := limits.OpenConnection(network.DirInbound, true, at)
			if err == nil {
				err = scope.SetPeer(id)
			}
			if err != nil {
				t.Fatalf("%d members: connection %d: %v", members, i, err)
			}
			l.admit(id)
		}
	}
}
