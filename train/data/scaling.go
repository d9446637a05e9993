package data

import "math"

// Line scales a value: (v - Mean) / Deviation.
type Line struct {
	Mean      float64 `json:"mean"`
	Deviation float64 `json:"deviation"`
}

var identity = Line{Deviation: 1}

// Apply scales a value as it stands in a file. A gap, which is NaN, becomes the mean.
func (l Line) Apply(v float64) float32 {
	if math.IsNaN(v) {
		return 0
	}
	return float32((v - l.Mean) / l.Deviation)
}

// Invert takes a scaled value back to the unit of the file.
func (l Line) Invert(v float32) float64 { return float64(float64(v)*l.Deviation) + l.Mean }

// Scaling is one Line for each input.
type Scaling []Line

// Apply returns a row, as it stands in a file, scaled.
func (s Scaling) Apply(row []float64) []float32 {
	scaled := make([]float32, len(row))
	for i, l := range s {
		scaled[i] = l.Apply(row[i])
	}
	return scaled
}

// Scales are how a table was scaled: its inputs, and the target of a regression.
type Scales struct {
	Inputs Scaling `json:"inputs"`
	Target Line    `json:"target"`
}

// same returns n equal lines.
func same(n int, l Line) Scaling {
	s := make(Scaling, n)
	for i := range s {
		s[i] = l
	}
	return s
}

// fit returns the lines that scale the first columns of n rows to mean 0 and deviation 1. Values that are all the
// same, but for rounding, are only shifted to 0. Gaps do not count.
func fit(columns, n int, row func(i int) []float64) Scaling {
	means, squares, counts := make([]float64, columns), make([]float64, columns), make([]float64, columns)
	for i := range n {
		for k, v := range row(i)[:columns] {
			if !math.IsNaN(v) {
				means[k] += v
				counts[k]++
			}
		}
	}
	for k := range means {
		means[k] /= counts[k]
	}
	for i := range n {
		for k, v := range row(i)[:columns] {
			if d := v - means[k]; !math.IsNaN(d) {
				squares[k] += float64(d * d)
			}
		}
	}
	lines := same(columns, identity)
	for k, mean := range means {
		if counts[k] == 0 {
			continue
		}
		lines[k].Mean = mean
		if deviation := math.Sqrt(squares[k] / counts[k]); deviation > 1e-9*math.Abs(mean) {
			lines[k].Deviation = deviation
		}
	}
	return lines
}
