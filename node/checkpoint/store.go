package checkpoint

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/internal/disk"
)

const (
	savedPrefix  = "ckpt-"
	savingPrefix = ".saving-"
)

// Store is a directory of checkpoints, locked for one process.
type Store struct {
	// Exec is the starling exec command that Latest suggests for a training script's checkpoint. It may be empty.
	Exec string

	dir    string
	keep   int
	fs     fileSystem
	unlock func() error
	rate   atomic.Int64 // see SetRate

	mayMakeRoom atomic.Bool // see SetMakeRoom
	hold        Holder      // see SetHolder
	// mu is held during a save, because the Spool may make room from another goroutine.
	mu sync.Mutex
	// inMemory is set during createInMemory.
	inMemory bool
	// skipped lists the checkpoints that Latest skipped. They do not count towards keep.
	skipped []string
	// precious lists the skipped ones that are never deleted: those of another run, peer or model, all of them if none
	// was usable, and those that Keep could not copy.
	precious []string
	// current is the checkpoint last loaded or saved. A save at the same step replaces it.
	current string
	// ranks holds what protected has last read, so that a save does not read the manifests of all kept checkpoints.
	ranks map[string]rank
	// lastArchived is the latest time in the name of an archived checkpoint, or 0 before the first archivePath.
	lastArchived int64
	// refused holds the arguments of Refuse.
	refused map[string]error
	// warned holds the formats of all warnings, and warnings those that Warnings has not yet returned.
	warned, warnings []string
	// fault is called before each stage of a save, for fault injection in tests.
	fault func(stage string) error
}

// Open creates and locks the directory and cleans up after an interrupted save. The store keeps the newest keep
// checkpoints, and at least one.
func Open(dir string, keep int) (*Store, error) { return openOn(realFileSystem, dir, keep) }

func openOn(system fileSystem, dir string, keep int) (*Store, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("open checkpoints: %w", err)
	}
	s := &Store{dir: dir, keep: max(1, keep), fs: system, fault: func(string) error { return nil }}
	if err := s.lockDir(); err != nil {
		return nil, fmt.Errorf("open checkpoints in %s: %w", dir, err)
	}
	leftovers, err := s.list(savingPrefix)
	for _, name := range leftovers {
		s.discard(name)
	}
	if err = errors.Join(err, s.restoreReplaced()); err != nil {
		return nil, errors.Join(fmt.Errorf("open checkpoints: %w", err), s.Close())
	}
	return s, nil
}

// Close releases the lock.
func (s *Store) Close() error {
	if s.hold != nil {
		_ = os.Remove(filepath.Join(s.dir, spareName)) // Open tries again
	}
	return s.unlock()
}

// File is one file of a checkpoint to be written.
type File struct {
	Name  string
	Write func(io.Writer) error
}

// Bytes returns a File with the given content.
func Bytes(name string, content []byte) File {
	return File{name, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}}
}

// Saved describes a completed save.
type Saved struct {
	Name  string
	Bytes int64
}

// Save writes a checkpoint, then deletes all but the newest and the best. If writing fails, all earlier checkpoints
// remain, except as SetMakeRoom allows.
func (s *Store) Save(m Manifest, files ...File) (Saved, error) { return s.SaveStaged(m, nil, files...) }

// SaveStaged is Save with additional files, by name, from the store's Spool.
func (s *Store) SaveStaged(m Manifest, staged map[string]*Staged, files ...File) (Saved, error) {
	m.Version, m.Saved, m.Files = manifestVersion, time.Now().UTC(), map[string]FileInfo{}
	name := fmt.Sprintf("%s%08d", savedPrefix, m.Steps)
	s.mu.Lock()
	defer s.mu.Unlock()
	total, err := s.create(name, &m, staged, files)
	for s.makeRoom(err) {
		total, err = s.create(name, &m, staged, files)
	}
	if s.needsMemory(err) {
		total, err = s.createInMemory(name, &m, staged, files)
	}
	if err != nil {
		return Saved{}, s.saveError(err, staged, files)
	}
	delete(s.refused, name) // the name now refers to a new checkpoint
	isName := func(other string) bool { return other == name }
	s.skipped, s.precious = slices.DeleteFunc(s.skipped, isName), slices.DeleteFunc(s.precious, isName)
	s.current = name
	if err := s.prune(name); err != nil {
		return Saved{}, s.saveError(err, staged, files)
	}
	return Saved{name, total}, nil
}

