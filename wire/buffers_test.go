package wire

import (
	"bytes"
	"runtime"
	"runtime/debug"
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

func TestBuffersAreCollected(t *testing.T) {
	free := NewBuffers()
	for range 2 * protocol.MaxFragments {
		free.Put(bytes.Repeat([]byte{1}, minReused))
	}
	runtime.GC()
	if free.get(minReused)[:1][0] != 0 {
		t.Error("a free buffer survived a collection")
	}
}
