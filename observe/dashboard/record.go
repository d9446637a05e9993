package dashboard

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// RecordFile is the name of the file in an agent's checkpoint folder that holds the page of its last run.
const RecordFile = "dashboard.json"

// record is everything that a page can show of a run.
type record struct {
	V       int             `json:"v"`
	Mesh    json.RawMessage `json:"mesh"`
	History historyMessage  `json:"history"`
	Events  []event         `json:"events"`
}

// Save writes the run in the format that Restore reads.
func (b *Board) Save(w io.Writer) error {
	b.mu.Lock()
	peers := make([]string, len(b.rows))
	for i, r := range b.rows {
		peers[i] = r.Peer
	}
	r := record{V: 1, History: b.history.since(0, peers), Events: b.events.since(0)}
	mesh, err := json.Marshal(b.mesh())
	b.mu.Unlock()
	if err != nil {
		return err
	}
	r.Mesh = mesh
	return json.NewEncoder(w).Encode(r)
}

// Restore shows a run that Save wrote. The board must be new, and takes no samples afterwards.
func (b *Board) Restore(from io.Reader) error {
	var r record
	if err := json.NewDecoder(from).Decode(&r); err != nil {
		return fmt.Errorf("not the record of a dashboard: %w", err)
	}
	if r.V != 1 {
		return fmt.Errorf("the record has version %d, and this program reads version 1", r.V)
	}
	var mesh meshMessage
	if json.Unmarshal(r.Mesh, &mesh) != nil || mesh.Ended == "" || len(mesh.Peers) == 0 {
		return errors.New("the record holds no ended run")
	}
	encoded, err := json.Marshal(r.Mesh) // on one line, as a stream needs it
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.notify()
	b.ended, b.encoded = mesh.Ended, encoded
	b.events = eventLog{latest: r.Events, count: len(r.Events)}
	b.history = historyOf(r.History)
	return nil
}

// historyOf is the inverse of history.since from index 0.
func historyOf(m historyMessage) history {
	h := history{times: curve{points: m.Times}, steps: curve{points: m.Steps}, charts: map[string]*chart{}}
	for name, view := range m.Charts {
		c := &chart{
			mean: curve{points: view.Mean}, low: curve{points: view.Low}, high: curve{points: view.High},
			model: curve{points: view.Model}, peers: map[string]*curve{},
		}
		for peer, points := range view.Peers {
			c.peers[peer] = &curve{points: points}
		}
		h.charts[name] = c
	}
	return h
}
