package ledger

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Save adds the ledger's vectors to s and returns the rest of its state, or nil if the ledger is empty.
func (l *Ledger) Save(s *protocol.State, peer protocol.Peer) *protocol.LedgerState {
	if len(l.given) == 0 && l.base == 0 && l.seen == 0 && l.Pending.Weight == 0 && l.LastRound == 0 {
		return nil
	}
	save := func(kind string, deltas []Delta) (saved []protocol.GiftState) {
		for i, d := range deltas {
			s.SetVector(vectorName(kind, peer, i), d.Vector)
			saved = append(saved, protocol.GiftState{Seq: d.seq, Weight: d.Weight, Scale: d.scale})
		}
		return saved
	}
	s.SetVector("due/"+string(peer), l.Pending.Vector)
	return &protocol.LedgerState{
		Base: l.base, Sent: l.sent, From: l.from, Seen: l.seen, Heard: l.LastRound, Due: l.Pending.Weight,
		Given: save("given", l.given), Taken: save("taken", l.taken), Parts: save("parts", l.weights),
	}
}

// Load is the inverse of Save. If the checkpoint has a weight without its vector, the ledger is reopened: that weight
// would pull an estimate towards zero.
func (l *Ledger) Load(s protocol.State, peer protocol.Peer, saved *protocol.LedgerState) {
	if saved == nil {
		return
	}
	load := func(kind string, saved []protocol.GiftState) (deltas []Delta) {
		for i, d := range saved {
			deltas = append(deltas, Delta{s.Vectors[vectorName(kind, peer, i)], d.Weight, d.Seq, d.Scale})
		}
		return deltas
	}
	*l = Ledger{
		base: saved.Base, sent: saved.Sent, from: saved.From, seen: saved.Seen, LastRound: saved.Heard,
		given: load("given", saved.Given), taken: load("taken", saved.Taken), weights: load("parts", saved.Parts),
	}
	incomplete := func(d Delta) bool { return d.Weight != 0 && d.Vector == nil }
	if slices.ContainsFunc(l.given, incomplete) || slices.ContainsFunc(l.taken, incomplete) {
		*l = Open(s.Seq, saved.Heard)
	}
	if pending := s.Vectors["due/"+string(peer)]; pending != nil {
		l.Pending = Delta{Vector: pending, Weight: saved.Due}
	}
}

func vectorName(kind string, peer protocol.Peer, i int) string {
	return fmt.Sprintf("%s/%s/%d", kind, peer, i)
}
