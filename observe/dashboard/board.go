// Package dashboard serves the live web page of an agent, the demo or a testnet. The owner of a [Board] gives it a
// [Sample] of the mesh at intervals. The board keeps a bounded history, derives events from the differences between
// samples, and pushes both to the open pages. The page itself is in the folder web. Start reading at [Board.Update].
package dashboard

import (
	"sync"

	"github.com/starling-ml/starling/observe"
)

// Run describes the run that a board shows.
type Run struct {
	Name     string `json:"name"`
	Label    string `json:"label,omitempty"` // distinguishes it from the other runs of a testnet
	Recipe   string `json:"recipe"`
	Topology string `json:"topology"`
	Virtual  bool   `json:"virtual,omitempty"` // its clock is simulated
	Note     string `json:"note,omitempty"`
	// Actions lists the values of Order.Do that the run accepts.
	Actions []string `json:"actions,omitempty"`
}

// Sample is the state of the mesh at one time. The board keeps it, so the caller must not modify it afterwards.
type Sample struct {
	Time  float64 // in seconds since the start
	Peers []observe.PeerState
	// Progress is nil unless the peers share a clock of steps.
	Progress *observe.Progress
	// Scores is nil unless the peers train on their own tables.
	Scores *observe.Scores
	// Model holds the scores of the average of all estimates, which only a testnet can compute.
	Model map[string]observe.Number
	// ModelTime is when they were measured. The history takes each measurement once.
	ModelTime float64
	// Scored means that the peers' own values of those scores are new. Otherwise the history skips them.
	Scored bool
	// Slowed holds, by peer, the factor by which a testnet has slowed it.
	Slowed map[string]float64
	// Speaker is the name of the peer that speaks for the run, if it has one.
	Speaker string
	// Plain hides recipes and the figures of averaging, which users of starling run and of shared batches do not need.
	Plain bool
}

// sharesBatches reports whether the peers train one model in step.
func (s Sample) sharesBatches() bool { return s.Progress != nil && s.Progress.SumBits > 0 }

// Board holds what the pages show. It is safe for concurrent use.
type Board struct {
	act    func(Order) error
	closed chan struct{}

	mu      sync.Mutex
	run     Run
	runID   int    // counts the calls of Begin
	ended   string // why the run ended, or "" while it runs
	sample  Sample
	rows    []row // the peers of the sample, then those that have departed
	history history
	earlier []earlierRun
	events  eventLog
	encoded []byte        // the mesh message for the sample, or nil until a page needs it
	changed chan struct{} // closed and replaced at each change
	pages   int
}

// New returns an empty board and adds its routes to a server, whose Page should be [Page]. If act is not nil, pages
// can send it orders.
func New(server *observe.Server, act func(Order) error) *Board {
	b := &Board{act: act, closed: make(chan struct{}), changed: make(chan struct{})}
	b.addRoutes(server)
	return b
}

// maxEarlier is the number of earlier runs whose average models stay on the charts.
const maxEarlier = 4

// Begin starts to show a new run.
func (b *Board) Begin(run Run) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if previous, ok := b.history.modelCurves(b.run.Label); ok {
		b.earlier = append(b.earlier[max(0, len(b.earlier)+1-maxEarlier):], previous)
	}
	b.run, b.runID, b.ended = run, b.runID+1, ""
	b.sample, b.rows, b.history, b.events = Sample{}, nil, history{}, eventLog{}
	b.notify()
}

// Update shows a sample and adds it to the history.
func (b *Board) Update(s Sample) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ended != "" {
		return
	}
	rows, forgotten := nextRows(b.rows, s.Peers)
	b.events.compare(s.Time, b.rows, rows)
	b.events.compareRoles(b.sample, s)
	b.sample, b.rows = s, rows
	b.history.forget(forgotten)
	b.history.add(s, rows)
	b.notify()
}

// Event adds a line to the list of events. Kind is the name that the event log has for it.
func (b *Board) Event(at float64, kind, peer, text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.events.add(at, kind, peer, text)
}

// End records why there will be no more samples. The pages keep showing the run until the next one begins.
func (b *Board) End(why string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ended == "" {
		b.ended = why
		b.events.add(b.sample.Time, "run.end", "", why)
		b.notify()
	}
}

// Watched reports whether a page is open.
func (b *Board) Watched() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pages > 0
}

// Close sends the last state to the pages and ends their streams. It must be called before the server is closed.
func (b *Board) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-b.closed:
	default:
		close(b.closed)
	}
}

// Closed returns a channel that Close closes.
func (b *Board) Closed() <-chan struct{} { return b.closed }

// notify wakes the streams. The caller holds mu.
func (b *Board) notify() {
	b.encoded = nil
	close(b.changed)
	b.changed = make(chan struct{})
}
