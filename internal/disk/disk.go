// Package disk adapts file operations to file systems that lack a feature: syncing, locks or permission bits.
package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"
)

// Error numbers for which package syscall has no portable name.
const (
	linuxNotSupported       = syscall.Errno(524) // ENOTSUPP, which some network file systems pass on
	windowsInvalidFunction  = syscall.Errno(1)
	windowsSharingViolation = syscall.Errno(32)
	windowsHandleDiskFull   = syscall.Errno(39)
	windowsDiskFull         = syscall.Errno(112)
)

// Unsupported reports whether an error of a sync or lock operation means that the file system lacks that operation.
func Unsupported(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOLCK) ||
		runtime.GOOS == "linux" && errors.Is(err, linuxNotSupported) ||
		runtime.GOOS == "windows" && errors.Is(err, windowsInvalidFunction)
}

// Full reports whether an error means that the file system has no space left, or that the user's quota is used up.
func Full(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) ||
		runtime.GOOS == "windows" && (errors.Is(err, windowsHandleDiskFull) || errors.Is(err, windowsDiskFull))
}

// Sync is file.Sync, except that it succeeds if the file cannot be synced at all, such as a pipe.
func Sync(file *os.File) error {
	if err := file.Sync(); !Unsupported(err) {
		return err
	}
	return nil
}

// Rename is os.Rename. On Windows it retries for about two seconds, because a virus scanner or an indexer opens new
// files, and an open file blocks the renaming of itself and of its directory.
func Rename(from, to string) error {
	return retry(func() error { return os.Rename(from, to) }, inUse, time.Sleep)
}

// Replace writes a file atomically, so that a concurrent reader sees the old or the new content. It does not sync
// the file; write may do so.
func Replace(path string, write func(*os.File) error) error {
	file, err := os.Create(path + ".part")
	if err != nil {
		return err
	}
	return Commit(file, path, write(file))
}

// Commit closes a temporary file and renames it to path. If writing or either of those has failed, it removes the file.
func Commit(file *os.File, path string, writeErr error) error {
	err := errors.Join(writeErr, file.Close())
	if err == nil {
		err = Rename(file.Name(), path)
	}
	if err != nil {
		_ = os.Remove(file.Name()) // err is the cause
	}
	return err
}

// HideFromGit makes Git, and the launcher's copy of a project, ignore all files in a folder.
func HideFromGit(dir string) error {
	const all = "*\n"
	name := filepath.Join(dir, ".gitignore")
	if text, _ := os.ReadFile(name); string(text) == all { // on a full disk, a write would empty it
		return nil
	}
	return os.WriteFile(name, []byte(all), 0o600)
}

func inUse(err error) bool {
	return runtime.GOOS == "windows" && (errors.Is(err, fs.ErrPermission) || errors.Is(err, windowsSharingViolation))
}

func retry(do func() error, temporary func(error) bool, sleep func(time.Duration)) error {
	err := do()
	for pause := 2 * time.Millisecond; temporary(err) && pause < 2*time.Second; pause *= 2 {
		sleep(pause)
		err = do()
	}
	return err
}

// Exposed reports whether a file's mode gives other users access. Windows has no such modes.
func Exposed(info fs.FileInfo) bool {
	return info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows"
}

// CannotProtect reports whether a file is Exposed because its file system gives all files the same mode, as FAT and
// many SMB mounts do. It finds out by creating an empty file in the same directory.
func CannotProtect(path string) bool { return cannotProtect(path, os.CreateTemp) }

func cannotProtect(path string, createPrivate func(dir, pattern string) (*os.File, error)) bool {
	if info, err := os.Stat(path); err != nil || !Exposed(info) {
		return false
	}
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false
	}
	probe, err := createPrivate(filepath.Dir(path), ".mode-")
	if err != nil {
		return false
	}
	defer os.Remove(probe.Name())
	defer probe.Close()
	info, err := probe.Stat()
	return err == nil && Exposed(info)
}

// Same reports whether two paths name one file that exists.
func Same(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

// Exists reports whether a file, folder or link has this path.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
