package summing

import (
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

// firstCode runs a network until its first sum, and returns the bits of that.
func (n *network) firstCode() gradient.Bits {
	p := n.peers[0]
	n.when(func() bool { return len(p.bits) > 0 }, func() { n.agenda = nil })
	n.run()
	return p.bits[0]
}

// The last peer begins first, and waits for the others because its audit needs them.
func TestTheFirstCodeFollowsTheLinkIfTrainersBeginLate(t *testing.T) {
	for rate, want := range map[float64]gradient.Bits{1e8: gradient.Exact, 1e5: gradient.Levels} {
		for _, loading := range []protocol.Duration{patience, 5 * patience} {
			for peers := 2; peers <= 3; peers++ {
				n := auditedNetwork(t, 1, peers, RepeatsPiece)
				n.setLinks(1<<19, rate)
				for _, p := range n.peers[:peers-1] {
					p.loading = loading
				}
				if got := n.firstCode(); got != want {
					t.Errorf("with %d peers, %v bytes a second and a delay of %v: %d bits", peers, rate, loading, got)
				}
			}
		}
	}
}
