package testnet

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet/attack"
	"github.com/starling-ml/starling/testnet/sim"
)

// initialAttacks returns the actions for groups that attack from the start.
func (l *Loaded) initialAttacks(selectors *resolver) []Action {
	var actions []Action
	for i := range l.Peers.Groups {
		g := &l.Peers.Groups[i]
		if g.Attack == "" {
			continue
		}
		line := l.Document.Line(l.groupPath(i) + ".attack")
		for _, peer := range selectors.groups[g.Name] {
			actions = append(actions, Action{Do: Attack, Peer: peer, Kind: g.Attack, Line: line})
		}
	}
	return actions
}

// Liars returns Attackers.
//
// Deprecated: Use Attackers.
func (p *Plan) Liars() []bool { return p.Attackers() }

// Attackers reports, by vertex, which peers have an attack action. They are excluded from the model metrics even with
// attack: none, so that runs with and without an attack are measured on the same peers.
func (p *Plan) Attackers() []bool {
	attackers := make([]bool, len(p.Members))
	for _, a := range p.Actions {
		attackers[a.Peer] = attackers[a.Peer] || a.Do == Attack
	}
	return attackers
}

// Turn starts or ends a peer's attack in a simulated network. The caller must replace the training data of an
// attack.Student.
func (p *Plan) Turn(n *sim.Network, a Action) (attack.Adversary, error) {
	name, link := consensus.Peer(p.Members[a.Peer].Name), linkOf(p.Members[a.Peer].Link)
	adversary, err := attack.New(a.Kind, name, p.Seed)
	if err != nil {
		return nil, err
	}
	if d, ok := adversary.(attack.Dawdler); ok {
		link.Rate = 8 * float64(d.Rate())
	}
	n.Turn(name, adversary)
	n.SetLink(name, link)
	return adversary, nil
}

// setAttack starts or ends a peer's attack, including any poisoning of its data.
func (r *simulation) setAttack(a Action, name consensus.Peer) error {
	adversary, err := r.plan.Turn(r.network, a)
	if err != nil {
		return err
	}
	trainer := r.trainers[a.Peer]
	if s, ok := adversary.(attack.Student); ok {
		if trainer, err = r.task.Trainer(s.Learns(r.shards[a.Peer]), r.plan.Seed, string(name)); err != nil {
			return err
		}
	}
	r.network.Teach(name, trainer)
	return nil
}