// create writes and installs a checkpoint, and returns its size.
func (s *Store) create(name string, m *Manifest, staged map[string]*Staged, files []File) (int64, error) {
	temporary, err := os.MkdirTemp(s.dir, savingPrefix)
	if err != nil {
		return 0, err
	}
	total, err := s.writeAll(temporary, m, staged, files)
	if err == nil {
		err = s.install(temporary, filepath.Join(s.dir, name))
	}
	if err != nil {
		return 0, errors.Join(err, os.RemoveAll(temporary))
	}
	return total, nil
}

// saveError wraps err, and adds the required space if the disk is full.
func (s *Store) saveError(err error, staged map[string]*Staged, files []File) error {
	if disk.Full(err) {
		size := totalSize(files)
		for _, f := range staged {
			size += f.Size()
		}
		return fmt.Errorf("checkpoint failed: no space left on %s (needs %s): %w", s.dir, Size(size), err)
	}
	return fmt.Errorf("checkpoint failed: %w", err)
}

// totalSize returns the encoded size of files.
func totalSize(files []File) int64 {
	var count counter
	for _, file := range files {
		if file.Write(&count) != nil {
			break
		}
	}
	return int64(count)
}

// Size formats a number of bytes for display.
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

// writeAll writes the files, then the manifest, and returns their total size.
func (s *Store) writeAll(dir string, m *Manifest, staged map[string]*Staged, files []File) (int64, error) {
	total := int64(0)
	for name, file := range staged {
		info, err := s.linkFile(filepath.Join(dir, name), file)
		if err != nil {
			return total, fmt.Errorf("write %s: %w", name, err)
		}
		m.Files[name], total = info, total+info.Bytes
	}
	for _, file := range files {
		if err := s.fault("write " + file.Name); err != nil {
			return total, err
		}
		info, err := s.writeFile(filepath.Join(dir, file.Name), file.Write)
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
	info, err := s.writeFile(filepath.Join(dir, manifestName), Bytes("", append(text, '\n')).Write)
	return total + info.Bytes, err
}

// install renames a complete directory into place. An existing checkpoint of that name is replaced if training
// continued from it, and retired otherwise.
func (s *Store) install(temporary, final string) error {
	if err := s.fault("rename"); err != nil {
		return err
	}
	if err := s.syncDir(temporary); err != nil {
		return err
	}
	before, name := "", filepath.Base(final)
	delete(s.ranks, name)
	if _, err := os.Lstat(final); err == nil {
		if name == s.current && !slices.Contains(s.skipped, name) {
			before = replacedPrefix + name
			s.discard(before) // an earlier replacement may have left it
			err = disk.Rename(final, filepath.Join(s.dir, before))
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
	if err := disk.Rename(temporary, final); err != nil {
		return errors.Join(err, s.restoreReplaced())
	}
	if err := s.syncDir(s.dir); err != nil || before == "" {
		return err
	}
	s.discard(before)
	return nil
}

// names lists the checkpoints, newest first.
func (s *Store) names() ([]string, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("list checkpoints: %w", err)
	}
	var names []string
	for _, entry := range entries {
		folder := entry.IsDir() || entry.Type() == fs.ModeSymlink // it may have been moved to another disk
		if folder && strings.HasPrefix(entry.Name(), savedPrefix) {
			names = append(names, entry.Name())
		}
	}
	slices.SortFunc(names, newestFirst)
	return names, nil
}

// newestFirst compares the names of checkpoints, which grow after 99,999,999 steps.
func newestFirst(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(b, a)) }

type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}
