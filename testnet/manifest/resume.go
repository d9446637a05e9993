package manifest

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-ml/starling/testnet/plan"
)

// resultsVersion rises with every change that gives another result for the same manifest and seed, so that a
// resumed job does not mix results of different algorithms.
const resultsVersion = 4

// resumableKeys may change when a job is resumed. They select, check or store runs, and do not affect any one result.
var resumableKeys = []string{
	"cases", "sweep", "tune", "quick", "seeds", "expect", "output", "description", "topology.ignore_weights", "redirect",
}

// key returns a hash of everything that determines a run's result. The run's combination must be applied to l.
func (l *Loaded) key(p *plan.Plan) (string, error) {
	m, defaults := *l.Manifest, Default()
	m.Name, m.Description, m.Output = "", "", defaults.Output
	m.Cases, m.Sweep, m.Tune, m.Quick, m.Expect, m.Redirect = nil, nil, nil, nil, nil, nil
	m.Seed, m.Seeds = p.Seed, 1
	m.Topology.IgnoreWeights = false // older versions ignored weights without it
	var text strings.Builder
	if err := l.Document.Write(&text, &m, defaults, "peers", "schedule"); err != nil {
		return "", err
	}
	fmt.Fprintf(&text, "\nbehaviour %d, until target %t", resultsVersion, p.Stop.AtTarget)
	if names := p.Graph.Names(); names != nil { // older versions numbered such vertices otherwise
		fmt.Fprintf(&text, ", vertices %q", names)
	}
	if p.Finishes { // an expectation causes it
		text.WriteString(", with an ending")
	}
	if p.Script != nil {
		describeSources(&text, p.Script)
	}
	sum := sha256.Sum256([]byte(text.String()))
	return hex.EncodeToString(sum[:12]), nil
}

// describeSources writes the names and hashes of a script's source: the Python and shell files that its command names,
// and the Python files beside them, which it may import. It leaves out other files, because a script may write them.
func describeSources(w *strings.Builder, s *plan.Script) {
	for i, word := range s.Command {
		if i > 0 && s.Command[i-1] == "-m" {
			word = strings.ReplaceAll(word, ".", "/") + ".py"
		} else if kind := filepath.Ext(word); kind != ".py" && kind != ".sh" {
			continue
		}
		if !filepath.IsAbs(word) {
			word = filepath.Join(s.Dir, word)
		}
		dir, named := filepath.Split(word)
		entries, _ := os.ReadDir(filepath.Clean(dir)) // the script reports a missing file itself
		for _, entry := range entries {
			if name := entry.Name(); name == named || filepath.Ext(name) == ".py" {
				source, _ := os.ReadFile(filepath.Join(dir, name))
				fmt.Fprintf(w, ", source %q %x", name, sha256.Sum256(source))
			}
		}
	}
}

// Resume makes the job continue in an existing folder, or with "latest" in this manifest's newest folder in
// output.dir. Stored results with the same settings, seed and results version are reused. Cases, sweep, tune and seeds
// may differ from the stored manifest; other settings that affect results may not.
func (l *Loaded) Resume(folder string) error {
	if folder == "latest" {
		latest, err := l.latest()
		if err != nil {
			return err
		}
		folder = latest
	}
	text, err := os.ReadFile(filepath.Join(folder, "config.yaml"))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is not the folder of a run: it has no config.yaml", folder)
	}
	if err != nil {
		return err
	}
	before := readCopy(text).Document // its paths are relative to the working directory, as those of l are
	if path, mine, theirs := l.Document.Difference(before, resumableKeys...); path != "" {
		return fmt.Errorf("%s is %s here and %s in %s: use the manifest of that folder, or start a new one",
			path, orNotGiven(mine), orNotGiven(theirs), folder)
	}
	l.resume = folder
	return nil
}

// ResumeDir returns the folder that Resume selected, or "".
func (l *Loaded) ResumeDir() string { return l.resume }

func orNotGiven(value string) string {
	if value == "" {
		return "not given"
	}
	return value
}

// latest returns the newest folder of a manifest with this name.
func (l *Loaded) latest() (string, error) {
	entries, err := os.ReadDir(filepath.Clean(l.Output.Dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	var newest string
	var started time.Time
	for _, entry := range entries {
		folder := filepath.Join(l.Output.Dir, entry.Name())
		var m struct {
			Name    string    `json:"name"`
			Started time.Time `json:"started"`
		}
		text, err := os.ReadFile(filepath.Join(folder, "meta.json"))
		if err != nil || json.Unmarshal(text, &m) != nil || m.Name != l.Name {
			continue
		}
		if newest == "" || !m.Started.Before(started) {
			newest, started = folder, m.Started
		}
	}
	if newest == "" {
		return "", fmt.Errorf("no run of %s in %s to resume", l.Name, l.Output.Dir)
	}
	return newest, nil
}
