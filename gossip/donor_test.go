package gossip

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transfer"
	"github.com/starling-ml/starling/wire"
)

// TestNobodyIsServedForEver lets a joiner ask for the same part again and again: its place is for others at some time.
func TestNobodyIsServedForEver(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	state := consensus.Snapshot{Origin: a.id(), Seq: 1, Round: 1, Params: []float32{1, 2, 3, 4}}
	a.holds(always(state))
	s := newStranger(t, a)
	p := s.open(transfer.Protocol)
	for _, packet := range []wire.Packet{s.hello(), wire.Ask{}, wire.Take{Origin: a.id(), Seq: 1}} {
		s.say(p, packet)
	}
	for ranges := 0; ; {
		if p.Send(wire.Fetch{}) != nil {
			return
		}
		packet, _, err := p.Receive()
		if err != nil {
			return
		}
		if _, some := packet.(wire.Range); some {
			ranges++
		}
		if ranges > 10 {
			t.Fatal("it was served ten times")
		}
	}
}
