// Package speaker chooses the peer that speaks for a run, and passes small notes between the peers' scripts.
//
// The speaker publishes the run's results and decides when training ends early. Its claim has a term. When the speaker
// is gone, the first remaining candidate claims the next term, and every peer follows the highest claim that it has
// heard. A speaker that returns therefore does not take the role back. Each side of a partition has its own speaker
// until the sides meet again.
//
// Start at [Board]. Scripts reach it through [Serve], and other peers through [Board.Answer].
package speaker

import (
	"cmp"
	"encoding/json"
	"slices"
	"sync"

	"github.com/starling-ml/starling/consensus"
)

type claim struct {
	Term uint32 `json:"term"`
	Name string `json:"name"`
}

func (c claim) replaces(other claim) bool {
	return cmp.Or(cmp.Compare(c.Term, other.Term), cmp.Compare(other.Name, c.Name)) > 0
}

// A note is a value that a script has posted. Only a higher version replaces it.
type note struct {
	Key     string          `json:"key"`
	Version uint64          `json:"version,omitempty"`
	Value   json.RawMessage `json:"value"`
}

// size bounds the length of the note in a message.
func (n note) size() int { return 6*len(n.Key) + len(n.Value) + 64 }

const (
	maxNote  = 64 << 10
	maxNotes = 4 << 20 // the oldest notes beyond that are dropped
	// maxKept notes that have a version stay readable at this peer even then.
	maxKept = 256
)

// A Board is one peer's view of the speaker and the notes. It is safe for concurrent use.
type Board struct {
	self       string
	candidates []string

	mu      sync.Mutex
	claim   claim
	stopped bool // the user has stopped this peer
	early   bool // the speaker has ended the latest loop before its total

	notes   map[string]note
	kept    map[string]bool // keys that outlast the log
	log     []note          // in the order of arrival
	dropped int             // from the start of log
	bytes   int             // in log

	ask   Ask
	links map[consensus.Peer]*link
}

// New returns the board of the peer self. The first of the candidates begins as the speaker.
func New(self string, candidates []string) *Board {
	return &Board{
		self: self, candidates: candidates, claim: claim{Name: candidates[0]},
		notes: map[string]note{}, kept: map[string]bool{}, links: map[consensus.Peer]*link{},
	}
}

// Speaks reports whether this peer is the speaker.
func (b *Board) Speaks() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.claim.Name == b.self
}

// Term returns the number of takeovers that this peer knows of.
func (b *Board) Term() uint32 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.claim.Term
}

// Speaker returns the name of the speaker.
func (b *Board) Speaker() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.claim.Name
}

// Elect takes the names of the other peers that are present. If this peer succeeds the speaker, it returns that one's
// name, and otherwise "".
func (b *Board) Elect(others []string) (previous string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	present := func(name string) bool { return name == b.self || slices.Contains(others, name) }
	first := slices.IndexFunc(b.candidates, present)
	if present(b.claim.Name) || first < 0 || b.candidates[first] != b.self {
		return ""
	}
	previous = b.claim.Name
	b.claim = claim{Term: b.claim.Term + 1, Name: b.self}
	b.spread()
	return previous
}

// Stop tells the script that its model is not the result of the run.
func (b *Board) Stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
}

// SetEarly tells the script whether the speaker has ended the latest loop before its total.
func (b *Board) SetEarly(early bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.early = early
}

// add stores the notes that are new. The caller holds mu.
func (b *Board) add(notes []note) {
	for _, n := range notes {
		old, known := b.notes[n.Key]
		if known && n.Version <= old.Version || n.size() > maxNote {
			continue
		}
		b.notes[n.Key] = n
		b.log = append(b.log, n)
		b.bytes += n.size()
		for b.bytes > maxNotes {
			b.dropOldest()
		}
	}
}

func (b *Board) dropOldest() {
	oldest := b.log[0]
	switch {
	case b.notes[oldest.Key].Version != oldest.Version, b.kept[oldest.Key]:
	case oldest.Version > 0 && len(b.kept) < maxKept:
		b.kept[oldest.Key] = true
	default:
		delete(b.notes, oldest.Key)
	}
	b.log = b.log[1:]
	b.dropped++
	b.bytes -= oldest.size()
}
