package vec

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// blockCode is levels or squares.
type blockCode struct {
	name       string
	bytes      int
	encode     func(dst []byte, x []float32) []byte
	add, widen func(x []float32, frame []byte)
}

var blockCodes = []blockCode{
	{"levels", LevelBytes, AppendLevels, AddLevels, WidenLevels},
	{"squares", SquareBytes, AppendSquares, AddSquares, WidenSquares},
}

func noise(r *rand.Rand, n int) []byte {
	data := make([]byte, n)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	return data
}

func TestBlockCodesMatchPortable(t *testing.T) {
	for _, c := range blockCodes {
		matchPortable(t, 600, func(r *rand.Rand) any {
			n := (anyLength(r) + LevelBlock/2) / LevelBlock * LevelBlock
			frame := c.encode(noise(r, r.IntN(3)), edgeVector(r, n, r.IntN(2) == 0))
			results := []any{frame}
			size := n / LevelBlock * c.bytes
			for _, frame := range [][]byte{frame[len(frame)-size:], noise(r, size)} {
				sum, widened := edgeVector(r, n, true), edgeVector(r, n, false)
				c.add(sum, frame)
				c.widen(widened, frame)
				results = append(results, bitsOf(sum[:cap(sum)]), bitsOf(widened[:cap(widened)]))
			}
			return results
		})
	}
}

// Every bfloat16 is the peak of a block once, with low bits at or beside a tie. The other values cover all levels.
func TestBlockCodesMatchPortableAtEveryPeak(t *testing.T) {
	for _, c := range blockCodes {
		matchPortable(t, 1, func(r *rand.Rand) any {
			x := make([]float32, 0, LevelBlock<<15)
			for high := range uint32(1 << 15) {
				peak := high<<16 | []uint32{0, 0x7fff, 0x8000, 0xffff, r.Uint32N(1 << 16)}[r.IntN(5)]
				for range LevelBlock {
					below := min(peak, r.Uint32N(levelSpan>>r.IntN(3)+1<<23))
					x = append(x, math.Float32frombits(peak-below|r.Uint32()&signBit))
				}
				x[len(x)-1-r.IntN(LevelBlock)] = math.Float32frombits(peak)
			}
			return string(c.encode(nil, x))
		})
	}
}

func TestCombineBF16MatchesPortable(t *testing.T) {
	matchPortable(t, 300, func(r *rand.Rand) any {
		n := anyLength(r)
		dst, x, frame := edgeVector(r, n, false), edgeVector(r, n, false), noise(r, 2*n)
		CombineBF16(dst, x, frame)
		Axpy(x, 1, WidenBF16(make([]float32, n), frame))
		if !slices.Equal(bitsOf(dst), bitsOf(x)) {
			t.Errorf("the sum of %d values differs from that of the widened ones", n)
		}
		CombineBF16(dst, dst, frame)
		return bitsOf(dst[:cap(dst)])
	})
}

// eachKernel runs a test with and without assembly.
func eachKernel(t *testing.T, test func(t *testing.T)) {
	t.Run("default", test)
	portably(func() { t.Run("portable", test) })
}

// eachCode runs a test for each code and kernel.
func eachCode(t *testing.T, test func(t *testing.T, c blockCode, r *rand.Rand)) {
	for _, c := range blockCodes {
		t.Run(c.name, func(t *testing.T) {
			eachKernel(t, func(t *testing.T) { test(t, c, rand.New(rand.NewPCG(1, 0))) })
		})
	}
}

// Peers of different versions add each other's gradients. The hashes are those of version 0.5.0.
func TestBlockCodesKeepTheReleasedBits(t *testing.T) {
	want := map[string]string{"levels": "5d92acca78f16269", "squares": "6c4e28c434cd355c"}
	eachCode(t, func(t *testing.T, c blockCode, r *rand.Rand) {
		hash, x, sum := sha256.New(), make([]float32, 4*LevelBlock), make([]float32, 4*LevelBlock)
		for exponent := range uint32(256) {
			for i := range x {
				x[i] = math.Float32frombits(r.Uint32()&^(0xff<<23) | (exponent-min(exponent, r.Uint32N(12)))<<23)
			}
			frame := c.encode(nil, x)
			c.add(sum, frame)
			hash.Write(frame)
			if err := binary.Write(hash, binary.LittleEndian, bitsOf(sum)); err != nil {
				t.Fatal(err)
			}
		}
		if got := fmt.Sprintf("%.8x", hash.Sum(nil)); got != want[c.name] {
			t.Errorf("the hash is %s", got)
		}
	})
}

