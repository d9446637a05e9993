package checkpoint

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-ml/starling/internal/hint"
)

// Wanted identifies the checkpoints that a peer may resume from. An empty Signature or Terms matches any.
type Wanted struct{ Run, Peer, Signature, Terms string }

// Loaded is a checkpoint whose files were verified against its manifest.
type Loaded struct {
	Name     string
	Manifest Manifest
	// Fallback is a warning for the user if Find has skipped newer checkpoints, and otherwise empty.
	Fallback string
	dir      string
}

// Skipped is a checkpoint that could not be used.
type Skipped struct{ Name, Reason string }

// String returns the name and the reason.
func (s Skipped) String() string {
	return fmt.Sprintf("checkpoint %s was skipped: %s", s.Name, s.Reason)
}

// ErrForeign is wrapped by the error for a checkpoint of another run, peer or model.
var ErrForeign = errors.New("foreign checkpoint")

// foreign returns an error that wraps ErrForeign, and has only the given text.
func foreign(format string, args ...any) error { return foreignError(fmt.Sprintf(format, args...)) }

type foreignError string

func (e foreignError) Error() string { return string(e) }

func (foreignError) Unwrap() error { return ErrForeign }

// Latest returns the newest valid checkpoint that matches want, or nil, and the newer ones that it skipped. If there
// are valid checkpoints but none matches, it returns ErrForeign rather than risk overwriting another run.
func (s *Store) Latest(want Wanted) (*Loaded, []Skipped, error) {
	names, err := s.names()
	if err != nil {
		return nil, nil, err
	}
	var skipped []Skipped
	var mismatch error
	s.skipped, s.precious, s.current = nil, nil, ""
	for _, name := range names {
		loaded, err := s.load(name)
		if s.refused[name] != nil {
			err = s.refused[name]
		}
		if err != nil {
			skipped, s.skipped = append(skipped, Skipped{name, err.Error()}), append(s.skipped, name)
			continue
		}
		if err := want.check(loaded.Manifest, s.Exec); err != nil {
			skipped, s.skipped = append(skipped, Skipped{name, "it " + err.Error()}), append(s.skipped, name)
			s.precious = append(s.precious, name)
			if mismatch == nil {
				mismatch = fmt.Errorf("checkpoint %s in %s %w", name, s.dir, err)
			}
			continue
		}
		s.current = name
		return loaded, skipped, nil
	}
	s.precious = slices.Clone(s.skipped) // the cause may be a permission, or the format of a later release
	return nil, skipped, mismatch
}

// Refuse makes Latest skip a checkpoint that is intact but could not be restored.
func (s *Store) Refuse(name string, why error) {
	if s.refused == nil {
		s.refused = map[string]error{}
	}
	s.refused[name] = why
}

func (w Wanted) check(m Manifest, exec string) error {
	const next = "set another checkpoint.dir, or start anew with --fresh"
	switch {
	case m.Run != w.Run:
		return foreign("belongs to run %q and this is run %q: %s", m.Run, w.Run, next)
	case m.Peer != w.Peer:
		return foreign("belongs to peer %s and this is peer %s: use its identity.key_file; or %s",
			m.Peer, w.Peer, next)
	case w.Signature != "" && m.Signature != w.Signature && m.Tensors != nil:
		return foreign("holds a training script's model, and this run has no script: resume with "+
			"%s -- COMMAND; or %s", cmp.Or(exec, hint.Command("exec")), next)
	case w.Signature != "" && m.Signature != w.Signature:
		return foreign("holds model %s and this run trains model %s: %s",
			m.Signature, w.Signature, next)
	case w.Terms != "" && m.Terms != "" && m.Terms != w.Terms:
		return foreign("has learned %s and this run has %s: give it the same data; or %s",
			m.Terms, w.Terms, next)
	}
	return nil
}

