package vec

import (
	"math/rand/v2"
	"os"
	"runtime/debug"
	"syscall"
	"testing"
	"unsafe"
)

// fence hands out memory that begins or ends at a page which cannot be accessed. Neither the compiler nor the race
// detector sees what assembly reads.
type fence struct {
	t     *testing.T
	after bool // the forbidden page follows the memory
}

func (f fence) bytes(n int) []byte {
	page := os.Getpagesize()
	size := (n + page - 1) / page * page
	all, err := syscall.Mmap(-1, 0, size+2*page, syscall.PROT_NONE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = syscall.Munmap(all) })
	usable := all[page : page+size : page+size]
	if err := syscall.Mprotect(usable, syscall.PROT_READ|syscall.PROT_WRITE); size > 0 && err != nil {
		f.t.Fatal(err)
	}
	if f.after {
		return usable[size-n:]
	}
	return usable[:n:n]
}

func fenced[T float32 | float64](f fence, n int) []T {
	memory := f.bytes(n * int(unsafe.Sizeof(T(0))))
	x := unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(memory))), n)
	for i := range x {
		x[i] = T(i%7 + 1)
	}
	return x
}

// faults reports whether f touches a forbidden page.
func faults(f func()) (faulted bool) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		failure := recover()
		if _, faulted = failure.(interface{ Addr() uintptr }); !faulted && failure != nil {
			panic(failure)
		}
	}()
	f()
	return false
}

func TestFenceCatchesAnOverrun(t *testing.T) {
	x := fenced[float32](fence{t, true}, turnValues-1)
	if !faults(func() { Peak(unsafe.Slice(&x[0], turnValues)) }) {
		t.Error("reading past the end did not fault")
	}
}

func TestKernelsStayWithinTheirVectors(t *testing.T) {
	for _, n := range []int{1, 4, 31, 32, 33, 63, 64, 100, 256, 300, callValues + 40} {
		for _, f := range []fence{{t, false}, {t, true}} {
			x, y, z := fenced[float32](f, n), fenced[float32](f, n), fenced[float32](f, n)
			halves, levels := f.bytes(2*n), f.bytes(n+4*((n+63)/64))
			for name, kernel := range map[string]func(){
				"Axpy":         func() { Axpy(x, 0.5, y) },
				"Combine":      func() { Combine(x, y, 0.5, z) },
				"MoveInto":     func() { MoveInto(x, x, 0.5, y, z) },
				"Mix":          func() { Mix(x, y, []float32{0.1, 0.2}, [][]float32{z, z}) },
				"KeepPositive": func() { KeepPositive(x, y) },
				"Distance":     func() { Distance(x, y) },
				"Peak":         func() { Peak(x) },
				"ExpEach":      func() { ExpEach(fenced[float64](f, n)) },
				"AppendBF16":   func() { AppendBF16(halves[:0], y) },
				"decodeBF16":   func() { decodeBF16(x, halves) },
				"CombineBF16":  func() { CombineBF16(x, y, halves) },
				"AppendInt8":   func() { AppendInt8(levels[:0], y, x, 64) },
				"decodeInt8":   func() { decodeInt8(x, y, levels, 64) },
			} {
				if faults(kernel) {
					t.Errorf("%s leaves its %d values (fence after them: %t)", name, n, f.after)
				}
			}
		}
	}
}

func TestStreamingStaysWithinItsVectors(t *testing.T) {
	const n = streamValues + turnValues
	for _, f := range []fence{{t, false}, {t, true}} {
		x, base := fenced[float32](f, n), fenced[float32](f, n)
		halves, levels := f.bytes(2*n), f.bytes(n+4*((n+255)/256))
		for name, kernel := range map[string]func(){
			"AppendBF16": func() { AppendBF16(halves[:0], x) },
			"decodeBF16": func() { decodeBF16(x, halves) },
			"decodeInt8": func() { decodeInt8(x, base, levels, 256) },
		} {
			if faults(kernel) {
				t.Errorf("%s leaves its values (fence after them: %t)", name, f.after)
			}
		}
	}
}

func TestLatticeStaysWithinItsGroup(t *testing.T) {
	for _, f := range []fence{{t, false}, {t, true}} {
		var l Lattice
		x := (*values)(fenced[float32](f, LatticeValues))
		codes, diff := (*nibbles)(f.bytes(LatticeBytes)), (*nibbles)(f.bytes(LatticeBytes))
		if faults(func() {
			l.Encode(codes, x, 1)
			l.Diff(diff, codes, x, 2)
			LatticeAdd(x, diff, 1)
		}) {
			t.Errorf("a kernel leaves its group (fence after it: %t)", f.after)
		}
	}
}

func TestProductStaysWithinItsMatrices(t *testing.T) {
	var m Multiplier
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		f := fence{t, seed%2 == 0}
		matrix := func(rows, cols int, transposed bool) Matrix {
			if transposed {
				return NewMatrix(fenced[float32](f, rows*cols), cols, rows).T()
			}
			return NewMatrix(fenced[float32](f, rows*cols), rows, cols)
		}
		rows, deep, cols := 1+r.IntN(20), 1+r.IntN(2*panelRows), 1+r.IntN(2*panelCols)
		c, a, b := matrix(rows, cols, false), matrix(rows, deep, r.IntN(2) == 0), matrix(deep, cols, r.IntN(2) == 0)
		if faults(func() { m.AddProduct(c, a, b) }) {
			t.Fatalf("seed %d: the product of %d x %d x %d leaves its matrices", seed, rows, deep, cols)
		}
	}
}

func TestBlockCodesStayWithinTheirVectors(t *testing.T) {
	for _, c := range blockCodes {
		for _, blocks := range []int{0, 1, 3, callValues/LevelBlock + 1} {
			for _, f := range []fence{{t, false}, {t, true}} {
				x, frame := fenced[float32](f, blocks*LevelBlock), f.bytes(blocks*c.bytes)
				if faults(func() {
					c.encode(frame[:0], x)
					c.add(x, frame)
					c.widen(x, frame)
				}) {
					t.Errorf("a kernel of %s leaves its %d blocks (fence after them: %t)", c.name, blocks, f.after)
				}
			}
		}
	}
}
