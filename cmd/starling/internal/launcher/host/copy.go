package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/node/checkpoint"
)

// reserve is the space that must remain free after the copy, for the first checkpoints and the output.
const reserve = 50e6

// The folders in that of a peer, besides those of its runs.
const (
	copyDir    = "project"
	earlierDir = "earlier"
	packageDir = "python"
)

func (p Place) listPath() string { return filepath.Join(p.Dir, "project.json") }

// plan returns the indexes of the files whose content the host needs. It deletes the copies of files that the project
// no longer has. A resumed run keeps what the script has written, and a new run moves that aside.
func (s *server) plan(_ context.Context, files []project.File) ([]int, error) {
	root, err := s.openCopy()
	if err != nil {
		return nil, err
	}
	defer root.Close()
	var before []project.File
	_ = ReadJSON(s.place.listPath(), &before) // without the list, every file is copied
	copied, resumes := byPath(before), s.place.runDir().record().Starts > 0
	aside := filepath.Join(s.place.Dir, earlierDir, time.Now().UTC().Format("20060102-150405.000"))
	s.files, s.needed, s.own = files, []int{}, nil
	if resumes { // the user's files may replace some that the script has written
		_ = Preserve(string(s.place.runDir())) // the agent tries again, and reports a failure
		s.keepOwn(copied)
	} else if err := s.place.clean(aside); err != nil {
		return nil, fmt.Errorf("move the files of the last run aside: %w", err)
	}
	wanted, present := byPath(slices.Concat(files, s.own)), slices.Clone(files)
	var size int64
	for i, f := range files {
		if f.Path != "" && f.Mode.IsRegular() && (copied[f.Path] != f || !keeps(root, f, resumes)) {
			s.needed, size = append(s.needed, i), size+f.Size
			present[i].Size = -1 // so that the next plan distrusts it if this copy is interrupted
		}
	}
	if free, known := disk.Free(s.place.Dir); known && free < size+reserve {
		return nil, fmt.Errorf("its disk is full: %s has %s free, and the run needs at least %s: %s",
			s.place.Dir, checkpoint.Size(free), checkpoint.Size(size+reserve), DiskAdvice)
	}
	for _, f := range slices.Backward(before) {
		now, ok := wanted[f.Path]
		if !ok && resumes && s.place.isRewritten(f) { // this may be the only copy, as of a result that is too large
			continue
		}
		if !ok || now.Mode.Type() != f.Mode.Type() || now.Link != f.Link {
			_ = root.Remove(f.Path) // a folder stays if the script has written to it
		}
	}
	s.borrow(aside)
	return s.needed, s.writeList(present)
}

// isRewritten reports whether the script has changed a copied file.
func (p Place) isRewritten(copied project.File) bool {
	f, err := Describe(filepath.Join(p.Dir, copyDir), copied.Path)
	return err == nil && !isCopyOf(f, copied)
}

// keepOwn blanks the interim files in s.files, because the copy has the script's own versions, which may be newer.
// Their paths keep their entries in the list of copied files.
func (s *server) keepOwn(copied map[string]project.File) {
	for i, f := range s.files {
		if !f.Interim {
			continue
		}
		s.files[i] = project.File{}
		if entry, ok := copied[f.Path]; ok {
			s.own = append(s.own, entry)
		}
	}
}

// writeList stores the list of the copied files.
func (s *server) writeList(files []project.File) error {
	list := slices.DeleteFunc(slices.Concat(files, s.own), func(f project.File) bool { return f.Path == "" })
	return WriteJSON(s.place.listPath(), list)
}

// borrow moves the needed files that this host has unchanged to s.borrowed. It looks in the sibling's copy, and among
// the results that it has just moved aside.
func (s *server) borrow(aside string) {
	s.borrowed = map[int]string{}
	dirs := []string{aside}
	if s.place.Sibling != "" {
		dirs = append(dirs, filepath.Join(s.place.Sibling, copyDir))
	}
	s.needed = slices.DeleteFunc(s.needed, func(i int) bool {
		f := s.files[i]
		if !filepath.IsLocal(f.Path) {
			return false
		}
		for _, dir := range dirs {
			if theirs, err := Describe(dir, f.Path); err == nil && isCopyOf(theirs, f) {
				s.borrowed[i] = filepath.Join(dir, f.Path)
				return true
			}
		}
		return false
	})
}

