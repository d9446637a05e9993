// Package attack implements Byzantine peers for testing. An attacker runs the honest state machine, and an [Adversary]
// rewrites its effects, in the simulator and on real peers alike. Start reading at [New].
//
// Adversaries send finite, well-formed messages, because the wire decoder rejects all others. Only Explode sends
// values so large that the state machine rejects them.
package attack

import (
	"fmt"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/data"
)

// Adversary rewrites a peer's effects. It need not be safe for concurrent use.
type Adversary interface {
	// Alter returns the effects to execute instead of the honest machine's response to ev. It must not modify its
	// arguments or drop observations.
	Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect
}

// DataPoisoner is an adversary that poisons its training data.
type DataPoisoner interface {
	Adversary
	// Learns returns the data that the peer trains on instead of its own.
	Learns(own data.Subset) data.Subset
}

// Throttler is an adversary that throttles its uplink.
type Throttler interface {
	Adversary
	// Rate returns the uplink rate in bytes per second.
	Rate() int
}

// Kind names an adversary.
type Kind string

// None is an honest peer.
const None Kind = "none"

// Kinds of adversaries.
const (
	SignFlip   Kind = "sign-flip"
	Noise      Kind = "noise"
	ALIE       Kind = "alie"
	Stale      Kind = "stale"
	Equivocate Kind = "equivocate"
	Silence    Kind = "silence"
	Flood      Kind = "flood"
	SlowLoris  Kind = "slow-loris"
	LabelFlip  Kind = "label-flip"
	Explode    Kind = "explode"
	Boast      Kind = "boast"
)

// attacker identifies the attacking peer and seeds its random choices.
type attacker struct {
	self consensus.Peer
	seed uint64 // of the run
}

// adversaries is the registry of attacks.
var adversaries = []struct {
	kind Kind
	make func(l attacker) Adversary
}{
	{SignFlip, func(attacker) Adversary { return &signFlip{} }},
	{Noise, newNoise},
	{ALIE, func(attacker) Adversary { return newALIE() }},
	{Stale, func(attacker) Adversary { return &stale{} }},
	{Equivocate, func(l attacker) Adversary { return &equivocate{attacker: l} }},
	{Silence, func(attacker) Adversary { return silence{} }},
	{Flood, func(l attacker) Adversary { return &flood{attacker: l} }},
	{SlowLoris, func(attacker) Adversary { return slowLoris{} }},
	{LabelFlip, func(attacker) Adversary { return labelFlip{} }},
	{Explode, func(attacker) Adversary { return &explode{} }},
	{Boast, func(l attacker) Adversary { return &boast{l} }},
}

// Choices lists the kinds, and None.
func (Kind) Choices() []string {
	all := []string{string(None)}
	for _, a := range adversaries {
		all = append(all, string(a.kind))
	}
	return all
}

// New returns an adversary for peer self in a run with seed root. It returns nil for None.
func New(kind Kind, self consensus.Peer, root uint64) (Adversary, error) {
	if kind == None {
		return nil, nil //nolint:nilnil // an honest peer has no adversary
	}
	for _, a := range adversaries {
		if a.kind == kind {
			return a.make(attacker{self: self, seed: root}), nil
		}
	}
	return nil, fmt.Errorf("attack %q is unknown: use one of %s", kind, strings.Join(kind.Choices(), ", "))
}
