package storm

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/attack"
	"github.com/starling-ml/starling/topology"
)

// harmless lists the attacks that need no robust rule: they only cost time, or every peer rejects them.
var harmless = []attack.Kind{attack.Silence, attack.SlowLoris, attack.Flood, attack.Explode, attack.Boast}

// stalling lists the attacks that may block other peers for as long as they last. See docs/reference/THREATS.md.
var stalling = []attack.Kind{attack.Silence, attack.SlowLoris, attack.Boast}

// attack adds one or two temporary attackers, and a robust rule if the recipe and graph allow one. Otherwise it uses a
// harmless attack. The attackers then restart as honest peers, because they would never resend what they withheld, and
// the others must accept them again.
func (d generator) attack(m *testnet.Manifest, graph *topology.Graph) {
	attackers := 1 + d.IntN(min(2, m.Peers.Count))
	p := testnet.Perturbation{
		At: d.duration(5e8, 1e10), For: d.duration(1e8, 8e9), Do: testnet.Attack, Peers: d.exactly(attackers, m.Peers.Count),
		Kind: attack.Kind(pick(d, attack.None.Choices()[1:]...)),
	}
	guarded := m.Train
	guarded.Robust, guarded.Attackers = pick(d, consensus.Clip, consensus.Trim, consensus.NNA), attackers
	if _, err := consensus.Compose(guarded.Options(), graph); err == nil {
		m.Train = guarded
	} else if !slices.Contains(harmless, p.Kind) {
		p.Kind = pick(d, harmless...)
	}
	if p.Kind == attack.Explode && slices.ContainsFunc(m.Schedule, startsFresh) {
		p.Kind = attack.Flood
	}
	m.Schedule = append(m.Schedule, p, testnet.Perturbation{
		At: p.At + p.For, Do: testnet.Kill, Peers: p.Peers, RestartAfter: d.duration(1e8, 8e9),
	})
}

// startsFresh reports whether p starts peers without state. Such a peer cannot recognise exploded estimates if all its
// neighbours send them.
func startsFresh(p testnet.Perturbation) bool { return p.Fresh || p.Do == testnet.Join }

// setAttack starts or ends a peer's attack.
func (r *run) setAttack(a testnet.Action) error {
	adversary, err := r.plan.Turn(r.network, a)
	name := consensus.Peer(r.plan.Members[a.Peer].Name)
	_, poisoned := adversary.(attack.DataPoisoner)
	r.workload.trainers[name].poisoned = poisoned
	r.peers[name].stalling = slices.Contains(stalling, a.Kind)
	return err
}

// exactly selects a given number of random peers.
func (d generator) exactly(some, count int) testnet.Selector { return selector(d.Perm(count)[:some]) }

// underStallingAttack reports whether any peer is running a stalling attack.
func (c *checker) underStallingAttack() bool {
	for _, m := range c.plan.Members {
		if c.peers[consensus.Peer(m.Name)].stalling {
			return true
		}
	}
	return false
}
