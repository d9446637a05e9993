package wire

import (
	"bytes"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestReaderReusesBuffers(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const size = 100_000
	f, free := Format{Params: 1e8, Fragments: true}, NewBuffers()
	read := func(n int) []byte {
		m := consensus.Fragment{Kind: protocol.FragmentPart, Phase: protocol.PhaseTraining, Data: bytes.Repeat([]byte{7}, n)}
		r := NewReader(bytes.NewReader(mustAppend(t, f, m)), f)
		r.Reuse(free)
		p, _, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		got := p.(Frame).Message.(consensus.Fragment).Data
		if !bytes.Equal(got, m.Data) {
			t.Errorf("%d bytes changed", n)
		}
		return got
	}
	for n, want := range map[int]bool{size: true, size * 9 / 10: true, size + 1: false, size / 2: false} {
		old := make([]byte, size)
		free.Put(old)
		if first, second := &read(n)[0] == &old[0], &read(n)[0] == &old[0]; first != want || second {
			t.Errorf("%d bytes: reused %t, then %t; want %t, then false", n, first, second, want)
		}
	}
}

// An estimate overwrites all of a reused payload, and no payload is used twice.
func TestReaderReusesEstimates(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const params = 100_000
	f, free := Format{Params: params}, NewBuffers()
	read := func(want consensus.Estimate) consensus.Estimate {
		r := NewReader(bytes.NewReader(mustAppend(t, f, want)), f)
		r.Reuse(free)
		p, _, err := r.Next()
		if err != nil || !reflect.DeepEqual(p, Frame{Message: want}) {
			t.Fatalf("the estimate changed: error %v", err)
		}
		return p.(Frame).Message.(consensus.Estimate)
	}
	dense, compressed := ramp(params), consensus.Estimate{Frame: bytes.Repeat([]byte{7}, params)}
	old := consensus.Estimate{Params: slices.Repeat([]float32{-1}, params), Frame: make([]byte, params)}
	free.PutEstimate(old)
	if &read(dense).Params[0] != &old.Params[0] || &read(dense).Params[0] == &old.Params[0] {
		t.Error("the vector was not reused exactly once")
	}
	free.PutEstimate(consensus.Estimate{Params: make([]float32, params+1)})
	read(dense)
	free.PutEstimate(consensus.Estimate{Params: old.Params})
	if &read(compressed).Frame[0] != &old.Frame[0] || &read(compressed).Frame[0] == &old.Frame[0] {
		t.Error("the frame was not reused exactly once")
	}
	if len(free.vectors) > 0 {
		t.Error("a free vector outlasted a compressed estimate")
	}
}

func TestFreeVectorsAreBounded(t *testing.T) {
	for params, want := range map[int]int{100: 0, 10_000: maxFreeVectors, 1 << 20: 8, 10 << 20: minFreeVectors} {
		free, e := NewBuffers(), consensus.Estimate{Params: make([]float32, params)}
		for range 2 * maxFreeVectors {
			free.PutEstimate(e)
		}
		if got := len(free.vectors); got != want {
			t.Errorf("%d vectors of %d values were kept, want %d", got, params, want)
		}
	}
}

func TestBuffersAreCollected(t *testing.T) {
	free := NewBuffers()
	for range 2 * protocol.MaxFragments {
		free.Put(bytes.Repeat([]byte{1}, minReused))
	}
	runtime.GC()
	if free.Get(minReused)[:1][0] != 0 {
		t.Error("a free buffer survived a collection")
	}
}
