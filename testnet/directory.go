package testnet

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/testnet/internal/naming"
	"github.com/starling-ml/starling/topology"
)

// directory writes the folder of a job. With an empty path it discards everything.
type directory struct {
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

// Effective returns the manifest as YAML, including the defaults that apply to its runtime.
func (l *Loaded) Effective() (string, error) {
	var text strings.Builder
	m, defaults := *l.Manifest, DefaultManifest()
	if m.Runtime != VirtualTime { // links are real
		m.Peers.Defaults.Link, defaults.Peers.Defaults.Link = settings.Link{}, settings.Link{}
	}
	err := settings.Write(&text, &m, defaults)
	return text.String(), err
}

// Hash returns a hash of the effective manifest.
func (l *Loaded) Hash() string {
	text, err := l.Effective()
	if err != nil {
		return "" // creating the run folder reports the error
	}
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// openDirectory creates a folder named after the time and the manifest, or opens the one being resumed, and writes
// meta.json and config.yaml.
func openDirectory(l *Loaded) (*directory, error) {
	if l.Output.Keep == "none" && l.ResumeDir() == "" {
		return &directory{}, nil
	}
	d := &directory{path: l.ResumeDir(), meta: newMeta(l)}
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
func (d *directory) Path() string { return d.path }

// mkdir creates the folder, unless it is being resumed, and its results subfolder.
func (d *directory) mkdir(l *Loaded) error {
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

func newMeta(l *Loaded) Meta {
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

// finish writes the summary and returns the folder, or "" when it is not kept.
func (d *directory) finish(l *Loaded, s *Summary) (string, error) {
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

// abort records why the job ended early, writes the partial summary, and returns the cause.
func (d *directory) abort(s *Summary, cause error) error {
	if d.path == "" {
		return cause
	}
	return errors.Join(d.fail(cause), d.writeSummary(s))
}

func (d *directory) writeSummary(s *Summary) error {
	return errors.Join(d.write("summary.json", s.WriteJSON), d.write("summary.csv", s.WriteCSV))
}

// fail records why the job ended early and returns the cause.
func (d *directory) fail(cause error) error {
	if d.path == "" {
		return cause
	}
	d.meta.Verdict = "error: " + cause.Error()
	return errors.Join(cause, d.end())
}

func (d *directory) end() error {
	d.meta.Ended = time.Now().UTC().Round(time.Millisecond)
	return d.writeMeta()
}

func (d *directory) writeMeta() error {
	return d.write("meta.json", func(w io.Writer) error {
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		return encoder.Encode(d.meta)
	})
}

func (d *directory) write(name string, content func(io.Writer) error) error {
	file, err := os.Create(filepath.Join(d.path, name))
	if err != nil {
		return fmt.Errorf("write the files of a run: %w", err)
	}
	if err := errors.Join(content(file), file.Close()); err != nil {
		return fmt.Errorf("write %s: %w", file.Name(), err)
	}
	return nil
}
