package testnet

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
)

// record writes the event logs of a simulated run: the journal, and peers/NAME/events.jsonl for each peer. If the plan
// has no folder, it does nothing.
type record struct {
	plan    *Plan
	frame   int // bytes of an estimate
	journal *Journal
	byPeer  map[consensus.Peer]*eventLog
}

// virtualStart is the wall time of virtual time zero, so that equal runs write equal bytes.
var virtualStart = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// newRecord creates the logs of a plan. Frame is the size of an estimate in bytes.
func newRecord(p *Plan, frame int) (*record, error) {
	r := &record{plan: p, frame: frame, byPeer: map[consensus.Peer]*eventLog{}}
	var err error
	if r.journal, err = OpenJournal(p, virtualStart); err != nil || p.Dir == "" {
		return r, err
	}
	for _, m := range p.Members {
		source := observe.Source{Run: p.Name, Peer: m.Name, Name: m.Name, Start: virtualStart, Virtual: true}
		l, err := openLog(p, filepath.Join(p.Dir, "peers", m.Name), source)
		if err != nil {
			return nil, errors.Join(err, r.close(0, err))
		}
		r.byPeer[consensus.Peer(m.Name)] = l
	}
	return r, nil
}

// observe logs one event of a peer.
func (r *record) observe(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
	l := r.byPeer[self]
	if l == nil {
		return
	}
	l.event(at, ev, r.frame)
	for _, effect := range effects {
		if _, ok := effect.(consensus.Train); ok {
			l.began = at
		}
		l.meter.Effect(at, effect, 0)
	}
}

// close closes all logs and returns the first error.
func (r *record) close(at consensus.Time, cause error) error {
	first := r.journal.Close(at, cause)
	for _, m := range r.plan.Members {
		l := r.byPeer[consensus.Peer(m.Name)]
		if l == nil {
			continue
		}
		if err := l.close(at, cause); err != nil && first == nil {
			first = err
		}
	}
	return first
}
