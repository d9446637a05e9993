package data

import "math"

// Scaler standardises a value: (v - Mean) / Deviation.
type Scaler struct {
	Mean      float64 `json:"mean"`
	Deviation float64 `json:"deviation"`
}

var identity = Scaler{Deviation: 1}

// Apply scales a value from a file. It replaces a missing value, which is NaN, by the mean.
func (sc Scaler) Apply(v float64) float32 {
	if math.IsNaN(v) {
		return 0
	}
	return float32((v - sc.Mean) / sc.Deviation)
}

// Invert converts a scaled value back to the unit of the file.
func (sc Scaler) Invert(v float32) float64 { return float64(float64(v)*sc.Deviation) + sc.Mean }

// Scaling holds one Scaler for each input.
type Scaling []Scaler

// Apply returns a scaled copy of a row from a file.
func (s Scaling) Apply(row []float64) []float32 {
	scaled := make([]float32, len(row))
	for i, sc := range s {
		scaled[i] = sc.Apply(row[i])
	}
	return scaled
}

// Scales is the scaling of a table's inputs and of its regression target.
type Scales struct {
	Inputs Scaling `json:"inputs"`
	Target Scaler  `json:"target"`
}

// repeatScaler returns a scaling of n inputs with the same scaler.
func repeatScaler(n int, sc Scaler) Scaling {
	s := make(Scaling, n)
	for i := range s {
		s[i] = sc
	}
	return s
}

// fit returns the scaling that gives the first columns of n rows mean 0 and deviation 1. A column that is constant up
// to rounding is only shifted to 0. Missing values are ignored.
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
	scalers := repeatScaler(columns, identity)
	for k, mean := range means {
		if counts[k] == 0 {
			continue
		}
		scalers[k].Mean = mean
		if deviation := math.Sqrt(squares[k] / counts[k]); deviation > 1e-9*math.Abs(mean) {
			scalers[k].Deviation = deviation
		}
	}
	return scalers
}