func writeBorrowed(root *os.Root, f project.File, source string) error {
	file, err := os.Open(source)
	if err != nil {
		return err
	}
	defer file.Close()
	return writeCopied(root, f, file)
}

// keeps reports whether the copy of an unchanged file may stay.
func keeps(root *os.Root, f project.File, resumes bool) bool {
	info, err := root.Lstat(f.Path)
	if err != nil {
		return false
	}
	if info.ModTime().Unix() != time.Unix(0, f.Modified).Unix() { // some file systems store only seconds
		return resumes
	}
	return info.Size() == f.Size
}

func byPath(files []project.File) map[string]project.File {
	index := make(map[string]project.File, len(files))
	for _, f := range files {
		index[f.Path] = f
	}
	return index
}

func (s *server) openCopy() (*os.Root, error) {
	dir := filepath.Join(s.place.Dir, copyDir)
	if err := s.create(dir); err != nil {
		return nil, err
	}
	return os.OpenRoot(dir)
}

// create makes a folder in that of the peer. With --dir that may be inside the project, so an ignore file keeps its
// keys and checkpoints out of Git and out of later copies.
func (s *server) create(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return disk.HideFromGit(s.place.Dir)
}

// brokenLinks describes the copied links whose targets this host lacks.
func (s *server) brokenLinks() (notes []string) {
	for _, f := range s.files {
		if f.Link == "" {
			continue
		}
		if _, err := os.Stat(filepath.Join(s.workDir(), f.Path)); err != nil {
			notes = append(notes, fmt.Sprintf("the link %s leads to %s, which it lacks: put that there, or move it "+
				"into the project", f.Path, f.Link))
		}
	}
	const most = 3
	return notes[:min(len(notes), most)]
}

// put writes the files of the last plan. After a failure it still reads all content, so that the client sees the reply.
func (s *server) put(context.Context) error {
	content := &io.LimitedReader{R: s.in}
	for _, i := range s.needed {
		content.N += s.files[i].Size
	}
	err := s.writeCopy(content)
	_, rest := io.Copy(io.Discard, content)
	return errors.Join(err, rest)
}

func (s *server) writeCopy(content io.Reader) error {
	root, err := s.openCopy()
	if err != nil {
		return err
	}
	defer root.Close()
	for i, f := range s.files {
		_, needed := slices.BinarySearch(s.needed, i)
		source, borrowed := s.borrowed[i]
		if f.Path == "" { // see keepOwn
			continue
		}
		if f.Interim {
			_ = root.MkdirAll(path.Dir(f.Path), 0o755) // it may be ignored; the write reports a failure
		}
		if needed || borrowed || !f.Mode.IsRegular() {
			makeRoom(root, f)
		}
		switch {
		case f.Mode.IsDir():
			err = root.MkdirAll(f.Path, 0o755)
		case f.Link != "":
			_ = root.Remove(f.Path) // Symlink reports what remains
			err = root.Symlink(f.Link, f.Path)
		case borrowed:
			err = writeBorrowed(root, f, source)
		case needed:
			err = writeCopied(root, f, content)
		}
		if err != nil {
			return err
		}
	}
	return s.writeList(s.files)
}

// makeRoom renames what the script has written if a folder replaces a file, or the reverse.
func makeRoom(root *os.Root, f project.File) {
	if info, err := root.Lstat(f.Path); err == nil && info.IsDir() != f.Mode.IsDir() {
		_ = root.Rename(f.Path, fmt.Sprintf("%s.old-%d", f.Path, time.Now().Unix())) // the caller reports what remains
	}
}

func writeCopied(root *os.Root, f project.File, content io.Reader) error {
	_ = root.Remove(f.Path) // it may be read-only; OpenFile reports what remains
	file, err := root.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.Mode.Perm())
	if err != nil {
		return err
	}
	_, err = io.CopyN(file, content, f.Size)
	err = errors.Join(err, file.Close())
	_ = root.Chtimes(f.Path, time.Time{}, time.Unix(0, f.Modified)) // without it a new run copies the file again
	return err
}
