package engine

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

func TestCompensatingInRangesKeepsTheBits(t *testing.T) {
	const size = sampleSize + 1001
	stream := seed.Stream(1, "residual")
	random := func() []float32 {
		x := make([]float32, size)
		for i := range x {
			x[i] = stream.Float32()
		}
		return x
	}
	m := newMachine(8, Settings{Codec: vec.Codec{Kind: vec.BF16}})
	m.model.params = random()
	m.config.Split = func(n int, run func(lo, hi int)) { run(0, 5000); run(5000, n) }
	coder := codec.New(m.policy.Codec, "a", size, true)
	var whole [][]float32
	for i, n := range m.Neighbours() {
		own, want := random(), random()
		e := protocol.Estimate{Params: want}
		if i > 0 { // the first link has no error
			sent := coder.Encode(&n.codec, protocol.Estimate{Seq: uint64(i), Params: own}, false)
			decoded, _ := vec.DecodeBF16(sent.Frame, size)
			want = vec.MoveBy(want, 1, decoded, own)
		}
		m.mix.Add(n, &e, 0, 0.1)
		if !slices.Equal(m.mix.input(i), want) || m.mix.squaredDistance(i) != squaredDistance(m.Params(), want) {
			t.Errorf("input %d or its distance differs", i)
		}
		whole = append(whole, want)
	}
	if !slices.Equal(m.mix.blend(), vec.Mix(nil, m.Params(), m.mix.Weights, whole)) {
		t.Error("the mix differs")
	}
}
