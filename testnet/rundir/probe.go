package rundir

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
)

// Probe passes the events and effects of a simulated peer to a meter.
type Probe struct {
	*observe.Meter
	began consensus.Time // start of the current block
	steps uint64
}

// NewProbe returns a probe that starts to measure at the given time.
func NewProbe(meter *observe.Meter, now consensus.Time) *Probe {
	return &Probe{Meter: meter, began: now}
}

// Observe measures one event and its effects.
func (p *Probe) Observe(at consensus.Time, ev consensus.Event, effects []consensus.Effect) {
	switch e := ev.(type) {
	case consensus.Trained:
		p.steps += uint64(e.Steps)
		took := observe.Seconds(consensus.Duration(at - p.began))
		p.Emit(at, observe.Step{Step: p.steps, Steps: e.Steps, Loss: observe.Number(e.Loss), Compute: took})
	case consensus.Joined:
		p.Emit(at, observe.Link{Up: true, Peer: string(e.Peer)})
	case consensus.Left:
		p.Emit(at, observe.Link{Peer: string(e.Peer)})
	}
	for _, effect := range effects {
		if _, ok := effect.(consensus.Train); ok {
			p.began = at
		}
		p.Effect(at, effect, 0)
	}
}
