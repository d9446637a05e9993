package host

// This file finds what a script has written to its copy of the project.

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
)

// A Kind says what the script has done to a path.
type Kind string

// The kinds of results. Only a Written one has content.
const (
	Written Kind = ""        // it has created or changed a file, folder or link
	Deleted Kind = "deleted" // it has deleted what the launcher had copied
	Cleared Kind = "cleared" // it has deleted a folder with all its content, and may have created it again
	Crowded Kind = "crowded" // it has written too many files to this folder to list them
	Outside Kind = "outside" // it has written to this path outside its copy
)

// A Result is a change that the script has made.
type Result struct {
	project.File
	Kind Kind `json:"kind,omitempty"`
	// Was is the file that the launcher had copied to that path, if any.
	Was project.File `json:"was,omitzero"`
	// Before is set for a version that the script has replaced after a restart. It names the folder of that version.
	Before string `json:"before,omitempty"`
	// Prevails says that the script has trained nothing since it wrote this earlier version.
	Prevails bool `json:"prevails,omitempty"`
	// Early says that the script has not changed the file since its training began, as with data that it prepares.
	Early bool `json:"early,omitempty"`
	// Appended says that the script first opened the file to append to it.
	Appended bool `json:"appended,omitempty"`
}

// copied returns the files that the launcher has copied. It reports whether the peer has a copy.
func (p Place) copied() (list []project.File, ok bool) {
	ok = ReadJSON(p.listPath(), &list) == nil && disk.Exists(filepath.Join(p.Dir, copyDir))
	return list, ok
}

// written lists what the script has written to the copy. Each folder precedes its content.
func (p Place) written() ([]Result, error) {
	return p.differences(func(f, copied project.File) bool { return !isCopyOf(f, copied) })
}

// differences returns a Written result for each file of the copy that differs, given what was copied to its path.
func (p Place) differences(differs func(f, copied project.File) bool) (results []Result, err error) {
	list, ok := p.copied()
	if !ok {
		return nil, nil
	}
	copied, dir := byPath(list), filepath.Join(p.Dir, copyDir)
	err = filepath.WalkDir(dir, func(full string, entry fs.DirEntry, err error) error {
		if err != nil || full == dir {
			return err
		}
		if project.StaysOnItsMachine(full, entry.IsDir()) {
			return skip(entry)
		}
		f, err := describe(dir, full)
		isSpecial := f.Mode.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0
		if err == nil && !isSpecial && differs(f, copied[f.Path]) {
			results = append(results, Result{File: f, Was: copied[f.Path]})
		}
		return err
	})
	return results, err
}

func skip(entry fs.DirEntry) error {
	if entry.IsDir() {
		return fs.SkipDir
	}
	return nil
}

// Describe returns the file at a relative path below dir.
func Describe(dir, name string) (project.File, error) {
	dir = filepath.Clean(dir)
	return describe(dir, filepath.Join(dir, name))
}

// describe returns a file below dir. A link to an absolute path in dir becomes relative.
func describe(dir, full string) (project.File, error) {
	info, err := os.Lstat(full)
	if err != nil {
		return project.File{}, err
	}
	f := project.File{Path: filepath.ToSlash(full[len(dir)+1:]), Mode: info.Mode() & (fs.ModeType | fs.ModePerm)}
	switch {
	case f.Mode.IsRegular():
		f.Size = info.Size()
		f.Modified = info.ModTime().UnixNano()
	case f.Mode&fs.ModeSymlink != 0:
		f.Link, err = os.Readlink(full)
		if inside, _ := filepath.Rel(dir, f.Link); filepath.IsLocal(inside) {
			f.Link, err = filepath.Rel(filepath.Dir(full), f.Link)
		}
	}
	return f, err
}

