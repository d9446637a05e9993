package launcher

import (
	"testing"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/observe"
)

func TestAStandbyTunnelOpensOnlyBetweenTheLastingPartsOfAMesh(t *testing.T) {
	t.Parallel()
	peer := func(name string, neighbours ...string) View {
		v := View{Peer: Peer{Name: name}, Status: host.Status{Phase: host.Running, State: &observe.State{}}}
		for _, other := range neighbours {
			v.State.Peers = append(v.State.Peers, observe.PeerState{Name: other, Neighbour: true})
		}
		return v
	}
	c, start := &carrier{}, time.Now()
	if c.apart([]View{peer("a", "b"), peer("b"), peer("c", "b")}, start)("a", "c") {
		t.Error("peers with a common neighbour are apart")
	}
	split := []View{peer("a", "b"), peer("b", "a"), peer("c")}
	if c.apart(split, start.Add(standbyAfter-1))("a", "c") {
		t.Error("the agents get no time to connect")
	}
	if apart := c.apart(split, start.Add(standbyAfter)); !apart("a", "c") || apart("a", "b") || apart("a", "loading") {
		t.Error("not exactly the peers in different parts are apart")
	}
}
