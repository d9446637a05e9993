package host

// This file finds what a script has written to its copy of the project.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
)

// A Result is a file, folder or link that the script has created or changed.
type Result struct {
	project.File
	// Was is the file that the launcher had copied to that path, if any.
	Was project.File `json:"was,omitzero"`
	// Before is set for a version that the script has replaced after a restart. It names the folder of that version.
	Before string `json:"before,omitempty"`
}

// written lists the results in the copy. Each folder precedes its content.
func (p Place) written() (results []Result, err error) {
	var list []project.File
	if readJSON(p.listPath(), &list) != nil {
		return nil, nil //nolint:nilerr // the peer has no copy
	}
	copied, dir := byPath(list), filepath.Join(p.Dir, copyDir)
	if !disk.Exists(dir) {
		return nil, nil
	}
	err = filepath.WalkDir(dir, func(full string, entry fs.DirEntry, err error) error {
		if err != nil || full == dir {
			return err
		}
		if project.StaysOnItsMachine(full, entry.IsDir()) {
			return skip(entry)
		}
		f, err := describe(dir, full)
		isSpecial := f.Mode.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0
		if err == nil && !isSpecial && !isCopyOf(f, copied[f.Path]) {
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

// clean moves the results out of the copy. They may include large files that the user has not fetched.
func (p Place) clean() error {
	results, err := p.written()
	if err != nil {
		return err
	}
	aside := filepath.Join(p.Dir, "earlier", time.Now().UTC().Format("20060102-150405.000"))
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

func (s *server) results() ([]Result, error) {
	results, err := s.place.written()
	if len(results) > project.MaxFiles {
		return nil, fmt.Errorf("the script has written more than %d files: copy them from %s", project.MaxFiles, s.workDir())
	}
	return append(results, s.place.replaced()...), err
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
