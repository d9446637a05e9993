package gossip

import (
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/bench"
)

// Once the receivers recycle, neither end of a link allocates or copies a payload for a frame, also in a broadcast.
// This test counts all allocations of the process, so it must not be parallel.
func TestFramesAllocateNoPayload(t *testing.T) {
	race := debug.BuildSetting{Key: "-race", Value: "true"}
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, race) {
		t.Skip("under the race detector, the pools of yamux drop buffers")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const params, large, rounds = 250_000, 100e6, 20
	dense, frame := make([]float32, params), make([]byte, 4*params)
	part := make([]byte, fragment.NewLayout(large).MaxData(protocol.FragmentPart, 0))
	for name, message := range map[string]func(seq uint64) consensus.Message{
		"dense":      func(seq uint64) consensus.Message { return consensus.Estimate{Seq: seq, Params: dense} },
		"compressed": func(seq uint64) consensus.Message { return consensus.Estimate{Seq: seq, Frame: frame} },
		"fragment":   func(seq uint64) consensus.Message { return testFragment(protocol.FragmentPart, seq, part) },
	} {
		t.Run(name, func(t *testing.T) {
			model := withModel(params, false)
			if name == "fragment" {
				model = withModel(large, true)
			}
			hub, others := newPeer(t, "hub", model), []*testPeer{newPeer(t, "a", model), newPeer(t, "b", model)}
			others[0].discard, others[1].discard = true, true
			connect(t, hub, others[0], others[1])
			var shares []float64 // of the payload
			for seq := range uint64(rounds) {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				for _, p := range others {
					hub.mesh.Send(p.id(), message(seq+1), false)
				}
				bytes := next[Delivered](t, hub).Bytes + next[Delivered](t, hub).Bytes
				runtime.ReadMemStats(&after)
				shares = append(shares, float64(after.TotalAlloc-before.TotalAlloc)/float64(bytes))
			}
			share := bench.Median(shares)
			if t.Logf("a frame allocates %.4f of its size", share); share > 0.05 {
				t.Error("want at most 0.05")
			}
		})
	}
}

// Every form of estimate arrives unchanged and is counted with its own wire size.
func TestEstimateByteCounts(t *testing.T) {
	t.Parallel()
	a, b := newPeer(t, "a"), newPeer(t, "b")
	connect(t, a, b)
	extra := []float32{4, 3, 2, 1}
	total := int64(0)
	for i, e := range []consensus.Estimate{
		estimate(1),
		{Seq: 2, Base: 1, Weight: 0.5, Params: []float32{1, 2, 3, 4}, Extra: extra},
		{Seq: 3, Base: 2, Answer: 9, Work: 5, Frame: []byte{1, 2, 3}},
		{Seq: 4, Base: 3, Frame: make([]byte, 500), Extra: extra},
	} {
		a.mesh.Send(b.id(), e, i%2 == 0)
		size := a.mesh.host.Format.EstimateSize() - 4*4 + 4*len(e.Params) + len(e.Frame) + 4*len(e.Extra)
		if got := next[Delivered](t, a); got.Seq != e.Seq || got.Bytes != size {
			t.Errorf("estimate %d of %d bytes: delivered %+v", e.Seq, size, got)
		}
		if got := next[Inbound](t, b); got.Bytes != size || !reflect.DeepEqual(got.Message, consensus.Message(e)) {
			t.Errorf("estimate of %d bytes came as %+v, sent was %v", size, got, e)
		}
		total += int64(size)
	}
	speed := consensus.Speed{Epoch: 1, Peer: a.id(), Version: 2, StepTime: 3}
	a.mesh.Send(b.id(), speed, false)
	if got := next[Inbound](t, b).Message; got != consensus.Message(speed) {
		t.Errorf("speed came as %v", got)
	}
	if sent := a.mesh.Stats().SentFrame; sent != total {
		t.Errorf("%d bytes of frames were counted, %d sent", sent, total)
	}
}

// While a peer reads no events, deltas and their bases stay queued in order. Other full estimates still replace
// each other.
func TestBasesAreKept(t *testing.T) {
	t.Parallel()
	slow, err := Open(testConfig(t, "slow"))
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	a := newPeer(t, "a")
	addAddrs(a.mesh, slow)
	slow.SetNeighbours(1, []consensus.Peer{a.id()})
	a.mesh.SetNeighbours(1, []consensus.Peer{slow.ID()})
	next[Up](t, a)
	bases := []uint64{0, 0, 0, 3, 4, 0, 0, 7}
	for i, base := range bases {
		e := estimate(uint64(i + 1))
		if e.Base = base; base > 0 {
			e.Params, e.Frame = nil, []byte{byte(i)}
		}
		a.mesh.Send(slow.ID(), e, true)
		await(t, a, func(d Delivered) bool { return d.Seq == e.Seq })
	}
	var got []uint64
	for len(got) == 0 || got[len(got)-1] != uint64(len(bases)) {
		if in, ok := (<-slow.Events()).(Inbound); ok {
			got = append(got, in.Message.(consensus.Estimate).Seq)
		}
	}
	for _, seq := range []uint64{3, 4, 5, 7, 8} {
		if !slices.Contains(got, seq) {
			t.Errorf("estimate %d, which was acknowledged, is missing in %v", seq, got)
		}
	}
	if !slices.IsSorted(got) || slices.Contains(got, 6) {
		t.Errorf("the reader saw %v", got)
	}
}
