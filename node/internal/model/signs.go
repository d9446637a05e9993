package model

// Signs returns one bit for each of 64 evenly spaced parameters, which is set if that parameter is negative. Estimates
// of one model agree in most bits, and independently initialised models in about half.
func (m *Model) Signs(read Tensors) (signs uint64, err error) {
	const count = 64
	bit, at := 0, 0
	err = m.eachRange(read, func(values []float32) {
		for ; bit < count && bit*m.Params/count < at+len(values); bit++ {
			if values[bit*m.Params/count-at] < 0 {
				signs |= 1 << bit
			}
		}
		at += len(values)
	})
	return signs, err
}
