package rundir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/manifest"
	"github.com/starling-ml/starling/testnet/results"
)

// Folder is the content of a job's folder. If the job is running or ended early, Summary is partial and holds the
// runs that are done.
type Folder struct {
	Path    string
	Meta    Meta
	Summary results.Summary
	Config  string // the effective manifest; empty if config.yaml is missing
	// Runs maps the path of each run's folder to its network.
	Runs map[string]Network
	// Broken holds an error for each run that could not be read.
	Broken []error
	// Done is the number of runs of a partial job that are done, including tuning runs.
	Done int
}

// ErrNoFolder means that a path is not the folder of a job.
var ErrNoFolder = errors.New("not the folder of a run")

// IsFolder reports whether path contains a meta.json.
func IsFolder(path string) bool {
	info, err := os.Stat(filepath.Join(path, "meta.json"))
	return err == nil && info.Mode().IsRegular()
}

// OpenFolder reads the folder of a job.
func OpenFolder(path string) (*Folder, error) {
	if !IsFolder(path) {
		return nil, fmt.Errorf("%s: %w: it has no meta.json", path, ErrNoFolder)
	}
	f := &Folder{Path: path, Runs: map[string]Network{}}
	if err := f.read("meta.json", &f.Meta, &f.Meta.V); err != nil {
		return nil, err
	}
	config, err := os.ReadFile(filepath.Join(path, "config.yaml"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f.Config = string(config)
	if err := f.readSummary(); err != nil {
		return nil, err
	}
	return f, f.readNetworks()
}

// Running reports whether the job has recorded no end: it is still running, or it was killed.
func (f *Folder) Running() bool { return f.Meta.Verdict == running }

// readSummary fills in Summary and Done. A resumed job keeps the summary.json of its previous start until it ends,
// so the file counts only if it agrees with the verdict.
func (f *Folder) readSummary() error {
	stored := false
	if !f.Running() {
		err := f.read("summary.json", &f.Summary, &f.Summary.V)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		stored = err == nil
		if stored && !f.Summary.Partial && !strings.HasPrefix(f.Meta.Verdict, "error") {
			return nil
		}
	}
	keys, err := f.doneKeys()
	if err != nil {
		return err
	}
	var runs []results.Result
	tunes := strings.Contains(f.Config, "\ntune:")
	for _, key := range keys {
		if o, ok := readResult(f.Path, key); ok {
			f.Done++
			if !tunes || o.Result.Tuned != nil { // a tuning run has no tuned values
				runs = append(runs, o.Result)
			}
		}
	}
	if !stored || !f.Summary.Partial {
		f.Summary = results.Summary{V: FolderVersion, Runs: runs, Partial: true}
	}
	f.Done = max(f.Done, len(f.Summary.Runs))
	return nil
}

// doneKeys returns the keys in progressFile or, in a folder without one, those of all stored results.
func (f *Folder) doneKeys() ([]string, error) {
	text, err := os.ReadFile(filepath.Join(f.Path, progressFile))
	if !errors.Is(err, fs.ErrNotExist) {
		return strings.Fields(string(text)), err
	}
	entries, err := os.ReadDir(filepath.Join(f.Path, resultsDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var keys []string
	for _, e := range entries {
		if key, ok := strings.CutSuffix(e.Name(), ".json"); ok {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

// OpenLogs reads a folder that has logs but no meta.json: that of one run, or one that holds the folders of runs, as
// starling demo --keep writes it. Meta and Summary are empty.
func OpenLogs(path string) (*Folder, error) {
	f := &Folder{Path: path, Runs: map[string]Network{}}
	if err := f.readNetworks(); err != nil {
		return nil, err
	}
	if len(f.Runs)+len(f.Broken) == 0 {
		return nil, fmt.Errorf("%s: %w: it has no %s", path, ErrNoFolder, NetworkFile)
	}
	return f, nil
}

// read decodes one JSON file of the folder and checks its version.
func (f *Folder) read(name string, target any, version *int) error {
	path := filepath.Join(f.Path, name)
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, target); err != nil {
		return fmt.Errorf("%s is damaged (%w): run the manifest again", path, err)
	}
	switch {
	case *version > FolderVersion:
		return fmt.Errorf("%s is of version %d, and this program reads %d: use the starling that wrote it, or a newer one",
			path, *version, FolderVersion)
	case *version < 1:
		return fmt.Errorf("%s: %w: it has no version", path, ErrNoFolder)
	}
	return nil
}

// Settings returns the effective settings by key, or nil if config.yaml cannot be read.
func (f *Folder) Settings() map[string]string {
	d := settings.Load(manifest.Default(), settings.Sources{Files: []settings.File{{Name: "-", Text: []byte(f.Config)}}})
	if f.Config == "" || d.Err() != nil {
		return nil
	}
	all := map[string]string{}
	for _, v := range d.Values() {
		if !strings.HasPrefix(v.Path, "redirect.") { // it depends on the location of the folder
			all[v.Path] = v.Value
		}
	}
	return all
}

// readNetworks fills in Runs and Broken.
func (f *Folder) readNetworks() error {
	entries, err := os.ReadDir(f.Path)
	if err != nil {
		return err
	}
	folders := []string{f.Path}
	for _, e := range entries {
		if !e.Type().IsRegular() && !strings.HasPrefix(e.Name(), ".") {
			folders = append(folders, filepath.Join(f.Path, e.Name()))
		}
	}
	for _, folder := range folders {
		n, err := ReadNetwork(folder)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			f.Broken = append(f.Broken, err)
			continue
		}
		f.Runs[folder] = n
	}
	return nil
}

// RunOf returns the folder and network of a run. The folder is "" if the run wrote no files.
func (f *Folder) RunOf(r *results.Result) (string, Network) {
	first := ""
	for folder, n := range f.Runs {
		if n.Seed == r.Seed && n.Recipe == r.Recipe && maps.Equal(n.Sweep, r.Sweep) && (first == "" || folder < first) {
			first = folder
		}
	}
	return first, f.Runs[first]
}
