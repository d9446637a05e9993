package consensus

import (
	"encoding/binary"
	"encoding/json"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// framing lists the codecs that always encode frames.
var framing = []vec.CodecKind{vec.BF16, vec.Int8, vec.TopK, vec.Slim, vec.Fragment}

// FuzzFrame sends a full estimate and two arbitrary frames. The replica must stay finite and keep its length, and a
// frame must not modify its base.
func FuzzFrame(f *testing.F) {
	const size = 40
	whole := make([]float32, size)
	for i := range whole {
		whole[i] = float32(i%7) - 3
	}
	receiver := func(t testing.TB, kind vec.CodecKind) *Machine {
		w := newNetwork(t, ring(4, 1), coded("quorum", vec.Codec{Kind: kind}), func(_ int, c *Config) {
			c.Params = make([]float32, size)
		})
		m := w.peers["a"]
		m.Step(0, Wake{})
		m.Step(0, Received{From: "b", Message: Estimate{Seq: 1, Params: whole}})
		return m
	}
	for k, kind := range framing {
		coder, link := codec.New(vec.Codec{Kind: kind}.WithDefaults(), "b", size, false), &codec.Link{}
		encode := func(seq uint64, x []float32) []byte {
			defer coder.Resolve(link, seq, true)
			return coder.Encode(link, Estimate{Seq: seq, Params: x}, false).Frame
		}
		encode(1, whole)
		moved := slices.Clone(whole)
		moved[3], moved[30] = 9, -0.5
		first := encode(2, moved)
		moved = slices.Clone(moved)
		moved[4] = 1
		second := encode(3, moved)
		f.Add(uint8(k), first, second)
		f.Add(uint8(k), first[:len(first)-1], first)
	}
	f.Fuzz(func(t *testing.T, kind uint8, first, second []byte) {
		m := receiver(t, framing[int(kind)%len(framing)])
		n := m.engine.Neighbour("b")
		for i, frame := range [][]byte{first, second} {
			before, copied := n.Replica.Params, slices.Clone(n.Replica.Params)
			e := Estimate{Seq: uint64(i + 2), Base: n.Replica.Seq, Frame: frame}
			m.Step(Time(i), Received{From: "b", Message: e})
			if got := n.Replica.Params; len(got) != size || !vec.Finite(got) {
				t.Fatalf("frame %x became %v", frame, got)
			}
			if !slices.Equal(before, copied) {
				t.Fatalf("frame %x modified its base", frame)
			}
		}
	})
}

// FuzzState corrupts numbers in a checkpoint; changes holds pairs of an index and a value. Restore must refuse the
// state or return a machine that keeps its invariants.
func FuzzState(f *testing.F) {
	all := savedStates(f)
	f.Add(uint8(0), []byte{0, 0, 1, 3, 0, 0x80, 0x80, 0x80, 0x80, 0x10}, []byte("what comes after a damaged state"))
	f.Add(uint8(9), []byte{40, 0, 7}, []byte("\x00\x0e\x01\x0e"))
	f.Fuzz(func(t *testing.T, which uint8, changes, script []byte) {
		s := all[int(which)%len(all)]
		text := s.text
		for range 8 {
			if len(changes) < 3 {
				break
			}
			number, used := binary.Varint(changes[2:])
			text = s.with(int(binary.LittleEndian.Uint16(changes)), number, text)
			changes = changes[2+max(1, used):] // an invalid varint counts as 0
		}
		s.resume(t, text, script[:min(len(script), 200)])
	})
}

func TestStatesWithOneWrongNumber(t *testing.T) {
	testkit.Numerical(t)
	script := []byte("\x00\x0e\x01\x0e\x03\x05\x0d\x07\x00\x0e\x04\x02\x0e")
	wrong := []int64{-1, 3, 1 << 40, math.MaxInt64, math.MinInt64}
	for i, s := range savedStates(t) {
		for at := range numbers.FindAllIndex(s.text, -1) {
			if testkit.Race && (i+at)%21 != 0 {
				continue // slow, and free of goroutines
			}
			s.resume(t, s.with(at, wrong[(i+at)%len(wrong)], s.text), script)
		}
	}
}

// saved is a peer's checkpoint and config.
type saved struct {
	name    string
	config  Config
	text    []byte
	vectors map[string][]float32
}

// savedStates returns a checkpoint from the middle of a run for every variant.
func savedStates(t testing.TB) []saved {
	var states []saved
	all := variants()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		w := newNetwork(t, ring(4, 1), all[name], spread)
		w.step = jitter(1, map[Peer]float64{"b": 3})
		w.run(20_500)
		m := w.peers["a"]
		text, err := json.Marshal(m.State())
		if err != nil {
			t.Fatal(err)
		}
		states = append(states, saved{name, w.configs["a"], text, m.State().Vectors})
	}
	return states
}

// numbers matches the numbers in a JSON state. No name in it contains a digit.
var numbers = regexp.MustCompile(`-?\d[\d.e+-]*`)

// with replaces one of the numbers of a text.
func (s saved) with(at int, number int64, text []byte) []byte {
	found := numbers.FindAllIndex(text, -1)
	place := found[at%len(found)]
	return slices.Concat(text[:place[0]], strconv.AppendInt(nil, number, 10), text[place[1]:])
}

// resume restores the state in text, if it is valid, and drives the machine.
func (s saved) resume(t testing.TB, text, script []byte) {
	var state State
	if json.Unmarshal(text, &state) != nil {
		return
	}
	state.Vectors = s.vectors
	defer func() {
		if panicked := recover(); panicked != nil {
			t.Errorf("%s panics after restoring %s: %v", s.name, text, panicked)
			panic(panicked)
		}
	}()
	if m, err := Restore(s.config, state); err == nil {
		drive(t, m, 1<<40, script)
	}
}
