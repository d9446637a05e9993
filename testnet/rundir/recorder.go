package rundir

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/wire"
)

// Recorder writes the logs of a simulated run: the journal, and peers/NAME/events.jsonl for each peer. If the plan
// has no folder, it does nothing.
type Recorder struct {
	plan    *plan.Plan
	frame   int // bytes of an estimate
	Journal *Journal
	byPeer  map[consensus.Peer]*eventLog
	flushed time.Time // when the peers' logs were last flushed
}

// flushInterval is the wall time after which the peers' buffered events are written, for reports of runs in progress.
const flushInterval = time.Second

// virtualStart is the wall time of virtual time zero, so that equal runs write equal bytes.
var virtualStart = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// NewRecorder creates the logs of a plan. Frame is the size of an estimate in bytes.
func NewRecorder(p *plan.Plan, frame int) (*Recorder, error) {
	r := &Recorder{plan: p, frame: frame, byPeer: map[consensus.Peer]*eventLog{}}
	var err error
	if r.Journal, err = OpenJournal(p, virtualStart); err != nil || p.Dir == "" {
		return r, err
	}
	for v, m := range p.Members {
		source := observe.Source{Run: p.Name, Peer: m.Name, Name: p.PeerName(v), Start: virtualStart, Virtual: true}
		l, err := openLog(p, filepath.Join(p.Dir, "peers", m.Name), source)
		if err != nil {
			return nil, errors.Join(err, r.Close(0, err))
		}
		r.byPeer[consensus.Peer(m.Name)] = l
	}
	return r, nil
}

// Observe logs one event of a peer.
func (r *Recorder) Observe(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
	l := r.byPeer[self]
	if l == nil {
		return
	}
	l.countTraffic(ev, effects, r.frame)
	l.meter.Observe(at, ev, effects)
	if time.Since(r.flushed) >= flushInterval {
		for _, l := range r.byPeer {
			l.flush()
		}
		r.flushed = time.Now()
	}
}

// Close closes all logs and returns the first error.
func (r *Recorder) Close(at consensus.Time, cause error) error {
	first := r.Journal.Close(at, cause)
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

// eventLog is one event log file and the meter that feeds it.
type eventLog struct {
	file      *os.File
	out       *bufio.Writer
	stream    *observe.Stream
	meter     *Probe
	sent      uint64 // bytes
	received  uint64
	fragments bool // publishes report their own size
}

// openLog creates events.jsonl in folder and writes the run.start event.
func openLog(p *plan.Plan, folder string, source observe.Source) (*eventLog, error) {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return nil, fmt.Errorf("make the folder of an event log: %w", err)
	}
	file, err := os.Create(filepath.Join(folder, "events.jsonl"))
	if err != nil {
		return nil, fmt.Errorf("open an event log: %w", err)
	}
	l := &eventLog{file: file, out: bufio.NewWriter(file)}
	l.stream = observe.NewStream(l.out, source, p.Events)
	l.meter = NewProbe(observe.NewMeter(observe.MeterConfig{Source: source, Sink: l.stream}), 0)
	l.meter.Emit(0, observe.RunStart{
		ConfigHash: p.Hash, Version: build.Read().Version, Seed: p.Seed,
		Recipe: p.Options.Recipe, Topology: p.Kind,
	})
	return l, nil
}

// countTraffic counts the bytes that an event and its effects send and receive.
func (l *eventLog) countTraffic(ev consensus.Event, effects []consensus.Effect, frame int) {
	switch e := ev.(type) {
	case consensus.Sent:
		if !l.fragments {
			l.sent += uint64(frame)
		}
		l.meter.Traffic(l.sent, l.received)
	case consensus.Received:
		if f, ok := e.Message.(consensus.Fragment); ok {
			frame = dataSize(f)
		}
		if _, bulk := consensus.Bulk(e.Message); bulk {
			l.received += uint64(frame)
			l.meter.Traffic(l.sent, l.received)
		}
	}
	for _, effect := range effects {
		send, _ := effect.(consensus.Send)
		if f, ok := send.Message.(consensus.Fragment); ok {
			l.sent, l.fragments = l.sent+uint64(dataSize(f)), true
		}
	}
}

// dataSize returns the length of the data of f on a link.
func dataSize(f consensus.Fragment) int {
	return wire.SentSize(f) - wire.BulkSize(consensus.Fragment{})
}

// flush writes the buffered events. The buffer keeps an error, and close returns it.
func (l *eventLog) flush() { _ = l.out.Flush() }

// close writes the last line.
func (l *eventLog) close(at consensus.Time, cause error) error {
	reason := "done"
	if cause != nil {
		reason = cause.Error()
	}
	l.meter.Flush(at)
	l.meter.Emit(at, observe.RunEnd{Reason: reason, Steps: l.meter.steps})
	for _, err := range []error{l.stream.Err(), l.out.Flush(), l.file.Close()} {
		if err != nil {
			return fmt.Errorf("write an event log: %w", err)
		}
	}
	return nil
}
