package data

import (
	"cmp"
	"math"
)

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

// Moments describes the values of a column.
type Moments struct {
	Count   int     `json:"count"`
	Mean    float64 `json:"mean"`
	Squares float64 `json:"squares"` // sum of the squared differences from Mean
}

// measure returns the moments of the first columns of n rows. Missing values are ignored.
func measure(columns, n int, row func(i int) []float64) []Moments {
	all := make([]Moments, columns)
	for i := range n {
		for k, v := range row(i)[:columns] {
			if !math.IsNaN(v) {
				all[k].Mean += v
				all[k].Count++
			}
		}
	}
	for k := range all {
		all[k].Mean /= float64(max(all[k].Count, 1))
	}
	for i := range n {
		for k, v := range row(i)[:columns] {
			if d := v - all[k].Mean; !math.IsNaN(d) {
				all[k].Squares += float64(d * d)
			}
		}
	}
	return all
}

// deviation returns the standard deviation, or 0 if the values are constant up to rounding.
func (m Moments) deviation() float64 {
	if deviation := math.Sqrt(m.Squares / float64(m.Count)); deviation > 1e-9*math.Abs(m.Mean) {
		return deviation
	}
	return 0
}

// scaler returns the scaler that gives the values mean 0 and deviation 1. It only shifts constant ones.
func (m Moments) scaler() Scaler { return Scaler{Mean: m.Mean, Deviation: cmp.Or(m.deviation(), 1)} }
