package protocol

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
)

// This file has the values with which the peers of a run with a clock agree on one final model. See package lifecycle.

// Final is the record of a final model. It is never modified. The JSON names are part of the checkpoint format.
type Final struct {
	Total        uint64   `json:"total"`        // of the run's clock
	Shortfall    uint64   `json:"shortfall"`    // steps of Total whose training the model lacks
	Source       Peer     `json:"source"`       // the peer that computed the model
	Contributors []Peer   `json:"contributors"` // whose models Source averaged, sorted; empty: it missed the average
	Hash         uint64   `json:"hash,string"`  // HashOf(Parts)
	Parts        []uint64 `json:"parts"`        // the hash of each fragment's values
	// StoppedAt is the clock at which Source has ended the run before Total, or 0; see EndLoop.
	StoppedAt uint64 `json:"stopped_at,omitempty"`
}

// HashOf returns the content hash of a model, given those of its fragments.
func HashOf(parts []uint64) uint64 {
	h := fnv.New64a()
	for _, part := range parts {
		h.Write(binary.LittleEndian.AppendUint64(nil, part))
	}
	return h.Sum64()
}

// Precedes reports whether f replaces other, of the same total. Either may be nil, which precedes nothing. The order is
// total, so peers that see the same records choose the same one.
func (f *Final) Precedes(other *Final) bool {
	if f == nil || other == nil {
		return f != nil
	}
	return cmp.Or(
		cmp.Compare(other.StoppedAt, f.StoppedAt),
		cmp.Compare(f.Shortfall, other.Shortfall),
		cmp.Compare(len(other.Contributors), len(f.Contributors)),
		cmp.Compare(f.Source, other.Source),
		cmp.Compare(f.Hash, other.Hash),
	) < 0
}

// Agreement is the message of a peer that has stopped at the total. It states all that the sender knows, and replaces
// its previous one.
type Agreement struct {
	Final *Final      // of the model that the sender holds and serves; nil: it has none yet
	Peers []PeerState // with respect to that model, sorted by name
	// Activity is a logical clock that rises whenever the ending makes progress at any peer.
	Activity uint64
}

// MaxListed bounds the peers in an Agreement, and the contributors in a Final.
const MaxListed = 4096

// PeerState says whether a peer holds a final model.
type PeerState struct {
	Peer     Peer
	Standing Standing
}

// Standing is what is known about a peer. Of two standings, the higher one counts. Its values are part of the wire
// format.
type Standing uint8

// Values of Standing.
const (
	Exempt    Standing = iota + 1 // it has left the run on purpose, or does not end at this total
	Absent                        // its neighbours lost it long before the end
	Awaited                       // a neighbour waits for it
	Abandoned                     // a neighbour has stopped waiting for it
	Confirmed                     // it has held the model
)

// EndingState is the checkpointed state of the agreement. The JSON names are part of the checkpoint format.
type EndingState struct {
	Partners  []Peer `json:"partners,omitempty"`  // that must confirm the final model
	Final     *Final `json:"final,omitempty"`     // nil unless the checkpoint holds a final model
	Confirmed []Peer `json:"confirmed,omitempty"` // that have held it
}

func (Agreement) message() {}

// String returns the canonical line.
func (a Agreement) String() string {
	var names []Peer
	var standings []byte
	for _, p := range a.Peers {
		names = append(names, p.Peer)
		standings = append(standings, byte(p.Standing))
	}
	l := newLine("agreement").uint("activity", a.Activity).peers("peers", names).bytes("standings", standings)
	if f := a.Final; f != nil {
		var parts []byte
		for _, part := range f.Parts {
			parts = binary.BigEndian.AppendUint64(parts, part)
		}
		l.flag("final", true).uint("total", f.Total).uint("shortfall", f.Shortfall).peer("source", f.Source).
			uint("stopped-at", f.StoppedAt).
			peers("contributors", f.Contributors).bytes("parts", parts)
	}
	return l.String()
}

func (f *fields) agreement() Agreement {
	a := Agreement{Activity: f.uint("activity")}
	names, standings := f.peers("peers"), f.bytes("standings")
	for i := range min(len(names), len(standings)) {
		a.Peers = append(a.Peers, PeerState{names[i], Standing(standings[i])})
	}
	if !f.flag("final") {
		return a
	}
	a.Final = &Final{
		Total: f.uint("total"), Shortfall: f.uint("shortfall"), Source: f.peer("source"), StoppedAt: f.uint("stopped-at"),
		Contributors: f.peers("contributors"),
	}
	for parts := f.bytes("parts"); len(parts) >= 8; parts = parts[8:] {
		a.Final.Parts = append(a.Final.Parts, binary.BigEndian.Uint64(parts))
	}
	a.Final.Hash = HashOf(a.Final.Parts)
	return a
}
