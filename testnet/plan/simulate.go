package plan

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/attack"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/pace"
)

// Simulated returns the members as simulator peers. It calls trainer once for each.
func (p *Plan) Simulated(trainer func(vertex int) (train.Trainer, error)) ([]sim.Peer, error) {
	slow, late := p.Slow(), p.Late()
	peers := make([]sim.Peer, len(p.Members))
	for i := range p.Members {
		m := &p.Members[i]
		learner, err := trainer(i)
		if err != nil {
			return nil, err
		}
		clock, err := pace.NewClock(m.Compute, seed.Stream(p.Seed, "pace", m.Name))
		if err != nil {
			return nil, err
		}
		peers[i] = sim.Peer{
			Name: consensus.Peer(m.Name), Slow: slow[i], Late: late[i], Trainer: learner,
			Pace: func() consensus.Duration { return consensus.Duration(clock.Next()) },
			Step: consensus.Duration(m.Step()),
			Link: linkOf(m.Link),
		}
		if p.Clocked() {
			peers[i].Limits.Steps = p.Stop.Steps
		}
	}
	return peers, nil
}

func linkOf(l settings.Link) sim.Link {
	return sim.Link{
		Rate: 8 * float64(l.Up), DownRate: 8 * float64(l.Down),
		Latency: l.Latency.Core(), Jitter: l.Jitter.Core(), Loss: float64(l.Loss),
	}
}

// Perform applies an action to a simulated network. Attacks are applied by Turn instead.
func (p *Plan) Perform(n *sim.Network, a Action) error {
	name := consensus.Peer(p.Members[a.Peer].Name)
	switch a.Do {
	case Slow:
		n.Slow(name, a.Factor)
	case Pause:
		n.Pause(name)
	case Resume:
		n.Resume(name)
	case Kill:
		n.Kill(name)
	case Leave:
		n.Leave(name)
	case Finish:
		n.Finish(name)
	case Partition:
		n.Side(name, a.Side)
	case Relink:
		n.SetLink(name, linkOf(*a.Link))
	case Restart, Join:
		n.Rewind(name, a.Rewind)
		return n.Restart(name, a.Fresh || a.Do == Join)
	}
	return nil
}

// Turn starts or ends a peer's attack in a simulated network. The caller must replace the training data of an
// attack.DataPoisoner.
func (p *Plan) Turn(n *sim.Network, a Action) (attack.Adversary, error) {
	name, link := consensus.Peer(p.Members[a.Peer].Name), linkOf(p.Members[a.Peer].Link)
	adversary, err := attack.New(a.Kind, name, p.Seed)
	if err != nil {
		return nil, err
	}
	if d, ok := adversary.(attack.Throttler); ok {
		link.Rate = 8 * float64(d.Rate())
	}
	n.Turn(name, adversary)
	n.SetLink(name, link)
	return adversary, nil
}
