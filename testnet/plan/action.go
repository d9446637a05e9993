package plan

import (
	"time"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/attack"
)

// ActionKind is the kind of an Action.
type ActionKind string

// The kinds of action. Only the virtual runtime supports Finish, Partition and Relink.
const (
	Slow      ActionKind = "slow"      // multiply the peer's step times
	Pause     ActionKind = "pause"     // suspend the peer, like SIGSTOP
	Resume    ActionKind = "resume"    // continue after Pause
	Kill      ActionKind = "kill"      // terminate the peer, like SIGKILL
	Restart   ActionKind = "restart"   // start a terminated peer from its checkpoint
	Join      ActionKind = "join"      // start the peer without a checkpoint
	Leave     ActionKind = "leave"     // shut the peer down gracefully
	Finish    ActionKind = "finish"    // end the peer's training, with a final average
	Attack    ActionKind = "attack"    // start or end an attack by the peer
	Partition ActionKind = "partition" // split the network
	Relink    ActionKind = "link"      // change the peer's link
)

// Choices lists the kinds of action.
func (ActionKind) Choices() []string {
	var all []string
	for _, k := range []ActionKind{Slow, Pause, Resume, Kill, Restart, Join, Leave, Attack, Partition, Relink, Finish} {
		all = append(all, string(k))
	}
	return all
}

// Action is one scheduled operation on one peer.
type Action struct {
	At     time.Duration // since the start of the run
	Do     ActionKind
	Peer   int            // its vertex
	Factor float64        // slow: factor on step times; 1 restores them
	Side   int            // partition: the peer's side; 0 reconnects it
	Fresh  bool           // restart: without the checkpoint
	Rewind int            // restart: how many of the newest checkpoints are lost
	Link   *settings.Link // link: the new settings
	Kind   attack.Kind    // attack: the kind of attack
	Line   int            // of the manifest, 0 if unknown
}

// Late reports, by vertex, which peers are absent at the start because their first lifecycle action is a join.
func (p *Plan) Late() []bool {
	late, seen := make([]bool, len(p.Members)), make([]bool, len(p.Members))
	for _, a := range p.Actions {
		late[a.Peer] = late[a.Peer] || !seen[a.Peer] && a.Do == Join
		seen[a.Peer] = seen[a.Peer] || a.Do != Slow && a.Do != Relink && a.Do != Partition && a.Do != Attack
	}
	return late
}

// Checkpoints returns how many checkpoints a peer must keep for the actions that rewind it.
func (p *Plan) Checkpoints() int {
	most := 0
	for _, a := range p.Actions {
		most = max(most, a.Rewind)
	}
	return most + 1
}

// Attackers reports, by vertex, which peers have an attack action. They are excluded from the model metrics even with
// attack: none, so that runs with and without an attack are measured on the same peers.
func (p *Plan) Attackers() []bool {
	attackers := make([]bool, len(p.Members))
	for _, a := range p.Actions {
		attackers[a.Peer] = attackers[a.Peer] || a.Do == Attack
	}
	return attackers
}