// Even a frame of negative zeros gives positive ones.
func TestWideningIsAddingToZeros(t *testing.T) {
	eachCode(t, func(t *testing.T, c blockCode, r *rand.Rand) {
		frame := noise(r, c.bytes<<16)
		for head := range 1 << 16 {
			binary.LittleEndian.PutUint16(frame[head*c.bytes:], uint16(head))
		}
		for part := range slices.Chunk(frame, 64*c.bytes) {
			got, want := slices.Repeat([]float32{1}, 64*LevelBlock), make([]float32, 64*LevelBlock)
			c.widen(got, part)
			c.add(want, part)
			if !slices.Equal(bitsOf(got), bitsOf(want)) {
				t.Fatalf("the blocks from head %x on differ", part[:baseBytes])
			}
		}
	})
}

// A kernel looks ahead to the next block, and a long vector takes several calls.
func TestBlocksAreIndependent(t *testing.T) {
	eachCode(t, func(t *testing.T, c blockCode, r *rand.Rand) {
		x := edgeVector(r, callValues+3*LevelBlock, false)
		got, want := make([]float32, len(x)), make([]float32, len(x))
		var frame []byte
		for lo := 0; lo < len(x); lo += LevelBlock {
			frame = c.encode(frame, x[lo:lo+LevelBlock])
			c.widen(want[lo:lo+LevelBlock], frame[len(frame)-c.bytes:])
		}
		if !slices.Equal(c.encode(nil, x), frame) {
			t.Error("the frame differs from those of the blocks")
		}
		if c.widen(got, frame); !slices.Equal(bitsOf(got), bitsOf(want)) {
			t.Error("the values differ from those of the blocks")
		}
	})
}

func TestEncodingOverwritesOnlyItsFrame(t *testing.T) {
	eachCode(t, func(t *testing.T, c blockCode, r *rand.Rand) {
		x := edgeVector(r, 3*LevelBlock, true)
		x[LevelBlock] = float32(math.Inf(1))
		for before := range 4 {
			memory := noise(r, 4*c.bytes)
			want := slices.Clone(memory)
			copy(want[before:], c.encode(nil, x))
			if c.encode(memory[:before], x); !slices.Equal(memory, want) {
				t.Errorf("after %d bytes: got %x, want %x", before, memory, want)
			}
		}
	})
}

func TestBlockCodesLeaveTheirVectorsOnTheStack(t *testing.T) {
	if n := testing.AllocsPerRun(10, func() {
		var x [LevelBlock]float32
		var frame [2 * LevelBlock]byte
		AddLevels(x[:], AppendLevels(frame[:0], x[:]))
		WidenLevels(x[:], frame[:LevelBytes])
		AddSquares(x[:], AppendSquares(frame[:0], x[:]))
		WidenSquares(x[:], frame[:SquareBytes])
		CombineBF16(x[:], x[:], frame[:])
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestBlockCodesRefuseOtherLengths(t *testing.T) {
	eachCode(t, func(t *testing.T, c blockCode, _ *rand.Rand) {
		x, frame := make([]float32, 2*LevelBlock), make([]byte, 2*LevelBytes)
		for name, call := range map[string]func(){
			"encoding a partial block": func() { c.encode(nil, x[1:]) },
			"adding a partial block":   func() { c.add(x[:halfBlock], frame[:c.bytes/2]) },
			"adding a long frame":      func() { c.add(x[:LevelBlock], frame[:2*c.bytes]) },
			"widening a short frame":   func() { c.widen(x, frame[:c.bytes]) },
			"combining a short frame":  func() { CombineBF16(x, x, frame) },
			"combining a short vector": func() { CombineBF16(x[:2], x[:1], frame[:4]) },
		} {
			func() {
				defer func() {
					if recover() == nil {
						t.Errorf("%s did not panic", name)
					}
				}()
				call()
			}()
		}
	})
}
