package consensus

import (
	"runtime"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/fixture"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// heldModels returns the most memory, in models, that a machine holds between events, and the most that it allocates
// to publish and mix. Its neighbours connect in different rounds. If uneven is set, they acknowledge at different
// rates.
func heldModels(t *testing.T, o Options, neighbours int, uneven bool) (held, allocated float64) {
	const size = 1 << 17
	read := func() (live, total float64) {
		var s runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&s)
		return float64(s.HeapAlloc) / (4 * size), float64(s.TotalAlloc) / (4 * size)
	}
	runtime.GC() // empties pools
	before, _ := read()
	view := fixture.Clique(neighbours + 1)
	m, err := New(Config{
		Self: "a", Members: view.Members, Graph: view.Graph, Params: make([]float32, size), Options: o, SerialCodec: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	now, block, sent := Time(0), uint64(0), map[Peer]uint64{}
	step := func(ev Event) {
		for _, effect := range m.Step(now, ev) {
			switch e := effect.(type) {
			case Train:
				block = e.Block
			case Send:
				sent[e.To], _ = Bulk(e.Message)
			case Ignored:
				t.Fatalf("%T: %s", ev, e.Reason)
			}
		}
	}
	step(Wake{})
	for round := range neighbours + 4 {
		for i, peer := range view.Members[1:][:min(round+1, neighbours)] {
			e := Estimate{Seq: uint64(round + 1), Round: m.Round(), Params: make([]float32, size)}
			if i == round {
				step(Joined{Peer: peer})
			} else if o.Codec.Kind == vec.Int8 {
				e.Params, e.Base, e.Frame = nil, e.Seq-1, make([]byte, size+size/64)
			}
			step(Received{From: peer, Message: e})
			if seq := sent[peer]; seq > 0 && (!uneven || round%neighbours == i) {
				delete(sent, peer)
				step(Sent{To: peer, Seq: seq})
			}
		}
		now += 1000
		_, start := read()
		step(Trained{Block: block, Steps: 1, Params: make([]float32, size)})
		live, end := read()
		held, allocated = max(held, live-before), max(allocated, end-start)
	}
	runtime.KeepAlive(m)
	return held, allocated
}

// This test reads the size of the heap, so it must not be parallel.
func TestMemoryPerNeighbour(t *testing.T) {
	if testkit.Slow(t); testkit.Race {
		t.Skip("the race detector changes what is allocated")
	}
	for _, c := range []struct {
		recipe string
		codec  vec.CodecKind
		uneven bool
		want   float64
	}{
		{"pulse", vec.Dense, false, 1},
		{"quorum", vec.Dense, true, 1},
		{"auto", vec.Auto, false, 1},
		{"pulse", vec.Int8, false, 1},
		{"quorum", vec.Int8, false, 1},
		{"quorum", vec.Int8, true, 3}, // also the estimate in flight, exact and decoded
	} {
		o := coded(c.recipe, vec.Codec{Kind: c.codec})
		held2, allocated2 := heldModels(t, o, 2, c.uneven)
		held6, allocated6 := heldModels(t, o, 6, c.uneven)
		held, allocated := (held6-held2)/4, (allocated6-allocated2)/4
		t.Logf("%v: %.2f models held and %.2f allocated per neighbour", c, held, allocated)
		if held > c.want+0.2 || allocated > 0.2 {
			t.Errorf("want at most %v held and none allocated", c.want)
		}
	}
}

// Serial links converge despite losses, also next to peers that pipeline. This is their worst case: frames arrive at
// once and acknowledgements take longer than a block, so estimates are staler and the error of int8 doubles.
func TestSerialCodecConverges(t *testing.T) {
	testkit.Numerical(t)
	for _, kind := range []vec.CodecKind{vec.Int8, vec.Slim, vec.Fragment} {
		settled := func(serial int) float64 {
			p := newQuadratic(t, coded("quorum", vec.Codec{Kind: kind}), 0.05)
			for _, name := range p.names[:serial] {
				c := p.configs[name]
				c.SerialCodec = true
				p.configs[name] = c
			}
			p.rebuild(p.options, nil)
			random := seed.Stream(1, "loss")
			p.sending, p.lose = 1100, func(Peer, Peer) bool { return random.IntN(100) == 0 }
			p.loseSilently = p.lose
			result := p.settled(100_000)
			if p.frames[false] > p.frames[true]/8 {
				t.Errorf("%s, %d serial peers: %d full estimates, %d frames", kind, serial, p.frames[false], p.frames[true])
			}
			return result
		}
		if none, half, all := settled(0), settled(4), settled(8); max(half, all) > 2.5*none {
			t.Errorf("%s: error %g with no serial peer, %g with half and %g with all", kind, none, half, all)
		}
	}
}
