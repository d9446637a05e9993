package attack

import (
	"strconv"

	"github.com/starling-ml/starling/consensus"
)

// flood repeats every message, and follows its estimates with messages about peers and rounds that do not exist.
type flood struct {
	attacker
	count uint64
}

// copies is how often a message is repeated.
const copies = 16

// Alter implements Adversary.
func (f *flood) Alter(_ consensus.Event, effects []consensus.Effect) []consensus.Effect {
	var altered []consensus.Effect
	for _, effect := range effects {
		altered = append(altered, effect)
		send, ok := effect.(consensus.Send)
		if !ok {
			continue
		}
		_, own := send.Message.(consensus.Estimate) // junk after forwarded messages would multiply around cycles
		for range copies {
			altered = append(altered, send)
			if !own {
				continue
			}
			for _, message := range f.junk() {
				altered = append(altered, consensus.Send{To: send.To, Message: message})
			}
		}
	}
	return altered
}

// junk returns one meaningless message of each kind.
func (f *flood) junk() []consensus.Message {
	f.count++
	nobody := consensus.Peer("nobody-" + strconv.FormatUint(f.count, 10))
	return []consensus.Message{
		consensus.Established{Epoch: f.count, Round: f.count, U: nobody, V: f.self},
		consensus.Intent{Epoch: f.count, Round: 1000 + f.count, Include: true},
		consensus.Degree{Epoch: f.count, Round: 1000 + f.count, Active: 1},
		consensus.Done{Epoch: f.count, Round: 1000 + f.count, Peer: nobody},
		consensus.Speed{Epoch: f.count, Peer: nobody, Version: f.count, StepTime: 1},
	}
}
