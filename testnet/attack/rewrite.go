package attack

import "github.com/starling-ml/starling/consensus"

// rewriter replaces the estimates that a peer sends. It turns codec frames into dense estimates, which receivers
// accept under every codec.
type rewriter struct {
	forger
	own    []float32 // parameters after the last block
	input  []float32 // input and output of the last change, reused for all neighbours
	output []float32
}

// rewrite applies change to every outgoing estimate.
func (s *rewriter) rewrite(
	ev consensus.Event, effects []consensus.Effect, change func(x []float32) []float32,
) []consensus.Effect {
	return s.rewritePerPeer(ev, effects, func(e consensus.Estimate, _ consensus.Peer) consensus.Estimate {
		if len(s.input) == 0 || &s.input[0] != &e.Params[0] {
			s.input, s.output = e.Params, change(e.Params)
		}
		e.Params = s.output
		if e.Extra != nil {
			e.Extra = change(e.Extra)
		}
		return e
	})
}

// rewritePerPeer is like rewrite, but change also sees the receiver.
func (s *rewriter) rewritePerPeer(
	ev consensus.Event, effects []consensus.Effect,
	change func(e consensus.Estimate, to consensus.Peer) consensus.Estimate,
) []consensus.Effect {
	if t, ok := ev.(consensus.Trained); ok {
		s.own = t.Params
	}
	s.observe(ev)
	altered := make([]consensus.Effect, 0, len(effects))
	for _, effect := range effects {
		if send, ok := effect.(consensus.Send); ok {
			if f, ok := send.Message.(consensus.Fragment); ok && f.Kind.HasData() && s.own != nil {
				send.Message = s.forge(f, send.To, s.own, change(consensus.Estimate{Params: s.own}, send.To).Params)
				effect = send
			}
			if e, ok := send.Message.(consensus.Estimate); ok {
				if e.Frame != nil && s.own != nil {
					e.Params, e.Frame, e.Base = s.own, nil, 0
				}
				if len(e.Params) > 0 {
					send.Message = change(e, send.To)
				}
				effect = send
			}
		}
		altered = append(altered, effect)
	}
	return altered
}

// scaled returns by times x.
func scaled(by float32, x []float32) []float32 {
	y := make([]float32, len(x))
	for i, v := range x {
		y[i] = float32(by * v)
	}
	return y
}
