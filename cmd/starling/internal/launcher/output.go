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

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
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
func (l *Launcher) checkOutput(output string) error {
	kind, err := outputKind(output)
	if err != nil || output == "" {
		return err
	}
	name := l.resolve(output)
	dir := filepath.Dir(name)
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return fmt.Errorf("--output %s: there is no folder %s: create it", output, dir)
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() != (kind == "/") {
		return fmt.Errorf("--output %s exists, and is not what its name says: choose another name", output)
	} else if err == nil && info.IsDir() {
		dir = name
	}
	trial, err := os.MkdirTemp(dir, StateDir)
	if err != nil {
		return fmt.Errorf("--output %s: %s cannot be written (%w): choose another folder", output, dir, errors.Unwrap(err))
	}
	return os.Remove(trial)
}

func (l *Launcher) resolve(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(l.Root, name)
}

// stamp returns a text that changes when a file does, or "" if there is no such file.
func (l *Launcher) stamp(name string) string {
	info, err := os.Lstat(l.resolve(name))
	if err != nil {
		return ""
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano(), info.Mode().Type())
}

// owns reports whether a run has exported a file, and nobody has changed it since.
func (l *Launcher) owns(r *Run, name string) bool {
	return r.Written[name] != "" && r.Written[name] == l.stamp(name)
}

// unchanged returns the stamps that their files still have.
func (l *Launcher) unchanged(stamps ...map[string]string) map[string]string {
	valid := map[string]string{}
	for _, some := range stamps {
		for name, stamp := range some {
			if stamp != "" && stamp == l.stamp(name) {
				valid[name] = stamp
			}
		}
	}
	return valid
}

// relative returns the paths in the project of the files that still have their stamps, sorted.
func (l *Launcher) relative(stamps ...map[string]string) (names []string) {
	for output := range l.unchanged(stamps...) {
		if name, err := filepath.Rel(l.Root, l.resolve(output)); err == nil {
			names = append(names, filepath.ToSlash(name))
		}
	}
	slices.Sort(names)
	return names
}

// modelFiles returns the files that a model has under a name.
func modelFiles(output string, d host.Delivery) (names []string) {
	if d.Kind != "/" {
		return []string{filepath.Clean(output)}
	}
	for _, f := range d.Files {
		names = append(names, filepath.Join(output, f.Path))
	}
	return names
}

// freeName returns a name for a model that begins with base. It never replaces a file that the run does not own.
func (l *Launcher) freeName(r *Run, base string, d host.Delivery) string {
	owned := func(name string) bool { return l.owns(r, name) }
	foreign := func(name string) bool { return !owned(name) && l.stamp(name) != "" }
	name := base + d.Kind
	for n := 2; l.stamp(name) != ""; n++ {
		if files := modelFiles(name, d); slices.ContainsFunc(files, owned) && !slices.ContainsFunc(files, foreign) {
			break
		}
		name = fmt.Sprintf("%s-%d%s", base, n, d.Kind)
	}
	return name
}

// lockOutput waits until no other command writes a model, and then reads what such commands have recorded.
func (l *Launcher) lockOutput(ctx context.Context, r *Run) (unlock func(), err error) {
	for locked := false; !locked; {
		if unlock, locked = l.tryLock("output.lock", pollInterval); !locked && ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	if stored, err := l.Load(); err == nil && stored.Name == r.Name {
		r.Written, r.Final, r.Peers = stored.Written, stored.Final, stored.Peers
		r.Produced = stored.Produced
		r.Returned = stored.Returned
		r.WrittenStep = stored.WrittenStep
	}
	return unlock, nil
}

func (l *Launcher) storeModel(output string, d host.Delivery, content io.Reader) error {
	if d.Kind != "/" && len(d.Files) == 1 && (d.Kind == ".npz" || d.Kind == ".safetensors") {
		return host.StoreFile(l.resolve(output), d.Files[0].Size, content)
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
	return d.Store(l.resolve(output), content)
}

// Collect copies a file or folder that a peer's script has written into the launcher's folder, and returns its path.
func (l *Launcher) Collect(ctx context.Context, r *Run, views []View, path string) (string, error) {
	from := append(rank(views), views...)[0].Peer
	dir := filepath.Join(StateDir, "files", from.Name)
	return filepath.Join(dir, path), l.with(ctx, r, from, func(s *session) error {
		return s.Collect(path, func(d host.Delivery, content io.Reader) error {
			return d.Store(l.resolve(dir), content)
		})
	})
}
