package host

// This file finds what a comparison of the copy cannot show: how the script has opened a file, which folders it has
// cleared, and what it has written elsewhere. The script's Python processes note that in writesFile.

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
)

// The actions in writesFile, besides any other write.
const (
	wroteAtEnd  = "append"
	removedTree = "clear"
)

// writes is the content of writesFile.
type writes struct {
	first   map[string]string // the first action on each path in the copy
	cleared []Result
	outside []string // absolute paths
}

func (p Place) writes() writes {
	w := writes{first: map[string]string{}}
	text, _ := os.ReadFile(p.runDir().path(writesFile)) // with --no-attach there is none
	for entry := range strings.SplitSeq(string(text), "\x00") {
		switch action, name, _ := strings.Cut(entry, " "); {
		case name == "":
		case filepath.IsAbs(name):
			w.outside = append(w.outside, name)
		case action == removedTree:
			w.cleared = append(w.cleared, Result{File: project.File{Path: name}, Kind: Cleared})
		default:
			w.first[name] = cmp.Or(w.first[name], action)
		}
	}
	return w
}

// maxOutside bounds the results of kind Outside.
const maxOutside = 1000

// outside lists the places outside the copy that have new files. A path near the copy is relative to it.
func (p Place) outside(noted writes) (results []Result) {
	dir := resolved(filepath.Join(p.Dir, copyDir))
	candidates := slices.Concat(noted.outside, p.besideCopy(), p.namedByCommand())
	for i, name := range candidates {
		candidates[i] = resolved(name) + "/" // so that its content sorts directly after it
	}
	slices.Sort(candidates)
	covering := "\x00"
	for _, name := range slices.Compact(candidates) {
		touchesCopy := strings.HasPrefix(dir+"/", name) || strings.HasPrefix(name, dir+"/")
		if name == "//" || touchesCopy || strings.HasPrefix(name, covering) || len(results) == maxOutside {
			continue
		}
		d := p.newFiles(filepath.Clean(name))
		if len(d.Files) == 0 {
			continue
		}
		covering = name
		if strings.HasPrefix(name, resolved(filepath.Join(p.Dir, "..", ".."))+"/") {
			name, _ = filepath.Rel(dir, name) // both are absolute
		}
		results = append(results, Result{File: project.File{Path: filepath.Clean(name), Size: d.Bytes()}, Kind: Outside})
	}
	return results
}

// resolved returns a path without links, if it exists.
func resolved(name string) string {
	target, _ := filepath.EvalSymlinks(name)
	return cmp.Or(target, name)
}

// besideCopy returns what the peer's folder holds besides our own files.
func (p Place) besideCopy() (names []string) {
	own := []string{copyDir, filepath.Base(p.listPath()), packageDir, earlierDir, ".gitignore", p.Run}
	entries, _ := os.ReadDir(p.Dir) // written has reported a failure
	for _, entry := range entries {
		name := filepath.Join(p.Dir, entry.Name())
		if !slices.Contains(own, entry.Name()) && !disk.Exists(runDir(name).path(IdentityFile)) {
			names = append(names, name)
		}
	}
	return names
}

// namedByCommand returns the paths among the script's arguments, to which a program other than Python may write.
func (p Place) namedByCommand() []string {
	var c command
	_ = ReadJSON(p.runDir().path(commandFile), &c) // a peer that has not started has written nothing
	return project.NamedOutside(c.Dir, c.Script)
}

// newFiles lists the regular files at or below a path that have changed since the run first started on this host. Their
// paths begin with its last element.
func (p Place) newFiles(name string) (d Delivery) {
	start, err := os.Stat(p.runDir().path(startedFile))
	if err != nil {
		return d
	}
	for f := range project.Below(name) {
		if f.Modified >= start.ModTime().UnixNano() {
			d.Files = append(d.Files, f)
		}
	}
	return d
}

// collectOutside delivers the new files of a result of kind Outside.
func (s *server) collectOutside(name string) (Delivery, error) {
	name = filepath.Clean(name)
	if !slices.ContainsFunc(s.place.outside(s.place.writes()), func(r Result) bool { return r.Path == name }) {
		return Delivery{}, fmt.Errorf("%s is not inside the script's folder: give a relative path, or one that "+
			"starling run has named", name)
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(resolved(s.workDir()), name)
	}
	d := s.place.newFiles(name)
	s.sendAfterReply(filepath.Dir(name), d)
	return d, nil
}
