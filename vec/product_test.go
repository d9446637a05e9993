package vec

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// anyMatrix returns a matrix or a transpose, of which a random fraction is zero.
func anyMatrix(r *rand.Rand, rows, cols int) Matrix {
	data, zeros := edgeVector(r, rows*cols, false), r.Float64()
	ordinary := r.IntN(4) > 0
	for i := range data {
		if r.Float64() < zeros {
			data[i] = 0
		} else if ordinary {
			data[i] = float32(r.NormFloat64())
		}
	}
	if r.IntN(2) == 0 {
		return NewMatrix(data, cols, rows).T()
	}
	return NewMatrix(data, rows, cols)
}

func naiveProduct(c []float32, a, b Matrix) {
	for i := range a.rows {
		for j := range b.cols {
			for k := range a.cols {
				if v := a.at(i, k); v != 0 {
					c[i*b.cols+j] += float32(v * b.at(k, j))
				}
			}
		}
	}
}

// Every width up to two panels and a vector occurs, with depths and heights on both sides of a block's.
func TestProductMatchesNaive(t *testing.T) {
	var m Multiplier
	for seed := range 3 * (2*panelCols + lanes + 1) {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		rows, deep, cols := r.IntN(20), r.IntN(20), seed/3
		switch seed % 3 {
		case 1:
			rows += bandRows - 6
		case 2:
			deep += (1+r.IntN(2))*panelRows - 6
		}
		a, b, start := anyMatrix(r, rows, deep), anyMatrix(r, deep, cols), make([]float32, rows*cols+turnValues)
		for i := range start {
			start[i] = r.Float32()
		}
		want, fast, portable := slices.Clone(start), slices.Clone(start), slices.Clone(start)
		naiveProduct(want, a, b)
		m.AddProduct(NewMatrix(fast, rows, cols), a, b)
		portably(func() { m.AddProduct(NewMatrix(portable, rows, cols), a, b) })
		for name, got := range map[string][]float32{"default": fast, "portable": portable} {
			if !slices.Equal(bitsOf(got), bitsOf(want)) {
				t.Fatalf("seed %d: the %s product of %d x %d x %d differs", seed, name, rows, deep, cols)
			}
		}
	}
}

func TestProductRefusesWrongShapes(t *testing.T) {
	matrix := func(rows, cols int) Matrix { return NewMatrix(make([]float32, rows*cols), rows, cols) }
	var m Multiplier
	for name, run := range map[string]func(){
		"rows":       func() { m.AddProduct(matrix(3, 8), matrix(2, 4), matrix(4, 8)) },
		"depth":      func() { m.AddProduct(matrix(2, 8), matrix(2, 4), matrix(3, 8)) },
		"columns":    func() { m.AddProduct(matrix(2, 9), matrix(2, 4), matrix(4, 8)) },
		"transposed": func() { m.AddProduct(matrix(8, 2).T(), matrix(2, 4), matrix(4, 8)) },
		"short":      func() { NewMatrix(make([]float32, 7, 8), 2, 4) },
		"negative":   func() { NewMatrix(make([]float32, 8), -2, -4) },
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("no panic")
				}
			}()
			run()
		})
	}
}

func TestProductByHand(t *testing.T) {
	a, b := []float32{1, 2, 0, -1, 3, 4}, []float32{5, 6, 7, 8, 9, 10}
	for name, c := range map[string]struct {
		a, b Matrix
		want []float32
	}{
		"plain":      {NewMatrix(a, 2, 3), NewMatrix(b, 3, 2), []float32{119, 122, 152, 158}},
		"left":       {NewMatrix(a, 3, 2).T(), NewMatrix(b, 3, 2), []float32{132, 136, 139, 144}},
		"right":      {NewMatrix(a, 2, 3), NewMatrix(b, 2, 3).T(), []float32{117, 126, 141, 159}},
		"twice":      {NewMatrix(a, 2, 3).T().T(), NewMatrix(b, 3, 2), []float32{119, 122, 152, 158}},
		"no columns": {NewMatrix(nil, 2, 0), NewMatrix(nil, 0, 2), []float32{100, 100, 100, 100}},
	} {
		got := []float32{100, 100, 100, 100}
		new(Multiplier).AddProduct(NewMatrix(got, 2, 2), c.a, c.b)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// A fused multiply-add would keep the 2^-24 of the product.
func TestProductRoundsEveryProduct(t *testing.T) {
	const factor = 1 + 1.0/(1<<12)
	for _, cols := range []int{1, lanes, panelCols + 1} {
		c, b := slices.Repeat([]float32{-1}, cols), slices.Repeat([]float32{factor}, cols)
		new(Multiplier).AddProduct(NewMatrix(c, 1, cols), NewMatrix([]float32{factor}, 1, 1), NewMatrix(b, 1, cols))
		if want := slices.Repeat([]float32{1.0 / (1 << 11)}, cols); !slices.Equal(c, want) {
			t.Errorf("%d columns: %v, want %v", cols, c, want)
		}
	}
}

func TestMarkSeesEveryValue(t *testing.T) {
	const rows, cols = 19, panelRows
	data := make([]float32, rows*cols)
	for _, a := range []Matrix{NewMatrix(data, rows, cols), NewMatrix(data, cols, rows).T()} {
		for _, bits := range []uint32{1, sign | 1, 0x7fc00000, sign} {
			for at := range rows * cols {
				i, k := at/cols, at%cols
				clear(data)
				data[i*a.down+k*a.step] = math.Float32frombits(bits)
				got, want := slices.Repeat([]uint64{7}, rows), make([]uint64, rows)
				if bits != sign {
					want[i] = 1 << k
				}
				if mark(got, a); !slices.Equal(got, want) {
					t.Fatalf("bits %#x in row %d, column %d with step %d: marks %x", bits, i, k, a.step, got)
				}
			}
		}
	}
}
