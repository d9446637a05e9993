package vec

import (
	"encoding/hex"
	"math"
	"math/rand/v2"
	"testing"
)

// widens reports whether the holder of y restores the codes of x. It fails the test if wrong codes pass both checks.
func widens(t *testing.T, x, y *values) bool {
	t.Helper()
	var l Lattice
	var sent, got, diff nibbles
	var narrow [NarrowBytes]byte
	sum := l.Encode(&sent, x, 1).Sum
	l.Narrow(&narrow, &sent)
	ok := l.Widen(&got, &narrow, y, 1) && l.Diff(&diff, &got, y, 1).Sum == sum
	if ok && got != sent {
		t.Errorf("wrong codes were accepted for %v and %v", x, y)
	}
	return ok
}

func TestNarrowCodesReachFiveSteps(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for at := range LatticeValues {
		for d := -5; d <= 5; d++ {
			x, y := closeValues(r, 0.7)
			if y[at] = x[at] + float32(d); !widens(t, &x, &y) {
				t.Fatalf("a difference of %d at value %d does not decode", d, at)
			}
		}
	}
}

func TestNarrowCodesDecodeUpToADeviation(t *testing.T) {
	const groups = 2000
	for deviation, want := range map[float64][2]int{1: {groups, groups}, 1.3: {1900, groups}, 2.5: {0, 0}, 20: {0, 0}} {
		r, decoded := rand.New(rand.NewPCG(1, 2)), 0
		for range groups {
			if x, y := closeValues(r, deviation); widens(t, &x, &y) {
				decoded++
			}
		}
		if decoded < want[0] || decoded > want[1] {
			t.Errorf("seed 1, deviation of %v steps: %d of %d groups decode, want %v", deviation, decoded, groups, want)
		}
	}
}

func TestDecodeGivesTheRoundedValuesOfTheSender(t *testing.T) {
	var l Lattice
	r := rand.New(rand.NewPCG(1, 3))
	for deviation, decodes := range map[float64]bool{0.3: true, 3: false} {
		var codes nibbles
		var got values
		x, y := closeValues(r, deviation)
		sum := l.Encode(&codes, &x, 4).Sum
		if ok := l.Decode(&got, &codes, &y, 0.25).Sum == sum; ok != decodes {
			t.Fatalf("deviation %v: the checksums agree: %t", deviation, ok)
		}
		for i, v := range x {
			if want := float32(math.RoundToEven(4*float64(v)) / 4); decodes && got[i] != want {
				t.Fatalf("value %d is %v, want %v", i, got[i], want)
			}
		}
	}
}

// The expected bytes were computed separately from the format in docs/reference/PROTOCOL.md.
func TestNarrowVector(t *testing.T) {
	var codes nibbles
	var narrow [NarrowBytes]byte
	for i := range codes {
		codes[i] = byte(i*i + 7*i)
	}
	new(Lattice).Narrow(&narrow, &codes)
	const want = "00009296a4b4c6e2f0902a4e64042e4af010c26e9c4cfe326020f2b684d4a68250308aeec4a48eead0b0220e7c6c5e524040" +
		"d2d6e4f486a2b0d06a0e24446e0a30d002ae5c8c3ef22060b2f6c494e6c21070caae84e4ceaa1070e2cebcac9e927bf3753a"
	if got := hex.EncodeToString(narrow[:]); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestNarrowCodesDecodeAFewLargerDifferences(t *testing.T) {
	for _, d := range []float32{-7, -6, 6, 7} {
		x, y := closeValues(rand.New(rand.NewPCG(1, 4)), 0)
		for i := range 10 {
			y[25*i] += d
		}
		if !widens(t, &x, &y) {
			t.Errorf("ten differences of %v among equal values do not decode", d)
		}
	}
}

func TestWidenTakesAnyBytesAndValues(t *testing.T) {
	var l Lattice
	r, accepted := rand.New(rand.NewPCG(1, 5)), 0
	for range 2000 {
		var narrow [NarrowBytes]byte
		var codes nibbles
		var y values
		for i := range y {
			y[i], narrow[i%NarrowBytes] = math.Float32frombits(r.Uint32()), byte(r.Uint32())
		}
		if l.Widen(&codes, &narrow, &y, 1) {
			accepted++
		}
	}
	if accepted > 2*2000>>(32-maxDoubts) {
		t.Errorf("seed 1: %d of 2000 random groups pass the checksum of the top bits", accepted)
	}
}

func TestTheSolverFindsTheVectorsOfASum(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 6))
		vectors, want := make([]uint32, 1+r.IntN(maxDoubts)), uint32(0)
		for i := range vectors {
			vectors[i] = r.Uint32() & r.Uint32()
			want ^= vectors[i] * r.Uint32N(2)
		}
		s, got := solver{rest: want}, uint32(0)
		for i, v := range vectors {
			s.add(v, 1<<i)
		}
		for i, v := range vectors {
			got ^= v * (s.used >> i & 1)
		}
		if s.rest != 0 || got != want {
			t.Fatalf("seed %d: the sum is %#x, want %#x", seed, got, want)
		}
	}
}
