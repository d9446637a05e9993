package attack

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus"
)

// alie is the "a little is enough" attack (Baruch et al. 2019, 1902.06156). It sends the mean of its neighbourhood's
// estimates, shifted in every parameter by a few standard deviations, always in the same direction.
type alie struct {
	rewriter
	received map[consensus.Peer][]float32
}

// alieShift is the shift in standard deviations. The paper's 1.5 has no effect on peers that mix continuously.
const alieShift = 4

func newALIE() *alie { return &alie{received: map[consensus.Peer][]float32{}} }

// Alter implements Adversary.
func (s *alie) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	switch ev := ev.(type) {
	case consensus.Received:
		if e, ok := ev.Message.(consensus.Estimate); ok && e.Params != nil {
			s.received[ev.From] = e.Params
		}
		if _, ok := ev.Message.(consensus.Fragment); ok && s.own != nil {
			s.received[ev.From] = s.own // fragments reveal no estimates, but its own earlier ones spread alike
		}
	case consensus.Left:
		delete(s.received, ev.Peer)
	}
	return s.rewrite(ev, effects, s.shiftedMean)
}

// shiftedMean returns the shifted mean of x and the received estimates.
func (s *alie) shiftedMean(x []float32) []float32 {
	all := [][]float32{x}
	names := make([]consensus.Peer, 0, len(s.received))
	for name, params := range s.received {
		if len(params) == len(x) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		all = append(all, s.received[name])
	}
	y := make([]float32, len(x))
	for i := range y {
		sum, squares := 0.0, 0.0
		for _, params := range all {
			v := float64(params[i])
			sum += v
			squares += float64(v * v)
		}
		mean := sum / float64(len(all))
		variance := max(0, squares/float64(len(all))-float64(mean*mean))
		y[i] = float32(mean - float64(alieShift*math.Sqrt(variance)))
	}
	return y
}
