package vec

import (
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
