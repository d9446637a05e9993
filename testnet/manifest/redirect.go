package manifest

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-ml/starling/settings"
)

// Redirect replaces a path wherever the manifest uses it.
type Redirect struct {
	// From is the path as the other keys give it.
	From settings.Path `yaml:"from" jsonschema:"required"`
	// To is the path to read instead.
	To settings.Path `yaml:"to" jsonschema:"required"`
}

// inputs returns the keys that name a file or folder to read.
func (m *Manifest) inputs() []*settings.Path {
	script := cmp.Or(m.Script, &Script{})
	return []*settings.Path{&m.Topology.File, &m.Train.Task.Path, &m.Train.Task.ScaleBy, &script.Dir}
}

// applyRedirects replaces the inputs that Redirect lists.
func (m *Manifest) applyRedirects() {
	if m.Redirect == nil {
		return
	}
	for _, path := range m.inputs() {
		if i := slices.IndexFunc(*m.Redirect, func(r Redirect) bool { return r.From == *path }); i >= 0 && *path != "" {
			*path = (*m.Redirect)[i].To
		}
	}
}

// CopyFor returns the effective manifest as it must be stored in a folder to run from there.
//
// The copy keeps each path as it is and adds a redirect for it. Rewriting the paths would rename the swept values that
// results and expectations refer to, and would make the settings that Resume compares depend on the folder's location.
func (l *Loaded) CopyFor(folder string) (string, error) {
	effective, err := l.Effective()
	if err != nil {
		return "", err
	}
	stored := readCopy([]byte(effective))
	if stored.Document.Err() != nil {
		return effective, nil //nolint:nilerr // it is larger than a manifest may be, so it is only a record
	}
	redirects := redirectsFor(folder, stored.allInputs(), l.allInputs())
	if redirects == nil {
		return effective, nil
	}
	var text strings.Builder
	if err := settings.Write(&text, &Manifest{Redirect: &redirects}, &Manifest{}); err != nil {
		return "", fmt.Errorf("copy the manifest: %w", err)
	}
	return effective + text.String(), nil
}

// redirectsFor returns a redirect from each relative path in written to the path at the same index of actual. It omits
// a path that stands for two files, so that the copy reports a missing file instead of reading the wrong one.
func redirectsFor(folder string, written, actual []settings.Path) (redirects []Redirect) {
	targets, ambiguous := map[settings.Path]settings.Path{}, map[settings.Path]bool{}
	for i, from := range written[:min(len(written), len(actual))] {
		if to, known := targets[from]; known && to != actual[i] {
			ambiguous[from] = true
		}
		targets[from] = actual[i]
	}
	for _, from := range slices.Sorted(maps.Keys(targets)) {
		if from != "" && !ambiguous[from] && !filepath.IsAbs(string(from)) {
			redirects = append(redirects, Redirect{From: from, To: relativeTo(folder, targets[from])})
		}
	}
	return redirects
}

// readCopy decodes the manifest of a job's folder without checking it. Its paths stay as they are written.
func readCopy(text []byte) *Loaded {
	return decode(settings.Sources{Files: []settings.File{{Name: "-", Text: text}}})
}

// allChoices lists every case, swept value and tuning candidate.
func (l *Loaded) allChoices() []choice {
	axes := l.axes()
	if l.Tune != nil {
		axes = append(axes, l.Tune.axes()...)
	}
	if l.Quick != nil && l.Quick.Tune != nil {
		axes = append(axes, l.Quick.Tune.axes()...)
	}
	var choices []choice
	for _, a := range axes {
		choices = append(choices, a.values...)
	}
	return choices
}

// allInputs lists the inputs under each of allChoices, and then those of the manifest itself.
func (l *Loaded) allInputs() []settings.Path {
	var all []settings.Path
	for _, c := range append(l.allChoices(), choice{}) {
		m := Default()
		l.Document.With(m, c.set)
		l.fillScript(m)
		m.applyRedirects()
		for _, path := range m.inputs() {
			all = append(all, *path)
		}
	}
	return all
}

// relativeTo returns a path as seen from a folder. It is absolute if no relative path exists, or if a symbolic link
// would make ".." lead elsewhere.
func relativeTo(folder string, path settings.Path) settings.Path {
	from, errFrom := filepath.Abs(folder)
	to, errTo := filepath.Abs(string(path))
	if errFrom != nil || errTo != nil {
		return path
	}
	relative, err := filepath.Rel(from, to)
	if err != nil || resolved(filepath.Join(resolved(from), relative)) != resolved(to) {
		return settings.Path(to)
	}
	return settings.Path(filepath.ToSlash(relative))
}

// resolved returns a path without symbolic links, or the path itself if it does not exist.
func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}
