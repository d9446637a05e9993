package consensus

import "fmt"

// ledger saves the ledger of a link; nil: nothing is in it.
func stateLedger(s map[string][]float32, n *neighbour) *LedgerState {
	l := &n.ledger
	if len(l.given) == 0 && l.base == 0 && l.seen == 0 && l.due.weight == 0 && l.heard == 0 {
		return nil
	}
	stateVector(s, "due/"+string(n.name), l.due.amount)
	return &LedgerState{
		Base: l.base, Sent: l.sent, From: l.from, Seen: l.seen, Heard: l.heard, Due: l.due.weight,
		Given: stateGifts(s, "given/"+string(n.name), l.given), Taken: stateGifts(s, "taken/"+string(n.name), l.taken),
		Parts: stateGifts(s, "parts", l.parts),
	}
}

func stateGifts(s map[string][]float32, name string, all []gift) []GiftState {
	var saved []GiftState
	for i, g := range all {
		stateVector(s, fmt.Sprintf("%s/%d", name, i), g.amount)
		saved = append(saved, GiftState{g.seq, g.weight, g.scale})
	}
	return saved
}

// vector keeps a vector if there is one.
func stateVector(s map[string][]float32, name string, x []float32) {
	if x != nil {
		s[name] = x
	}
}

// load takes the ledger of a link back.
func (l *ledger) load(s State, name Peer, saved *LedgerState) {
	if saved == nil {
		return
	}
	*l = ledger{
		base: saved.Base, sent: saved.Sent, from: saved.From, seen: saved.Seen, heard: saved.Heard,
		given: stateDressGifts(s.Vectors, "given/"+string(name), saved.Given), taken: stateDressGifts(s.Vectors, "taken/"+string(name), saved.Taken),
		parts: stateDressGifts(s.Vectors, "parts", saved.Parts),
		due:   gift{weight: saved.Due, amount: s.Vectors["due/"+string(name)]},
	}
	if l.due.amount == nil {
		l.due = gift{}
	}
}

func stateDressGifts(s map[string][]float32, name string, saved []GiftState) []gift {
	var all []gift
	for i, g := range saved {
		all = append(all, gift{g.Seq, s[fmt.Sprintf("%s/%d", name, i)], g.Weight, g.Scale})
	}
	return all
}
