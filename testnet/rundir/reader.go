package rundir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/testnet/manifest"
	"github.com/starling-ml/starling/testnet/results"
)

// Folder is the content of a finished job's folder.
type Folder struct {
	Path    string
	Meta    Meta
	Summary results.Summary
	Config  string // the effective manifest; empty if config.yaml is missing
	// Runs maps the path of each run's folder to its network.
	Runs map[string]Network
	// Broken holds an error for each run that could not be read.
	Broken []error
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
	err := f.read("summary.json", &f.Summary, &f.Summary.V)
	if errors.Is(err, fs.ErrNotExist) {
		// The paths in config.yaml begin at the working directory, as they do in a manifest on standard input.
		return nil, fmt.Errorf("%s has no summary.json: its runs were cut short (%s); finish all runs of its manifest "+
			"with %s < %s", path, f.Meta.Verdict, hint.Command("testnet", "run", "-", "--resume", path),
			hint.Quote(filepath.Join(path, "config.yaml")))
	}
	if err != nil {
		return nil, err
	}
	config, err := os.ReadFile(filepath.Join(path, "config.yaml"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f.Config = string(config)
	return f, f.readNetworks()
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
		all[v.Path] = v.Value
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
	for _, folder := range slices.Sorted(maps.Keys(f.Runs)) {
		n := f.Runs[folder]
		if n.Seed == r.Seed && n.Recipe == r.Recipe && maps.Equal(n.Sweep, r.Sweep) {
			return folder, n
		}
	}
	return "", Network{}
}
