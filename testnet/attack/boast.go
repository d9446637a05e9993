package attack

import (
	"math"

	"github.com/starling-ml/starling/consensus"
)

// boast trains honestly but claims the largest possible round, version and pass numbers.
type boast struct{ attacker }

// maxCounter is the value that boast claims.
const maxCounter = math.MaxUint64

// Alter implements Adversary.
func (b *boast) Alter(_ consensus.Event, effects []consensus.Effect) []consensus.Effect {
	var altered []consensus.Effect
	for _, effect := range effects {
		send, ok := effect.(consensus.Send)
		if !ok {
			altered = append(altered, effect)
			continue
		}
		if e, ok := send.Message.(consensus.Estimate); ok {
			e.Round, e.Steps, e.StepTime, e.Degree = maxCounter, maxCounter, math.MaxInt64, 1<<20
			send.Message = e
		}
		altered = append(altered, send)
		for _, message := range b.claims(send.To) {
			altered = append(altered, consensus.Send{To: send.To, Message: message})
		}
	}
	return altered
}

// claims returns one message of each kind, about this peer and about the receiver.
func (b *boast) claims(to consensus.Peer) []consensus.Message {
	all := []consensus.Message{
		consensus.Intent{Round: maxCounter, Include: true},
		consensus.Degree{Round: maxCounter, Active: 1 << 20},
		consensus.Established{Cycle: maxCounter, Round: maxCounter, U: min(b.self, to), V: max(b.self, to)},
	}
	for _, about := range []consensus.Peer{b.self, to} {
		all = append(all,
			consensus.Done{Round: maxCounter, Peer: about},
			consensus.Done{Round: maxCounter - 1, Peer: about, Gone: true},
			consensus.Speed{Peer: about, Version: maxCounter, StepTime: 1},
			consensus.Leases{Pass: maxCounter},
			consensus.Leases{Pass: 1 << 40, List: []consensus.Lease{{Issued: math.MaxInt, Holder: about, Done: 1}}},
		)
	}
	return all
}
