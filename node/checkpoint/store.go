package checkpoint

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	savedPrefix  = "ckpt-"
	savingPrefix = ".saving-"
)

// Store is a directory of checkpoints, locked for one process.
type Store struct {
	dir  string
	keep int
	lock *os.File
	// unfit are the checkpoints that Latest skipped. They must not push out what is good.
	unfit   []string
	foreign []string // those of them that are of another run, peer or model
	// current is the checkpoint that was loaded or saved last: the next of its steps replaces it.
	current string
	// refused are those that were of no use, and why.
	refused map[string]error
	// fault is asked before each stage of a save; tests let it fail or panic there.
	fault func(stage string) error
}

// Open makes the directory if need be, locks it, and clears what a killed process left half written.
// keep is the number of checkpoints kept, at least 1; with 1 a disk error in the newest loses the run.
func Open(dir string, keep int) (*Store, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("open checkpoints: %w", err)
	}
	lock, err := lockDir(dir)
	if err != nil {
		return nil, fmt.Errorf("open checkpoints in %s: %w", dir, err)
	}
	s := &Store{dir: dir, keep: max(1, keep), lock: lock, fault: func(string) error { return nil }}
	leftovers, err := filepath.Glob(filepath.Join(dir, savingPrefix+"*"))
	for _, path := range leftovers {
		err = errors.Join(err, os.RemoveAll(path))
	}
	if err = errors.Join(err, s.restoreReplaced()); err != nil {
		return nil, errors.Join(fmt.Errorf("open checkpoints: %w", err), s.Close())
	}
	return s, nil
}

// Close gives up the lock.
func (s *Store) Close() error { return Unlock(s.lock) }

// File is one file of a checkpoint to be written.
type File struct {
	Name  string
	Write func(io.Writer) error
}

// Bytes is a File with the content given.
func Bytes(name string, content []byte) File {
	return File{name, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}}
}

// Saved tells of a finished save.
type Saved struct {
	Name  string
	Bytes int64
}

// Save writes a checkpoint and then forgets all but the newest and the best. When it fails, every earlier
// checkpoint is still there.
func (s *Store) Save(m Manifest, files ...File) (Saved, error) {
	m.Version, m.Saved, m.Files = manifestVersion, time.Now().UTC(), map[string]FileInfo{}
	name := fmt.Sprintf("%s%08d", savedPrefix, m.Steps)
	temporary, err := os.MkdirTemp(s.dir, savingPrefix)
	if err != nil {
		return Saved{}, s.explain(err, files)
	}
	total, err := s.fill(temporary, &m, files)
	if err == nil {
		err = s.install(temporary, filepath.Join(s.dir, name))
	}
	if err != nil {
		return Saved{}, s.explain(errors.Join(err, os.RemoveAll(temporary)), files)
	}
	delete(s.refused, name) // it is another one now
	s.current = name
	if err := s.prune(name); err != nil {
		return Saved{}, s.explain(err, files)
	}
	return Saved{name, total}, nil
}

// explain words an error of Save.
func (s *Store) explain(err error, files []File) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("checkpoint failed: no space left on %s (needs %s): %w", s.dir, Size(needed(files)), err)
	}
	return fmt.Errorf("checkpoint failed: %w", err)
}

// needed is how much a disk must hold for files to be saved.
func needed(files []File) int64 {
	var count counter
	for _, file := range files {
		if file.Write(&count) != nil {
			break // it was no matter of space
		}
	}
	return int64(count)
}

// Size is an amount of bytes for people.
func Size(bytes int64) string {
	amount, unit := float64(bytes)/1e3, "KB"
	switch {
	case bytes >= 1e9:
		amount, unit = amount/1e6, "GB"
	case bytes >= 1e6:
		amount, unit = amount/1e3, "MB"
	case bytes < 1e3:
		return fmt.Sprintf("%d bytes", bytes)
	}
	return strings.TrimSuffix(strconv.FormatFloat(amount, 'f', 1, 64), ".0") + " " + unit
}

// fill writes the files and, after them, the manifest. The bytes are counted even when it fails.
func (s *Store) fill(dir string, m *Manifest, files []File) (int64, error) {
	total := int64(0)
	for _, file := range files {
		if err := s.fault("write " + file.Name); err != nil {
			return total, err
		}
		info, err := writeFile(filepath.Join(dir, file.Name), file.Write)
		total += info.Bytes
		if err != nil {
			return total, fmt.Errorf("write %s: %w", file.Name, err)
		}
		m.Files[file.Name] = info
	}
	if err := s.fault("write " + manifestName); err != nil {
		return total, err
	}
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return total, err
	}
	info, err := writeFile(filepath.Join(dir, manifestName), Bytes("", append(text, '\n')).Write)
	return total + info.Bytes, err
}

// install gives a complete directory its name. One of the same name is replaced if training came from there, and else
// put aside: it is a checkpoint that did not load, or of a time line that was left.
func (s *Store) install(temporary, final string) error {
	if err := s.fault("rename"); err != nil {
		return err
	}
	if err := syncDir(temporary); err != nil {
		return err
	}
	before, name := "", filepath.Base(final)
	if _, err := os.Lstat(final); err == nil {
		if name == s.current {
			before = filepath.Join(s.dir, replacedPrefix+name)
			err = os.Rename(final, before)
		} else {
			err = s.retire(name)
		}
		if err != nil {
			return err
		}
		if err := s.fault("replace"); err != nil {
			return errors.Join(err, s.restoreReplaced())
		}
	}
	if err := os.Rename(temporary, final); err != nil {
		return errors.Join(err, s.restoreReplaced())
	}
	if err := syncDir(s.dir); err != nil || before == "" {
		return err
	}
	return os.RemoveAll(before)
}

// names lists the checkpoints, newest first.
func (s *Store) names() ([]string, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("list checkpoints: %w", err)
	}
	var names []string
	for _, entry := range entries {
		folder := entry.IsDir() || entry.Type() == fs.ModeSymlink // as of one that was moved to another disk
		if folder && strings.HasPrefix(entry.Name(), savedPrefix) {
			names = append(names, entry.Name())
		}
	}
	slices.SortFunc(names, func(a, b string) int {
		if len(a) != len(b) { // more than 99,999,999 steps
			return len(b) - len(a)
		}
		return strings.Compare(b, a)
	})
	return names, nil
}

// writeFile writes and flushes one file, and returns its size and hash.
func writeFile(path string, write func(io.Writer) error) (FileInfo, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return FileInfo{}, err
	}
	hash := sha256.New()
	count := new(counter)
	buffered := bufio.NewWriterSize(file, 1<<20)
	err = write(io.MultiWriter(buffered, hash, count))
	if err == nil {
		err = buffered.Flush()
	}
	if err == nil {
		err = file.Sync()
	}
	err = errors.Join(err, file.Close())
	return FileInfo{int64(*count), hex.EncodeToString(hash.Sum(nil))}, err
}

type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

func syncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil // it flushes files alone
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
