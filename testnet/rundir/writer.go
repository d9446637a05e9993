// Package rundir writes and reads the output folder of a job. Start reading at [Create] and [OpenFolder].
//
//	meta.json, config.yaml, topology.edges   what was run
//	summary.json, summary.csv                the results
//	results/KEY.json                         each finished run, for --resume
//	progress.txt                             the keys of the runs done since the last start, until the job completes
//	command.json                             how the job was started, until it completes
//	RUN/network.json, RUN/events.jsonl       a run's network and its Journal
//	RUN/peers/INDEX/events.jsonl             a peer's event log
//	RUN/peers/INDEX/script.log               the output of its script, if it has one
//
// A job with a single run has no RUN level. The folder can be read while the job runs: logs and progress.txt only
// grow, and all other files are replaced atomically.
package rundir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/internal/disk"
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

// running is the verdict of a job that has not ended, or was killed.
const running = "running"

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
	// Planned is the number of runs, including tuning runs. It is 0 in folders of older versions.
	Planned int `json:"planned,omitempty"`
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
	config, err := l.CopyFor(d.path)
	if err != nil {
		return nil, err
	}
	// meta.json comes last, because it makes the folder visible to readers.
	return d, errors.Join(
		d.write("config.yaml", plain(config)), d.write(progressFile, plain("")), d.writeCommand(l), d.writeMeta(),
	)
}

// Path returns the folder, or "" if nothing is written.
func (d *Writer) Path() string { return d.path }

// mkdir creates the folder, unless it is being resumed, and its results subfolder.
func (d *Writer) mkdir(l *manifest.Loaded) (err error) {
	if d.path == "" {
		if d.path, err = NewFolder(l.Output.Dir, l.Name, d.meta.Started); err != nil {
			return err
		}
	}
	return os.MkdirAll(filepath.Join(d.path, resultsDir), 0o755)
}

// NewFolder creates an empty folder in parent for the job of that name and starting time, and returns its path.
func NewFolder(parent, name string, started time.Time) (string, error) {
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return "", err
	}
	stamp := filepath.Join(parent, started.Format("2006-01-02T15-04-05")+"-"+naming.FileName(name))
	path := stamp
	for i := 2; ; i++ {
		switch err := os.Mkdir(path, 0o755); {
		case err == nil:
			return path, nil
		case !errors.Is(err, os.ErrExist):
			return "", err
		}
		path = fmt.Sprintf("%s-%d", stamp, i)
	}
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
		Started: time.Now().UTC().Round(time.Millisecond), Verdict: running, Planned: l.Count(),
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
		d.write("topology.edges", func(w io.Writer) error { return topology.Write(l.Graph(), "edges", w) }),
		d.writeSummary(s),
		d.end(), // after the summary, which readers expect once there is a verdict
		os.RemoveAll(filepath.Join(d.path, progressFile)),
		os.RemoveAll(filepath.Join(d.path, commandFile)),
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
	return replace(filepath.Join(d.path, name), content)
}

// replace writes a file atomically. It does not sync, because a sweep writes thousands of files.
func replace(path string, content func(io.Writer) error) error {
	if err := disk.Replace(path, func(file *os.File) error { return content(file) }); err != nil {
		return &fs.PathError{Op: "write", Path: path, Err: err}
	}
	return nil
}

func plain(text string) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	}
}

// storedResult is the content of results/KEY.json.
type storedResult struct {
	Key    string         `json:"key"`
	Label  string         `json:"label"`
	Result results.Result `json:"result"`
}

// resultsDir is the subfolder that holds one file per finished run.
const resultsDir = "results"

// progressFile lists the keys of the runs that the job has stored or reused, one on each line. After --resume,
// resultsDir may also hold results that the job no longer includes.
const progressFile = "progress.txt"

// LoadResult returns the stored result with the given key, if there is a valid one, and counts its run as done.
func (d *Writer) LoadResult(key string) (results.Result, bool) {
	if d.path == "" {
		return results.Result{}, false
	}
	o, ok := readResult(d.path, key)
	if !ok {
		return results.Result{}, false // the caller repeats the run
	}
	_ = d.markDone(key) // only a report of the unfinished job would lack the run
	return o.Result, true
}

// StoreResult stores the result of a run atomically.
func (d *Writer) StoreResult(key, label string, r results.Result) error {
	if d.path == "" {
		return nil
	}
	o := storedResult{Key: key, Label: label, Result: r}
	err := replace(resultPath(d.path, key), func(w io.Writer) error { return json.NewEncoder(w).Encode(o) })
	if err != nil {
		return err
	}
	return d.markDone(key)
}

// markDone appends a key to progressFile. It is safe for concurrent use.
func (d *Writer) markDone(key string) error {
	file, err := os.OpenFile(filepath.Join(d.path, progressFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err == nil {
		_, err = file.WriteString(key + "\n")
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		return fmt.Errorf("record the progress of a job: %w", err)
	}
	return nil
}

func readResult(folder, key string) (storedResult, bool) {
	var o storedResult
	text, err := os.ReadFile(resultPath(folder, key))
	ok := err == nil && json.Unmarshal(text, &o) == nil && o.Key == key
	return o, ok
}

func resultPath(folder, key string) string { return filepath.Join(folder, resultsDir, key+".json") }
