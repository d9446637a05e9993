package engine

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Inbox holds one neighbour's messages for the rounds that are still open, in round order.
type Inbox []Entry

// Entry holds a neighbour's messages for one round.
type Entry struct {
	Round    uint64
	Estimate *protocol.Estimate // nil: not received
	Arrived  protocol.Time      // of Estimate
	Intent   Answer
	Active   int // from its Degree message; -1: not received
}

// Answer is the content of an Intent message.
type Answer int8

// The values of Answer are stored in checkpoints.
const (
	Unanswered Answer = iota
	No
	Yes
)

// MaxAhead returns the number of entries that an inbox may hold.
func (m *Machine) MaxAhead() int { return m.config.MaxAhead }

// Open returns the entry for a round, creating it if necessary. An inbox of limit entries evicts its newest one,
// because the oldest rounds are needed first.
func (b *Inbox) Open(round uint64, limit int) *Entry {
	at, found := b.search(round)
	if !found {
		if len(*b) >= limit {
			*b, at = (*b)[:limit-1], min(at, limit-1)
		}
		*b = slices.Insert(*b, at, Entry{Round: round, Active: -1})
	}
	return &(*b)[at]
}

// At returns the entry for a round, or nil.
func (b Inbox) At(round uint64) *Entry {
	if at, found := b.search(round); found {
		return &b[at]
	}
	return nil
}

// EstimateFrom returns the first entry with an estimate for the given round or a later one, or nil.
func (b Inbox) EstimateFrom(round uint64) *Entry {
	for at, _ := b.search(round); at < len(b); at++ {
		if b[at].Estimate != nil {
			return &b[at]
		}
	}
	return nil
}

// LastPublished returns the latest round with an estimate, or 0.
func (b Inbox) LastPublished() uint64 {
	for _, e := range slices.Backward(b) {
		if e.Estimate != nil {
			return e.Round
		}
	}
	return 0
}

// CurrentRound returns the round that the neighbour is known to have reached, or 0. A peer sends its intents when it
// closes a round, so an intent implies the next one.
func (b Inbox) CurrentRound() uint64 {
	if len(b) == 0 {
		return 0
	}
	last := b[len(b)-1]
	if last.Intent != Unanswered {
		return last.Round + 1
	}
	return last.Round
}

// Finished reports whether the neighbour has sent a message for the given round or a later one.
func (b Inbox) Finished(round uint64) bool { return len(b) > 0 && b[len(b)-1].Round >= round }

func (b *Inbox) dropBefore(round uint64) {
	at, _ := b.search(round)
	*b = slices.Delete(*b, 0, at)
}

func (b Inbox) search(round uint64) (int, bool) {
	return slices.BinarySearchFunc(b, round, func(e Entry, round uint64) int { return cmp.Compare(e.Round, round) })
}
