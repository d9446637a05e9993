package vec

import (
	"fmt"
	"math/bits"
	"slices"
)

// Matrix is a row-major matrix, or the transpose of one.
type Matrix struct {
	data       []float32
	rows, cols int
	down, step int // distances in data to the next row and the next column
}

// NewMatrix returns the matrix in the first rows*cols values of data.
func NewMatrix(data []float32, rows, cols int) Matrix {
	if rows < 0 || cols < 0 || cols > 0 && rows > len(data)/cols {
		panic(fmt.Sprintf("vec: %d values are not a matrix of %d x %d", len(data), rows, cols))
	}
	return Matrix{data: data[:rows*cols], rows: rows, cols: cols, down: cols, step: 1}
}

// T returns the transpose of m, which shares its memory.
func (m Matrix) T() Matrix {
	return Matrix{data: m.data, rows: m.cols, cols: m.rows, down: m.step, step: m.down}
}

func (m Matrix) at(i, j int) float32 { return m.data[i*m.down+j*m.step] }

// part returns at most rows x cols values from row i and column j on.
func (m Matrix) part(i, j, rows, cols int) Matrix {
	m.data, m.rows, m.cols = m.data[i*m.down+j*m.step:], min(rows, m.rows-i), min(cols, m.cols-j)
	return m
}

// A panel is the part of b that stays in the first-level cache while bandRows rows of a pass. The marks of a row of
// a fill one word, and a row of results fills eight registers.
const (
	panelRows = 64
	panelCols = 64
	bandRows  = 256
	lanes     = 8
)

// Multiplier multiplies matrices. The zero value is ready to use. It holds scratch space and is not safe for
// concurrent use.
type Multiplier struct{ panel []float32 }

// AddProduct adds a*b to c, which must not be a transpose nor overlap them.
//
// Each result adds its rounded products in order, and omits those with a zero from a. The bits therefore do not
// depend on the panel sizes or on fused multiply-add. Omitting zeros also saves most of the work for images and for
// the outputs of a ReLU.
func (m *Multiplier) AddProduct(c, a, b Matrix) {
	mustMatch(c.rows, a.rows)
	mustMatch(a.cols, b.rows)
	mustMatch(b.cols, c.cols)
	mustMatch(1, c.step)
	var marks [bandRows]uint64
	for i := 0; i < c.rows; i += bandRows {
		for k := 0; k < a.cols; k += panelRows {
			band := a.part(i, k, bandRows, panelRows)
			mark(marks[:band.rows], band)
			for j := 0; j < c.cols; {
				cols := panelWidth(c.cols - j)
				multiply(c.part(i, j, bandRows, cols), band, m.pack(b.part(k, j, panelRows, cols)), marks[:band.rows])
				j += cols
			}
		}
	}
}

// panelWidth returns how many of the remaining columns the next panel takes. It leaves the last one a whole vector.
func panelWidth(remaining int) int {
	if remaining <= panelCols {
		return remaining
	}
	return min(panelCols, remaining-lanes)
}

// mark sets bit k of marks[i] if the value in row i and column k of a is not zero. A loop over these bits avoids a
// branch on each value, which could not be predicted.
func mark(marks []uint64, a Matrix) {
	clear(marks)
	done := a
	switch {
	case hasAVX2 && a.step == 1 && a.cols >= lanes:
		done.cols &^= lanes - 1
		markRowsAVX2(marks, done)
	case hasAVX2 && a.down == 1 && a.rows >= lanes:
		done.rows &^= lanes - 1
		markColumnsAVX2(marks, done)
	default:
		done.rows = 0
	}
	if done.rows == a.rows && done.cols == a.cols {
		return
	}
	for i := range marks {
		k := 0
		if i < done.rows {
			k = done.cols
		}
		for ; k < a.cols; k++ {
			marks[i] |= (uint64(absBits(a.at(i, k))) + sign - 1) >> 31 << (k & 63)
		}
	}
}

// pack returns b as a row-major matrix without gaps, which would make its rows evict each other from the cache.
func (m *Multiplier) pack(b Matrix) Matrix {
	if b.step == 1 && b.down == b.cols {
		return b
	}
	m.panel = slices.Grow(m.panel[:0], b.rows*b.cols)[:b.rows*b.cols]
	for k := range b.rows {
		to, from := m.panel[k*b.cols:][:b.cols], b.data[k*b.down:]
		if b.step == 1 {
			copy(to, from)
			continue
		}
		for j := range to {
			to[j] = from[j*b.step]
		}
	}
	return NewMatrix(m.panel, b.rows, b.cols)
}

// multiply adds to c the product of the marked values of a and a panel.
func multiply(c, a, b Matrix, marks []uint64) {
	if hasAVX2 && c.cols >= lanes {
		multiplyAVX2(c, a, b, marks)
		return
	}
	for i, marked := range marks {
		row := c.data[i*c.down:][:c.cols]
		for ; marked != 0; marked &= marked - 1 {
			k := bits.TrailingZeros64(marked)
			factor, terms := a.at(i, k), b.data[k*b.down:][:len(row)]
			if len(row) >= lanes {
				Axpy(row, factor, terms)
				continue
			}
			for j, v := range terms {
				row[j] += float32(factor * v)
			}
		}
	}
}
