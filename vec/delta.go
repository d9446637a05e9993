package vec

// The functions in this file do not modify their arguments.

// MoveBy returns x + scale*(to - from).
func MoveBy(x []float32, scale float32, from, to []float32) []float32 {
	moved := make([]float32, len(x))
	MoveInto(moved, x, scale, from, to)
	return moved
}

// Difference returns scale*(to - from).
func Difference(scale float32, from, to []float32) []float32 {
	d := make([]float32, len(to))
	for i := range d {
		d[i] = scale * (to[i] - from[i])
	}
	return d
}

// AddScaled returns x + scale*d.
func AddScaled(x []float32, scale float32, d []float32) []float32 {
	if scale == 0 {
		return Clone(x)
	}
	sum := make([]float32, len(x))
	Combine(sum, x, scale, d)
	return sum
}

// Scaled returns scale*x.
func Scaled(scale float32, x []float32) []float32 {
	y := make([]float32, len(x))
	Axpy(y, scale, x)
	return y
}

// Plus returns x + y. If one of them is nil, it returns the other without copying.
func Plus(x, y []float32) []float32 {
	switch {
	case x == nil:
		return y
	case y == nil:
		return x
	}
	return AddScaled(x, 1, y)
}
