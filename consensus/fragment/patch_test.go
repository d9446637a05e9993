package fragment

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// rounded rounds the given ranges of p, or else all of it.
func (p *peer) rounded(within ...vec.Range) *peer {
	if within == nil {
		within = []vec.Range{{Hi: len(p.x)}}
	}
	for i := range NewLayout(len(p.x)).Count {
		p.run(protocol.Task{Op: protocol.OpRound, Index: i, Within: within})
	}
	return p
}

func (p *peer) patch(index int, missing []byte) []byte {
	return p.run(protocol.Task{Op: protocol.OpRead, Index: index, Data: missing, Compact: true}).Data
}

// copyTo patches q, and returns the bits per value that p has sent.
func (p *peer) copyTo(q *peer) (bits float64) {
	p.t.Helper()
	for i := range NewLayout(len(p.x)).Count {
		var missing []byte
		for try := 0; try == 0 || missing != nil; try++ {
			patch := p.patch(i, missing)
			out := q.run(protocol.Task{Op: protocol.OpWrite, Index: i, Data: patch, Compact: true})
			if out.Fault != 0 || try > 1 {
				p.t.Fatalf("fragment %d: fault %d at try %d", i, out.Fault, try)
			}
			missing, bits = out.Data, bits+8*float64(len(patch))/float64(len(p.x))
		}
	}
	return bits
}

func TestAPatchGivesTheSameBitsWhateverTheReceiverHolds(t *testing.T) {
	odd := []float32{float32(math.Copysign(0, -1)), 1e-42, 0, -1, 3e-20}
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		size := math.Pow(10, 10*r.Float64()-8)
		a, b := pair(t, 1+r.IntN(3000), size, size*math.Pow(10, -5*r.Float64()))
		for range r.IntN(4) {
			a.exchange(b, 0.5, 0)
		}
		if r.IntN(4) > 0 {
			a.rounded()
		}
		a.x[r.IntN(len(a.x))], b.x[r.IntN(len(b.x))] = odd[r.IntN(len(odd))], float32(size)
		if a.copyTo(b); !sameBits(a.x, b.x) {
			t.Fatalf("seed %d: the copy differs", seed)
		}
	}
}

func TestARoundedModelIsCopiedInFourBits(t *testing.T) {
	a, b := pair(t, 1<<14, 0.02, 1e-4)
	third := newPeer(t, slices.Clone(b.x))
	for range 2 {
		a.exchange(b, 0.5, 0)
	}
	before, apart := slices.Clone(a.x), distance(a.x, third.x)
	if moved := distance(a.rounded().x, before); moved == 0 || moved > apart {
		t.Errorf("rounding moves the model by %v, and a neighbour is %v away", moved, apart)
	}
	if first, second := a.copyTo(b), b.copyTo(third); max(first, second) > 4.2 || !sameBits(a.x, third.x) {
		t.Errorf("the copy takes %.2f bits a value, and its copy %.2f", first, second)
	}
}

func TestRoundingIsBounded(t *testing.T) {
	a, b := pair(t, 1024, 1, 10) // far apart, so the steps are coarse
	a.exchange(b, 0.5, 0)
	for i, v := range a.x {
		a.x[i] = math.Float32frombits(math.Float32bits(v) &^ 0xffff)
	}
	before := slices.Clone(a.x)
	a.rounded(vec.Range{Lo: 100, Hi: 600}, vec.Range{Lo: 600, Hi: 1024})
	for g := range 4 {
		x, old := a.x[256*g:256*(g+1)], before[256*g:256*(g+1)]
		if whole := g%2 == 1; whole == sameBits(x, old) {
			t.Errorf("group %d lies within one range: %t", g, whole)
		}
		for i, v := range x {
			if math.Abs(float64(v-old[i])) > float64(vec.Peak(old))/512 || math.Float32bits(v)&0xffff != 0 {
				t.Fatalf("group %d: %v became %v, which is too far or no bfloat16", g, old[i], v)
			}
		}
	}
}

func TestAPatchWithAStepThatIsNoPowerOfTwoIsRefused(t *testing.T) {
	a, b := pair(t, 256, 1, 1e-3)
	a.exchange(b, 0.5, 0)
	patch := a.rounded().patch(0, nil)
	for _, change := range []byte{1, 2, 3, 0} {
		data := append([]byte{patch[0] + change}, patch[1:]...)
		out := b.run(protocol.Task{Op: protocol.OpWrite, Data: data, Compact: true})
		if (out.Fault == protocol.FaultMalformed) != (change != 0) {
			t.Errorf("scale %d: fault %d", data[0], out.Fault)
		}
	}
}
