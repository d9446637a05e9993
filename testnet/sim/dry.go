package sim

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
)

// produces gives the message whose data an operation returns.
var produces = map[protocol.Op]protocol.FragmentKind{
	protocol.OpEncode: protocol.FragmentAsk, protocol.OpAnswer: protocol.FragmentAnswer,
	protocol.OpRead: protocol.FragmentPart,
}

// compactShare gives the usual size of compact data on a link, relative to other data.
var compactShare = map[protocol.Op]float64{protocol.OpEncode: 0.79, protocol.OpAnswer: 0.39, protocol.OpRead: 0.13}

// access answers an Access under Config.DryParams as a store would if every group of values decoded.
func (n *Network) access(p *peer, a consensus.Access) {
	layout, done := fragment.NewLayout(n.config.DryParams), consensus.Accessed{Number: a.Number}
	for _, t := range a.Tasks {
		size := layout.MaxData(produces[t.Op], t.Index)
		if share, ok := compactShare[t.Op]; ok && t.Compact {
			size = int(share * float64(size))
		}
		if size > len(n.zeros) {
			n.zeros = make([]byte, size)
		}
		out := protocol.Outcome{Share: t.Share, Rest: 1 - t.Share, Decoded: 1, Distance: 1, Norm: 1}
		if size > 0 {
			out.Data = n.zeros[:size]
		}
		if t.Op == protocol.OpHash && p.halted { // no two peers end with the same bits
			out.Hash = uint64(p.vertex)
		}
		done.Outcomes = append(done.Outcomes, out)
	}
	n.after(p, 0, func() { n.step(p, done) })
}
