package summing

import (
	"testing"

	"github.com/starling-ml/starling/internal/batches/gradient"
)

// heldGradients returns the memory of a machine's chunks.
func heldGradients(m *Machine) float64 {
	seen, bytes := map[*byte]bool{}, 0
	for chunk := range m.Vectors {
		if len(chunk) > 0 && !seen[&chunk[0]] {
			seen[&chunk[0]] = true
			bytes += len(chunk)
		}
	}
	return float64(bytes-int(m.bytesOf(m.log.records))) / float64(m.self.Offer.Bytes(gradient.Exact))
}

func TestARoundOfALongVectorHoldsTwoGradients(t *testing.T) {
	for dropsFrom, isWithin := range map[int]bool{0: true, longVector: false} {
		n := newNetwork(t, 1, 3, true)
		n.setLinks(1<<17, 1e7)
		for _, p := range n.peers {
			p.dropsFrom = dropsFrom
			p.self.MinBits = gradient.Exact
		}
		p, peak := n.peers[0], 0.0
		for i := range 400 {
			n.after(10*partTime+partTime.Times(float64(i)/40), func() { peak = max(peak, heldGradients(p.Machine)) })
		}
		n.run()
		n.requireMissed(0)
		if peak < 1.5 || peak <= 2.05 != isWithin {
			t.Errorf("dropping from %d bytes, a peer holds %.2f gradients", dropsFrom, peak)
		}
	}
}
