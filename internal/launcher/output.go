package launcher

// This file names and writes the files that the launcher fetches.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/launcher/host"
)

// outputKind returns the host.Format.Kind that the name of an output implies.
func outputKind(output string) (string, error) {
	switch ext := filepath.Ext(output); {
	case output == "", ext == ".npz", ext == ".safetensors":
		return ext, nil
	case ext == "":
		return "/", nil
	}
	return "", fmt.Errorf("--output %s: end the name with .npz or .safetensors, or with / for a folder", output)
}

// checkOutput refuses an output that could not be written after the training.
func (l *Launcher) checkOutput(r *Run) error {
	kind, err := outputKind(r.Output)
	if err != nil || r.Output == "" {
		return err
	}
	name := l.resolve(r.Output)
	if info, err := os.Stat(filepath.Dir(name)); err != nil || !info.IsDir() {
		return fmt.Errorf("--output %s: there is no folder %s: create it", r.Output, filepath.Dir(name))
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() != (kind == "/") {
		return fmt.Errorf("--output %s exists, and is not what its name says: choose another name", r.Output)
	}
	return nil
}

func (l *Launcher) resolve(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(l.Root, name)
}

// outputs returns the models that a run has written, relative to the project. No host needs them, whereas the model
// of an earlier run may be the script's input.
func (l *Launcher) outputs(r *Run) (names []string) {
	for _, output := range r.Written {
		if name, err := filepath.Rel(l.Root, l.resolve(output)); err == nil {
			names = append(names, filepath.ToSlash(name))
		}
	}
	return names
}

// freeName returns the default name of a model. It never replaces a file that this run has not written.
func (l *Launcher) freeName(r *Run, kind string) string {
	name := "model" + kind
	for n := 2; !slices.Contains(r.Written, name); n++ {
		if _, err := os.Lstat(l.resolve(name)); err != nil {
			break
		}
		name = fmt.Sprintf("model-%d%s", n, kind)
	}
	return name
}

func (l *Launcher) storeModel(output string, d host.Delivery, content io.Reader) error {
	if d.Kind != "/" && len(d.Files) == 1 && (d.Kind == ".npz" || d.Kind == ".safetensors") {
		return store(l.resolve(output), d.Files[0].Size, content)
	}
	if d.Kind != "/" {
		return fmt.Errorf("the host has sent %d files of kind %q", len(d.Files), d.Kind)
	}
	var names []string
	for _, f := range d.Files {
		names = append(names, f.Path)
	}
	if err := l.CheckOutput(l.resolve(output), names); err != nil {
		return err
	}
	return storeAll(l.resolve(output), d, content)
}

// Collect copies a file or folder that a peer's script has written into the launcher's folder, and returns its path.
func (l *Launcher) Collect(ctx context.Context, r *Run, views []View, path string) (string, error) {
	from := append(rank(views), views...)[0].Peer
	dir := filepath.Join(StateDir, "files", from.Name)
	return filepath.Join(dir, path), l.with(ctx, r, from, func(s *session) error {
		return s.Collect(path, func(d host.Delivery, content io.Reader) error {
			return storeAll(l.resolve(dir), d, content)
		})
	})
}

func storeAll(dir string, d host.Delivery, content io.Reader) error {
	for _, f := range d.Files {
		name := filepath.Join(dir, f.Path)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if err := store(name, f.Size, content); err != nil {
			return err
		}
	}
	return nil
}

func store(name string, size int64, content io.Reader) error {
	return disk.Replace(name, func(file *os.File) error {
		_, err := io.CopyN(file, content, size)
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("%w: %w", host.ErrConnection, err)
		}
		return errors.Join(err, disk.Sync(file))
	})
}
