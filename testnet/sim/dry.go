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

// access answers an Access under Config.DryParams as a store would if every group of values decoded.
func (n *Network) access(p *peer, a consensus.Access) {
	layout, done := fragment.NewLayout(n.config.DryParams), consensus.Accessed{Number: a.Number}
	for _, t := range a.Tasks {
		size := layout.MaxData(produces[t.Op], t.Index)
		if size > len(n.zeros) {
			n.zeros = make([]byte, size)
		}
		done.Outcomes = append(done.Outcomes,
			protocol.Outcome{Data: n.zeros[:size], Share: t.Share, Decoded: 1, Distance: 1, Norm: 1})
	}
	n.after(p, 0, func() { n.step(p, done) })
}
