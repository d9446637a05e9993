// Package tensorboard converts the event logs of agents and testnets into TensorBoard event files. Start reading at
// [Exporter].
package tensorboard

import (
	"context"
	"fmt"
	"math"
	"path/filepath"

	"github.com/starling-ml/starling/internal/logname"
	"github.com/starling-ml/starling/testnet/eventlog"
)

// Exporter writes one TensorBoard run for each peer, and one for the average model of each testnet run. It adds to the
// files of an earlier export without repeating a point.
type Exporter struct {
	dir    string
	filter eventlog.Filter

	logs     []*tail
	known    map[string]bool     // paths of the logs
	runs     map[string]*run     // by name
	testnets map[string]*testnet // by folder
	added    int
}

// New returns an exporter that writes below dir. Peers selects peers as in [eventlog.Filter]; nil selects all.
func New(dir string, peers []string) *Exporter {
	return &Exporter{
		dir: dir, filter: eventlog.Filter{Peers: peers},
		known: map[string]bool{}, runs: map[string]*run{}, testnets: map[string]*testnet{},
	}
}

// Find adds the log in a file, with its rotated files, or all logs below a folder. It ignores logs that it has added
// before.
func (e *Exporter) Find(path string) error {
	logs, err := eventlog.Find(path)
	if err != nil {
		return err
	}
	for _, log := range logs {
		for _, file := range log.Files {
			if current, n := logname.Parse(file); file != path && file == logname.Rotated(current, n) {
				file = current
			}
			if file, err = filepath.Abs(file); err != nil {
				return err
			}
			if !e.known[file] {
				e.known[file] = true
				e.logs = append(e.logs, &tail{path: file, rotated: map[string]bool{}})
			}
		}
	}
	return nil
}

// Update exports what the logs have gained since the last call. It delays an evaluation of an average model until the
// peers' logs tell its step.
func (e *Exporter) Update(ctx context.Context) error { return e.export(ctx, false) }

// Finish is like Update, but delays nothing.
func (e *Exporter) Finish(ctx context.Context) error { return e.export(ctx, true) }

// Runs returns the number of TensorBoard runs that have points.
func (e *Exporter) Runs() int {
	n := 0
	for _, r := range e.runs {
		if r.points {
			n++
		}
	}
	return n
}

// Added returns the number of events that the exporter has written.
func (e *Exporter) Added() int { return e.added }

func (e *Exporter) export(ctx context.Context, final bool) error {
	for _, log := range e.logs {
		if err := e.read(ctx, log); err != nil {
			return err
		}
	}
	for _, t := range e.testnets {
		t.release(final)
	}
	for _, r := range e.runs {
		if err := e.flush(r); err != nil {
			return err
		}
	}
	return nil
}

// maxPending is the number of events of a run that are held in memory.
const maxPending = 4096

// read exports the new lines of one log.
func (e *Exporter) read(ctx context.Context, log *tail) error {
	type writer struct{ run, peer, name string }
	runs := map[writer]*run{}
	err := log.read(func(line eventlog.Line) error {
		w := writer{line.Run, line.Peer, line.Name}
		if runs[w] == nil {
			runs[w] = e.runOf(log.path, &line)
		}
		r := runs[w]
		if r.isNew(&line) {
			r.add(&line)
		}
		if len(r.file.pending) >= maxPending {
			return e.flush(r)
		}
		return ctx.Err()
	})
	for _, r := range runs {
		if err == nil {
			err = e.flush(r)
		}
	}
	return err
}

// runOf returns the run of a line's writer, and creates it if necessary.
func (e *Exporter) runOf(log string, line *eventlog.Line) *run {
	folder := testnetFolder(log, line)
	name := runName(folder, line)
	if r := e.runs[name]; r != nil && r.testnet != e.testnets[folder] { // two folders end in the same two names
		name += suffix(folder)
	}
	if r := e.runs[name]; r != nil {
		return r
	}
	r := &run{
		file:   eventFile{path: filepath.Join(e.dir, name, fileName)},
		wanted: e.filter.Wants(line), lastSeq: map[int64]uint64{}, distance: math.NaN(),
	}
	e.runs[name] = r
	if folder == "" {
		return r
	}
	if e.testnets[folder] == nil {
		e.testnets[folder] = &testnet{}
	}
	if r.testnet = e.testnets[folder]; !isJournal(line) {
		r.testnet.peers = append(r.testnet.peers, r)
	}
	return r
}

// flush writes the pending events of a run. A run without points gets no file.
func (e *Exporter) flush(r *run) error {
	if !r.points {
		return nil
	}
	added, err := r.file.flush()
	if err != nil {
		return fmt.Errorf("write a TensorBoard file: %w; choose a writable folder with free space", err)
	}
	e.added += added
	return nil
}
