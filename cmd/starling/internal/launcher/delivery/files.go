package delivery

// This file has the operations on single files. Each leaves a complete version of the file if it is interrupted.

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
)

// Stamp returns a text that changes when a file does, or "" if there is no such file.
func Stamp(name string) string {
	info, err := os.Lstat(name)
	if err != nil {
		return ""
	}
	return stampOf(describe(info))
}

// InterimStamp is like Stamp, but that of a folder does not change with its content.
func InterimStamp(name string) string {
	if info, err := os.Lstat(name); err == nil && info.IsDir() {
		return folderStamp
	}
	return Stamp(name)
}

const folderStamp = "folder"

func stampOf(f project.File) string { return fmt.Sprint(f.Size, f.Modified, f.Mode.Type()) }

func describe(info fs.FileInfo) project.File {
	return project.File{Size: info.Size(), Modified: info.ModTime().UnixNano(), Mode: info.Mode()}
}

// parents yields the folders of a relative path, the deepest first.
func parents(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for dir := path.Dir(name); dir != "." && yield(dir); {
			dir = path.Dir(dir)
		}
	}
}

// isBelow reports whether a set has a folder of a relative path.
func isBelow(name string, set map[string]bool) bool {
	for dir := range parents(name) {
		if set[dir] {
			return true
		}
	}
	return false
}

func (f Folder) path(name string) string { return filepath.Join(f.Root, name) }

// change runs one change to the disk.
func (f Folder) change(do func() error) error {
	if f.fault != nil {
		if err := f.fault(); err != nil {
			return err
		}
	}
	return do()
}

// isBlocked reports whether a folder of a path is a file, or a link that must not be followed.
func (f Folder) isBlocked(name string) bool {
	for dir := range parents(name) {
		stat := os.Lstat
		switch {
		case dir == AsideDir || dir == BackupDir: // the user may keep these on another disk
			return false
		case slices.Contains(f.Links, dir):
			stat = os.Stat
		}
		if info, err := stat(f.path(dir)); err == nil && !info.IsDir() {
			return true
		}
	}
	return false
}

// store creates a file with the next bytes of content, and with the size, mode and time of like.
func (f Folder) store(name string, like project.File, content io.Reader) error {
	draft := f.path(path.Join(path.Dir(name), project.Draft))
	_ = os.RemoveAll(draft) // OpenFile reports what remains
	file, err := os.OpenFile(draft, os.O_WRONLY|os.O_CREATE|os.O_EXCL, like.Mode.Perm()|0o600)
	if err != nil {
		return err
	}
	if _, err = io.CopyN(file, content, like.Size); errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", host.ErrConnection, err)
	}
	if err := errors.Join(err, disk.Sync(file), file.Close()); err != nil {
		return errors.Join(err, os.Remove(draft))
	}
	_ = os.Chtimes(draft, time.Time{}, time.Unix(0, like.Modified)) // trainers order their checkpoints by it
	return f.change(func() error { return os.Rename(draft, f.path(name)) })
}

// move gives a file a free name, which may be on another disk.
func (f Folder) move(from, to string) error {
	if err := os.MkdirAll(f.path(path.Dir(to)), 0o755); err != nil {
		return err
	}
	err := f.change(func() error { return os.Rename(f.path(from), f.path(to)) })
	if !errors.Is(err, syscall.EXDEV) {
		return err
	}
	if err := f.copy(f.path(from), to); err != nil {
		return err
	}
	return f.change(func() error { return os.RemoveAll(f.path(from)) })
}

// copy copies a file, folder or link from any path to a free name.
func (f Folder) copy(source, to string) error {
	if target, err := os.Readlink(source); err == nil {
		return os.Symlink(target, f.path(to))
	}
	file, err := os.Open(source)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	switch {
	case err != nil:
		return err
	case info.IsDir():
		return os.CopyFS(f.path(to), os.DirFS(source))
	}
	return f.store(to, describe(info), file)
}

// Backups returns the folder for the files that the run replaces. Further versions go to numbered folders beside it.
func (f Folder) Backups() string { return path.Join(BackupDir, f.Run) }

func (f Folder) freeBackup(name string) string {
	to := path.Join(f.Backups(), name)
	for n := 2; disk.Exists(f.path(to)) || f.isBlocked(to); n++ {
		to = path.Join(fmt.Sprint(f.Backups(), ".", n), name)
	}
	return to
}

// moveToBackups frees a path of the project.
func (f Folder) moveToBackups(name string) error {
	if !disk.Exists(f.path(name)) || f.isBlocked(name) {
		return nil
	}
	if err := f.move(name, f.freeBackup(name)); err != nil {
		return fmt.Errorf("move %s to %s: %w", name, f.Backups(), err)
	}
	return nil
}

// Keep puts a copy of a file among the backups, before the caller replaces that file. Its path is absolute.
func (f Folder) Keep(source string) (backup string, err error) {
	name, _ := filepath.Rel(f.Root, source) // an empty name is not local
	if !filepath.IsLocal(name) {
		name = filepath.Base(source)
	}
	backup = f.freeBackup(name)
	if err := os.MkdirAll(f.path(path.Dir(backup)), 0o755); err != nil {
		return "", err
	}
	if os.Link(source, f.path(backup)) == nil {
		return backup, nil
	}
	return backup, f.copy(source, backup)
}

// haveSameContent reports whether two paths lead to regular files with equal bytes.
func (f Folder) haveSameContent(a, b string) bool {
	one, errA := os.Stat(f.path(a))
	other, errB := os.Stat(f.path(b))
	if errA != nil || errB != nil || !other.Mode().IsRegular() || one.Size() != other.Size() {
		return false
	}
	hash := host.HashOf(f.path(a), one.Size())
	return hash != "" && hash == host.HashOf(f.path(b), one.Size())
}