func (s *Store) load(name string) (*Loaded, error) {
	l := &Loaded{Name: name, dir: filepath.Join(s.dir, name)}
	var err error
	if l.Manifest, err = readManifest(l.dir); err != nil {
		return nil, err
	}
	for file, want := range l.Manifest.Files {
		if err := verify(filepath.Join(l.dir, file), want); err != nil {
			return nil, fmt.Errorf("%s %w", file, err)
		}
	}
	return l, nil
}

func verify(path string, want FileInfo) error {
	info, err := os.Stat(path) // opening a named pipe would block
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return errors.New("is not a regular file")
	case info.Size() != want.Bytes:
		return fmt.Errorf("has %d bytes instead of %d", info.Size(), want.Bytes)
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) != want.SHA256 {
		return errors.New("does not have the content that was saved (SHA-256 differs)")
	}
	return nil
}

// Read calls read with the content and size of one file.
func (l *Loaded) Read(name string, read func(r io.Reader, size int64) error) error {
	info, ok := l.Manifest.Files[name]
	if !ok {
		return fmt.Errorf("checkpoint %s has no %s", l.Name, name)
	}
	file, err := os.Open(filepath.Join(l.dir, name))
	if err != nil {
		return fmt.Errorf("checkpoint %s: %w", l.Name, err)
	}
	defer file.Close()
	if err := read(io.LimitReader(file, info.Bytes), info.Bytes); err != nil {
		return fmt.Errorf("checkpoint %s: %s: %w", l.Name, name, err)
	}
	return nil
}

// ReadAll returns a small file of the checkpoint.
func (l *Loaded) ReadAll(name string) (content []byte, err error) {
	err = l.Read(name, func(r io.Reader, _ int64) error {
		content, err = io.ReadAll(r)
		return err
	})
	return content, err
}

// ModelFile is the file of a checkpoint that holds the model's tensors.
const ModelFile = "model.safetensors"

// FrozenFile holds the frozen tensors instead, if they are large. The checkpoints of a run share it by hard links.
const FrozenFile = "frozen.safetensors"

// ErrNone is wrapped by the error for a directory without checkpoints.
var ErrNone = errors.New("no checkpoint")

// Find returns the checkpoint in dir, or the newest valid one below it. It takes no lock and writes nothing, so it can
// be used while the peer runs.
func Find(dir string) (*Loaded, error) {
	if _, err := os.Stat(filepath.Join(dir, manifestName)); !errors.Is(err, fs.ErrNotExist) {
		return (&Store{dir: filepath.Dir(dir)}).load(filepath.Base(dir))
	}
	s := &Store{dir: dir}
	names, err := s.names()
	if err != nil {
		return nil, err
	}
	var skipped []Skipped
	for _, name := range s.withReplaced(names) {
		loaded, err := s.load(name)
		if err == nil {
			loaded.Fallback = loaded.fallback(skipped)
			return loaded, nil
		}
		skipped = append(skipped, Skipped{name, err.Error()})
	}
	if skipped == nil {
		return nil, fmt.Errorf("%s holds %w", dir, ErrNone)
	}
	return nil, errors.New(joinSkipped(skipped, "\n"))
}

// ReadModel reads tensors and metadata from a safetensors file, a checkpoint or a directory of checkpoints. To learn
// whether newer checkpoints were skipped, use IndexModel and Index.Tensors.
func ReadModel(path string) (tensors []Tensor, notes map[string]string, err error) {
	x, err := IndexModel(path)
	if err != nil {
		return nil, nil, err
	}
	return x.Tensors()
}

// Tensors reads all tensors and metadata into memory.
func (x *Index) Tensors() (tensors []Tensor, notes map[string]string, err error) {
	notes = map[string]string{}
	for _, file := range x.files {
		err := file.Read(func(r *io.SectionReader) error {
			more, metadata, err := ReadTensors(r, r.Size())
			if err != nil {
				return fmt.Errorf("%s: %w", file.path, err)
			}
			tensors = append(tensors, more...)
			maps.Copy(notes, metadata)
			return nil
		})
		if err != nil {
			return nil, nil, err
		}
	}
	return tensors, notes, nil
}
