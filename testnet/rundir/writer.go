// Package rundir writes and reads the output folder of a job. Start reading at [Create] and [OpenFolder].
//
//	meta.json, config.yaml, topology.edges   what was run
//	summary.json, summary.csv                the results
//	results/KEY.json                         each finished run, for --resume
//	RUN/network.json, RUN/events.jsonl       a run's network and its Journal
//	RUN/peers/INDEX/events.jsonl             a peer's event log
//
// A job with a single run has no RUN level.
package rundir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/testnet/internal/naming"
	"github.com/starling-ml/starling/testnet/manifest"
	"github.com/starling-ml/starling/testnet/results"
	"github.com/starling-ml/starling/topology"
)

// Writer writes the folder of a job. With an empty path it discards everything.
type Writer struct {
	path string
	meta Meta
}

// FolderVersion is the format version of meta.json and summary.json.
const FolderVersion = 1

// Meta is the content of meta.json: the program, the host and the outcome of a job.
type Meta struct {
	V          int       `json:"v"`
	Name       string    `json:"name"`
	Version    string    `json:"version"`
	Commit     string    `json:"commit"`
	Go         string    `json:"go"`
	Seed       uint64    `json:"seed"`
	Seeds      int       `json:"seeds"`
	Runtime    string    `json:"runtime"`
	ConfigHash string    `json:"config_hash"`
	Host       string    `json:"host"`
	Cores      int       `json:"cores"`
	Started    time.Time `json:"started"`
	Ended      time.Time `json:"ended,omitzero"`
	Verdict    string    `json:"verdict"` // running, ok, failed (an expectation) or error: ...
}

// Create creates a folder named after the time and the manifest, or opens the one being resumed, and writes
// meta.json and config.yaml.
func Create(l *manifest.Loaded) (*Writer, error) {
	if l.Output.Keep == "none" && l.ResumeDir() == "" {
		return &Writer{}, nil
	}
	d := &Writer{path: l.ResumeDir(), meta: newMeta(l)}
	if err := d.mkdir(l); err != nil {
		return nil, fmt.Errorf("make the folder of a run: %w; set output.dir, or output.keep: none", err)
	}
	config, err := l.Effective()
	if err != nil {
		return nil, err
	}
	return d, errors.Join(d.writeMeta(), d.write("config.yaml", func(w io.Writer) error {
		_, err := io.WriteString(w, config)
		return err
	}))
}

// Path returns the folder, or "" if nothing is written.
func (d *Writer) Path() string { return d.path }

// mkdir creates the folder, unless it is being resumed, and its results subfolder.
func (d *Writer) mkdir(l *manifest.Loaded) error {
	if err := os.MkdirAll(l.Output.Dir, 0o755); err != nil {
		return err
	}
	stamp := filepath.Join(l.Output.Dir, d.meta.Started.Format("2006-01-02T15-04-05")+"-"+naming.FileName(l.Name))
	for i := 1; d.path == ""; i++ {
		name := stamp
		if i > 1 {
			name = fmt.Sprintf("%s-%d", stamp, i)
		}
		switch err := os.Mkdir(name, 0o755); {
		case err == nil:
			d.path = name
		case !errors.Is(err, os.ErrExist):
			return err
		}
	}
	return os.MkdirAll(filepath.Join(d.path, resultsDir), 0o755)
}

func newMeta(l *manifest.Loaded) Meta {
	program := build.Read()
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return Meta{
		V: FolderVersion, Name: l.Name, Version: program.Version, Commit: program.Revision, Go: program.Go,
		Seed: l.Seed, Seeds: l.Seeds,
		Runtime: string(l.Runtime), ConfigHash: l.Hash(), Host: host, Cores: runtime.NumCPU(),
		Started: time.Now().UTC().Round(time.Millisecond), Verdict: "running",
	}
}

// Finish writes the summary and returns the folder, or "" when it is not kept.
func (d *Writer) Finish(l *manifest.Loaded, s *results.Summary) (string, error) {
	if d.path == "" {
		return "", nil
	}
	if s.OK() && l.Output.Keep == "failed" {
		return "", os.RemoveAll(d.path)
	}
	d.meta.Verdict = "ok"
	if !s.OK() {
		d.meta.Verdict = "failed"
	}
	return d.path, errors.Join(
		d.end(),
		d.write("topology.edges", func(w io.Writer) error { return topology.Write(l.Graph(), "edges", w) }),
		d.writeSummary(s),
	)
}

// Abort records why the job ended early, writes the partial summary, and returns the cause.
func (d *Writer) Abort(s *results.Summary, cause error) error {
	if d.path == "" {
		return cause
	}
	return errors.Join(d.Fail(cause), d.writeSummary(s))
}

func (d *Writer) writeSummary(s *results.Summary) error {
	return errors.Join(d.write("summary.json", s.WriteJSON), d.write("summary.csv", s.WriteCSV))
}

// Fail records why the job ended early and returns the cause.
func (d *Writer) Fail(cause error) error {
	if d.path == "" {
		return cause
	}
	d.meta.Verdict = "error: " + cause.Error()
	return errors.Join(cause, d.end())
}

func (d *Writer) end() error {
	d.meta.Ended = time.Now().UTC().Round(time.Millisecond)
	return d.writeMeta()
}

func (d *Writer) writeMeta() error {
	return d.write("meta.json", func(w io.Writer) error {
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		return encoder.Encode(d.meta)
	})
}

func (d *Writer) write(name string, content func(io.Writer) error) error {
	file, err := os.Create(filepath.Join(d.path, name))
	if err != nil {
		return fmt.Errorf("write the files of a run: %w", err)
	}
	if err := errors.Join(content(file), file.Close()); err != nil {
		return fmt.Errorf("write %s: %w", file.Name(), err)
	}
	return nil
}

// storedResult is the content of results/KEY.json.
type storedResult struct {
	Key    string         `json:"key"`
	Label  string         `json:"label"`
	Result results.Result `json:"result"`
}

// resultsDir is the subfolder that holds one file per finished run.
const resultsDir = "results"

// LoadResult returns the stored result with the given key, if there is a valid one.
func (d *Writer) LoadResult(key string) (results.Result, bool) {
	if d.path == "" {
		return results.Result{}, false
	}
	text, err := os.ReadFile(d.resultPath(key))
	var o storedResult
	if err != nil || json.Unmarshal(text, &o) != nil || o.Key != key {
		return results.Result{}, false // the caller repeats the run
	}
	return o.Result, true
}

// StoreResult stores the result of a run atomically.
func (d *Writer) StoreResult(key, label string, r results.Result) error {
	if d.path == "" {
		return nil
	}
	o := storedResult{Key: key, Label: label, Result: r}
	name := filepath.Join(resultsDir, o.Key+".part")
	if err := d.write(name, func(w io.Writer) error { return json.NewEncoder(w).Encode(o) }); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(d.path, name), d.resultPath(o.Key)); err != nil {
		return fmt.Errorf("store a result: %w", err)
	}
	return nil
}

func (d *Writer) resultPath(key string) string {
	return filepath.Join(d.path, resultsDir, key+".json")
}
