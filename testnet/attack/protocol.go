package attack

import (
	"math"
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
func (f *flood) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	// Recipe coded answers an Intent with estimates. If junk followed those, two flooding peers would multiply each
	// other's messages without bound.
	received, _ := ev.(consensus.Received)
	_, answers := received.Message.(consensus.Intent)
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
			if !own || answers {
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
	unknown := consensus.Peer("nobody-" + strconv.FormatUint(f.count, 10))
	return []consensus.Message{
		consensus.Established{Epoch: f.count, Round: f.count, U: unknown, V: f.self},
		consensus.Intent{Epoch: f.count, Round: 1000 + f.count, Include: true},
		consensus.Degree{Epoch: f.count, Round: 1000 + f.count, Active: 1},
		consensus.Done{Epoch: f.count, Round: 1000 + f.count, Peer: unknown},
		consensus.Speed{Epoch: f.count, Peer: unknown, Version: f.count, StepTime: 1},
	}
}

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
		if f, ok := send.Message.(consensus.Fragment); ok {
			f.Round, f.Steps, f.StepTime = maxCounter, maxCounter, math.MaxInt64
			send.Message = f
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

// silence stays connected and sends heartbeats, but no messages.
type silence struct{}

// Alter implements Adversary.
func (silence) Alter(_ consensus.Event, effects []consensus.Effect) []consensus.Effect {
	var altered []consensus.Effect
	for _, effect := range effects {
		if _, ok := effect.(consensus.Send); !ok {
			altered = append(altered, effect)
		}
	}
	return altered
}

// slowLoris sends honest estimates so slowly that each occupies its receiver for minutes.
type slowLoris struct{}

// Alter implements Adversary.
func (slowLoris) Alter(_ consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return effects
}

// Rate implements Throttler.
func (slowLoris) Rate() int { return 100 }
