package speaker

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus"
)

// Ask passes a message to the Board.Answer of a neighbour, and returns the answer. It blocks on the network.
type Ask func(to consensus.Peer, message []byte) ([]byte, error)

type message struct {
	Speaker claim  `json:"speaker"`
	Notes   []note `json:"notes,omitempty"`
}

// maxMessage bounds a message from a peer, and a request of a script.
const maxMessage = 1 << 20

// A link holds what a neighbour has received.
type link struct {
	claim claim
	notes int  // counts from the first note that was ever logged
	busy  bool // a message is under way
}

// SetNeighbours names the linked neighbours, and sends each what it lacks. Each call repeats the messages that failed.
func (b *Board) SetNeighbours(ask Ask, neighbours []consensus.Peer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ask = ask
	maps.DeleteFunc(b.links, func(peer consensus.Peer, _ *link) bool { return !slices.Contains(neighbours, peer) })
	for _, peer := range neighbours {
		if b.links[peer] == nil {
			b.links[peer] = &link{}
		}
	}
	b.spread()
}

// spread starts a message to each idle neighbour that lacks something. The caller holds mu.
func (b *Board) spread() {
	for peer, l := range b.links {
		if l.busy {
			continue
		}
		l.notes = max(l.notes, b.dropped)
		m := message{Speaker: b.claim, Notes: firstPage(b.log[l.notes-b.dropped:])}
		if l.claim != b.claim || len(m.Notes) > 0 {
			l.busy = true
			go b.send(b.ask, peer, l, m)
		}
	}
}

// firstPage returns the notes that fit in a message, even if encoding escapes all their characters.
func firstPage(notes []note) []note {
	size := 0
	for i, n := range notes {
		if size += n.size(); size > maxMessage/8 {
			return notes[:i]
		}
	}
	return notes
}

func (b *Board) send(ask Ask, to consensus.Peer, l *link, m message) {
	text, err := json.Marshal(m)
	if err == nil {
		text, err = ask(to, text)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	l.busy = false
	if err == nil {
		l.claim = m.Speaker
		l.notes += len(m.Notes)
		b.hear(text)
	}
}

// Answer handles a neighbour's message, and returns the claim that this peer follows.
func (b *Board) Answer(_ consensus.Peer, text []byte) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hear(text)
	answer, _ := json.Marshal(message{Speaker: b.claim}) //nolint:errchkjson // it has no notes
	return answer
}

// hear ignores a malformed message. The caller holds mu.
func (b *Board) hear(text []byte) {
	var m message
	if len(text) > maxMessage || json.Unmarshal(text, &m) != nil || m.Speaker.Name == "" {
		return
	}
	if m.Speaker.replaces(b.claim) {
		b.claim = m.Speaker
	}
	b.add(m.Notes)
	b.spread()
}
