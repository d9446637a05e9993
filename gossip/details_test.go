package gossip

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

func TestDetailsReachEveryMember(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	peers := []*testPeer{newPeer(t, "peer0")}
	for i := 1; i < 4; i++ {
		peers = append(peers, newPeer(t, fmt.Sprint("peer", i), func(c *Config) { c.Peers = peers[i-1].mesh.Addrs() }))
	}
	author, want := peers[3], wire.Details{StepRate: 2, Figures: []wire.Figure{{Name: "reward", Value: 7}}}
	for _, p := range peers[:3] {
		testkit.Eventually(t, "the details to arrive", func() bool {
			author.mesh.PublishDetails(want)
			got, ok := p.mesh.Details(author.id())
			return ok && reflect.DeepEqual(got, want)
		})
	}
	if err := author.mesh.Close(); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the details of a departed member to be dropped", func() bool {
		_, ok := peers[0].mesh.Details(author.id())
		return !ok
	})
}
