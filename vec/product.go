package vec

import (
	"fmt"
	"math"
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

// part returns at most rows x cols values from row i and column j on.
func (m Matrix) part(i, j, rows, cols int) Matrix {
	m.data, m.rows, m.cols = m.data[i*m.down+j*m.step:], min(rows, m.rows-i), min(cols, m.cols-j)
	return m
}

// A panel is the part of b that stays in the first-level cache while bandRows rows of a pass. A row of results with
// panelCols columns fits eight registers.
const (
	panelRows = 96
	panelCols = 64
	bandRows  = 256
	lanes     = 8
)

// Multiplier multiplies matrices. The zero value is ready to use. It holds scratch space and is not safe for
// concurrent use.
type Multiplier struct {
	panel []float32
	// terms lists the nonzero values of a band of a. Each row starts with the index of the next row's start. A term
	// has the bits of a value in its low half, and the start of the panel's row that it multiplies in its high half.
	terms []uint64
}

// AddProduct adds a*b to c, which must not be a transpose nor overlap them.
//
// Each result adds its rounded products in order, and omits those with a zero from a. The bits therefore do not
// depend on the block sizes or on fused multiply-add. Omitting zeros also saves most of the work for images and for
// the outputs of a ReLU.
func (m *Multiplier) AddProduct(c, a, b Matrix) {
	mustMatch(c.rows, a.rows)
	mustMatch(a.cols, b.rows)
	mustMatch(b.cols, c.cols)
	mustMatch(1, c.step)
	stride := min(b.cols, panelCols)
	for i := 0; i < c.rows; i += bandRows {
		for k := 0; k < a.cols; k += panelRows {
			m.list(a.part(i, k, bandRows, panelRows), stride)
			for j, cols := 0, 0; j < c.cols; j += cols {
				if cols = min(c.cols-j, panelCols); c.cols-j > panelCols && c.cols-j-cols < lanes {
					cols -= lanes // the last panel must fill a vector too
				}
				m.addTerms(c.part(i, j, bandRows, cols), m.pack(b.part(k, j, panelRows, cols), stride))
			}
		}
	}
}

// list fills m.terms for a panel with the given stride.
func (m *Multiplier) list(a Matrix, stride int) {
	size := a.rows * (a.cols + 1)
	terms, n := slices.Grow(m.terms[:0], size)[:size], 0
	for i := range a.rows {
		end := n + 1 + listRow(terms[n+1:], a.data[i*a.down:][:(a.cols-1)*a.step+1], a.step, uint64(stride)<<32)
		terms[n], n = uint64(end), end
	}
	m.terms = terms[:n]
}

// listRow writes every value and keeps the nonzero ones, because a branch on them could not be predicted. Inlined,
// its variables would not fit the registers.
//
//go:noinline
func listRow(terms []uint64, row []float32, step int, stride uint64) (n int) {
	start := uint64(0)
	for k := uint(0); k < uint(len(row)); k += uint(step) {
		bits := uint64(math.Float32bits(row[k]))
		terms[n] = start | bits
		n += int((bits&(sign-1) + sign - 1) >> 31)
		start += stride
	}
	return n
}

// pack returns the rows of b at the given stride.
func (m *Multiplier) pack(b Matrix, stride int) []float32 {
	if b.step == 1 && b.down == stride {
		return b.data
	}
	m.panel = slices.Grow(m.panel[:0], b.rows*stride)[:b.rows*stride]
	for k := range b.rows {
		to, from := m.panel[k*stride:][:b.cols], b.data[k*b.down:]
		if b.step == 1 {
			copy(to, from)
			continue
		}
		for j := range to {
			to[j] = from[j*b.step]
		}
	}
	return m.panel
}

// addTerms adds the product of m.terms and a panel to c.
func (m *Multiplier) addTerms(c Matrix, panel []float32) {
	if hasAVX2 && c.cols >= lanes {
		productAVX2(c.data, c.down, c.cols, panel, m.terms)
		return
	}
	for i, n := 0, uint64(0); i < c.rows; i, n = i+1, m.terms[n] {
		row, terms := c.data[i*c.down:][:c.cols], m.terms[n+1:m.terms[n]]
		if c.cols >= lanes {
			for _, t := range terms {
				Axpy(row, math.Float32frombits(uint32(t)), panel[t>>32:][:len(row)])
			}
			continue
		}
		for j, sum := range row {
			for _, t := range terms {
				sum += float32(math.Float32frombits(uint32(t)) * panel[int(t>>32)+j])
			}
			row[j] = sum
		}
	}
}
