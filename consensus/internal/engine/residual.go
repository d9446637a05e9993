package engine

import "github.com/starling-ml/starling/vec"

// residualBlock is the number of values that a mix compensates at a time.
const residualBlock = 4096

// addInput appends parameters of n, compensated for the codec. For a long vector that is put off until a range is
// read, which gives the same bits without a copy per neighbour. Robust rules need whole vectors.
func (x *Mix) addInput(n *Neighbour, params []float32) {
	if p := &x.machine.policy; p.Codec.Kind != vec.Dense && p.Robust == "" && len(params) > sampleSize {
		x.residuals = append(x.residuals, n.codec.Residual())
	} else {
		params = n.Compensate(params)
	}
	x.Inputs = append(x.Inputs, params)
}

// input returns all of input i, compensated.
func (x *Mix) input(i int) []float32 {
	if len(x.residuals) == 0 {
		return x.Inputs[i]
	}
	return x.residuals[i].AddAll(x.Inputs[i])
}

// squaredDistance returns the squared distance from the base to input i.
func (x *Mix) squaredDistance(i int) float64 {
	if len(x.residuals) == 0 {
		return squaredDistance(x.base(), x.Inputs[i])
	}
	scratch := make([]float32, sampleRun)
	return squaredDistanceTo(x.base(), func(lo, hi int) []float32 {
		return x.residuals[i].Add(scratch, x.Inputs[i], vec.Range{Lo: lo, Hi: hi})
	})
}

// blend is Machine.Blend for the terms of x.
func (x *Mix) blend() []float32 {
	base := x.base()
	if len(x.residuals) == 0 {
		return x.machine.Blend(base, x.Weights, x.Inputs)
	}
	dst := make([]float32, len(base))
	x.machine.config.Split(len(dst), func(lo, end int) {
		scratch, parts := make([]float32, residualBlock*len(x.Inputs)), make([][]float32, len(x.Inputs))
		for ; lo < end; lo += residualBlock {
			hi := min(lo+residualBlock, end)
			for i, in := range x.Inputs {
				parts[i] = x.residuals[i].Add(scratch[i*residualBlock:], in, vec.Range{Lo: lo, Hi: hi})
			}
			vec.Mix(dst[lo:hi], base[lo:hi], x.Weights, parts)
		}
	})
	return dst
}