// isCopyOf allows for file systems that store rounded times, and for a copy that was interrupted.
func isCopyOf(f, original project.File) bool {
	precision := time.Microsecond
	if f.Modified%int64(time.Second) == 0 {
		precision = 2 * time.Second
	}
	sameTime := time.Duration(f.Modified-original.Modified).Abs() < precision
	sameKind := f.Path == original.Path && f.Mode.Type() == original.Mode.Type() && f.Link == original.Link
	return sameKind && (original.Size < 0 || f.Size == original.Size && sameTime)
}

// clean moves the results out of the copy, to aside. They may include large files that the user has not fetched.
func (p Place) clean(aside string) error {
	results, err := p.written()
	if err != nil {
		return err
	}
	for _, r := range results {
		to := filepath.Join(aside, r.Path)
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return err
		}
		from := filepath.Join(p.Dir, copyDir, r.Path)
		if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) { // it has moved with its folder
			continue
		}
		if err := os.Rename(from, to); err != nil {
			return err
		}
	}
	return nil
}

// deleted lists the copied files that are gone.
func (p Place) deleted() (results []Result) {
	list, ok := p.copied()
	for _, f := range list {
		_, err := os.Lstat(filepath.Join(p.Dir, copyDir, f.Path))
		if ok && f.Size >= 0 && errors.Is(err, fs.ErrNotExist) {
			results = append(results, Result{File: f, Kind: Deleted, Was: f})
		}
	}
	return results
}

func (s *server) results() ([]Result, error) {
	results, err := s.place.differences(func(f, copied project.File) bool {
		return copied.Interim || !isCopyOf(f, copied) // the script has written the interim files, on another peer
	})
	if err != nil {
		return nil, err
	}
	results = thin(results, project.MaxFiles)
	noted := s.place.writes()
	began := s.place.runDir().attendance().Began
	for i, r := range results {
		results[i].Appended = noted.first[r.Path] == wroteAtEnd
		results[i].Early = time.Unix(0, r.Modified).Before(began)
	}
	return slices.Concat(results, s.place.deleted(), noted.cleared, s.place.replaced(), s.place.outside(noted)), nil
}

// thin leaves at most limit results with content. It replaces the fullest folders by results of kind Crowded.
func thin(results []Result, limit int) []Result {
	var crowded []Result
	for len(results) > limit {
		dir := fullest(results)
		crowded = append(crowded, Result{File: project.File{Path: dir}, Kind: Crowded})
		if dir == "." { // a script saves its results last
			slices.SortStableFunc(results, func(a, b Result) int { return cmp.Compare(b.Modified, a.Modified) })
			results = results[:limit]
		}
		results = slices.DeleteFunc(results, func(r Result) bool { return strings.HasPrefix(r.Path+"/", dir+"/") })
	}
	return append(results, crowded...)
}

// fullest returns the deepest folder that has nearly all results of the fullest one. It returns "." if no folder has a
// hundredth of the results.
func fullest(results []Result) string {
	counts := map[string]int{}
	most := len(results) / 100
	for _, r := range results {
		for dir := path.Dir(r.Path); dir != "."; dir = path.Dir(dir) {
			counts[dir]++
			most = max(most, counts[dir])
		}
	}
	best := ""
	for _, dir := range slices.Sorted(maps.Keys(counts)) {
		if 100*counts[dir] >= 99*most && len(dir) > len(best) {
			best = dir
		}
	}
	return cmp.Or(best, ".")
}

// sendResults delivers files as they are now, in the given order.
func (s *server) sendResults(_ context.Context, files []Result) (d Delivery, err error) {
	for _, f := range files {
		name := path.Join(copyDir, f.Path)
		if f.Before != "" {
			name = path.Join(s.place.Run, f.Before, f.Path)
		}
		info, err := fs.Stat(os.DirFS(s.place.Dir), name)
		if err != nil {
			return Delivery{}, err
		}
		d.Files = append(d.Files, project.File{Path: name, Size: info.Size()})
	}
	s.sendAfterReply(s.place.Dir, d)
	return d, nil
}
