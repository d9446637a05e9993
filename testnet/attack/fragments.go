package attack

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
)

// forger encodes fragment messages from false parameters.
type forger struct {
	asks map[askKey]consensus.Fragment // the latest received
}

type askKey struct {
	from  consensus.Peer
	index int
}

func (g *forger) observe(ev consensus.Event) {
	r, _ := ev.(consensus.Received)
	if f, ok := r.Message.(consensus.Fragment); ok && f.Kind == protocol.FragmentAsk {
		if g.asks == nil {
			g.asks = map[askKey]consensus.Fragment{}
		}
		g.asks[askKey{r.From, f.Index}] = f
	}
}

// forge returns f as a peer with the claimed parameters would send it. An ask first gets its scales from an exchange
// with the true parameters, so that honest neighbours can decode it.
func (g *forger) forge(f consensus.Fragment, to consensus.Peer, own, claimed []float32) consensus.Fragment {
	forged, ask := fragment.NewStore(len(own)), g.asks[askKey{to, f.Index}]
	compact := f.Kind == protocol.FragmentAsk && f.Compact || f.Kind == protocol.FragmentAnswer && ask.Compact
	run := func(s *fragment.Store, x []float32, op protocol.Op, data []byte) []byte {
		// A task without a share changes nothing, and a vector has no errors.
		task := protocol.Task{Op: op, Index: f.Index, Data: data, Compact: compact}
		done, _ := s.Run(fragment.Vector(x), consensus.Access{Tasks: []protocol.Task{task}})
		return done.Outcomes[0].Data
	}
	var data []byte
	switch f.Kind {
	case protocol.FragmentAsk:
		sample := run(fragment.NewStore(len(own)), own, protocol.OpAnswer, run(forged, claimed, protocol.OpEncode, nil))
		run(forged, claimed, protocol.OpApply, sample)
		data = run(forged, claimed, protocol.OpEncode, nil)
	case protocol.FragmentAnswer:
		data = run(forged, claimed, protocol.OpAnswer, ask.Data)
	case protocol.FragmentPart:
		data = run(forged, claimed, protocol.OpRead, nil)
		f.Compact = f.Compact && data == nil
	}
	if data != nil {
		f.Data = data
	}
	return f
}
