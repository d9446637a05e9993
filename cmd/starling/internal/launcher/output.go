package launcher

// This file names and writes the files that the launcher fetches.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/delivery"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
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
	trial, err := os.MkdirTemp(dir, project.Draft)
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
func (l *Launcher) stamp(name string) string { return delivery.Stamp(l.resolve(name)) }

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
	stored, err := l.Load()
	if err == nil && stored.Name != r.Name {
		unlock()
		return nil, fmt.Errorf("%w, and run %s has replaced it", ErrStopped, stored.Name)
	}
	if err == nil {
		r.Written, r.Final, r.Peers = stored.Written, stored.Final, stored.Peers
		r.Produced = stored.Produced
		r.Returned = stored.Returned
		r.Interim = stored.Interim
		r.HasInterim = stored.HasInterim
		r.WrittenStep = stored.WrittenStep
	}
	return unlock, nil
}

// storeModel downloads all files of a model before it replaces any.
func (l *Launcher) storeModel(r *Run, output string, d host.Delivery, content io.Reader) error {
	dir, err := l.modelFolder(output, d)
	if err != nil {
		return err
	}
	drafts := filepath.Join(dir, project.Draft)
	defer os.RemoveAll(drafts)
	if err := cmp.Or(os.RemoveAll(drafts), d.Store(drafts, content)); err != nil {
		return err
	}
	names, stamps := modelFiles(output, d), map[string]string{}
	maps.Copy(stamps, r.Written)
	for i, name := range names {
		stamps[name] = l.stamp(filepath.Join(drafts, d.Files[i].Path))
		if err := l.keepEarlier(r, name); err != nil {
			return err
		}
	}
	// The record comes first, so that a repeated command knows the files. A model for another disk does not depend on it.
	recordErr := l.update(r, func(r *Run) { r.Written = stamps })
	for i, name := range names {
		from, to := filepath.Join(drafts, d.Files[i].Path), l.resolve(name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(to), 0o755), os.Rename(from, to)); err != nil {
			return err
		}
	}
	return recordErr
}

// keepEarlier copies a file to the backups before it is replaced, unless the run has exported it.
func (l *Launcher) keepEarlier(r *Run, name string) error {
	if l.stamp(name) == "" || l.owns(r, name) {
		return nil
	}
	kept, err := delivery.Folder{Root: l.Root, Run: r.Name}.Keep(l.resolve(name))
	if err != nil {
		return fmt.Errorf("keep a copy of %s: %w", name, err)
	}
	l.Say("note", "the earlier %s is in %s", name, kept)
	return nil
}

// modelFolder checks the files of a model, and returns the nearest folder of its output that exists.
func (l *Launcher) modelFolder(output string, d host.Delivery) (string, error) {
	target := l.resolve(output)
	if len(d.Files) == 1 && (d.Kind == ".npz" || d.Kind == ".safetensors") {
		return filepath.Dir(target), nil
	}
	var names []string
	for _, f := range d.Files {
		names = append(names, f.Path)
	}
	if d.Kind != "/" || slices.ContainsFunc(names, project.IsReserved) {
		return "", fmt.Errorf("the host has sent a model of kind %q with the files %q", d.Kind, abridge(names))
	}
	if !disk.Exists(target) {
		return filepath.Dir(target), nil
	}
	return target, l.CheckOutput(target, names)
}

// Collect copies a file or folder that a peer's script has written into the launcher's folder, and returns its path.
func (l *Launcher) Collect(ctx context.Context, r *Run, views []View, name string) (string, error) {
	from := append(rank(views), views...)[0].Peer
	name = filepath.Clean(name)
	dir := filepath.Join(delivery.AsideDir, from.Name)
	target := filepath.Join(dir, name)
	if !filepath.IsLocal(name) {
		target = filepath.Join(dir, "outside", filepath.Join("/", name))
		dir = filepath.Dir(target)
	}
	if err := l.with(ctx, r, from, func(s *session) error {
		return s.Collect(name, func(d host.Delivery, content io.Reader) error {
			for _, f := range d.Files {
				if err := l.keepEarlier(r, filepath.Join(dir, f.Path)); err != nil {
					return l.unwritable(err)
				}
			}
			return l.unwritable(d.Store(l.resolve(dir), content))
		})
	}); err != nil || len(r.Left) == 0 {
		return target, err
	}
	return target, l.update(r, func(r *Run) {
		r.Left = slices.DeleteFunc(r.Left, func(left leftover) bool {
			isCovered := name == "." && filepath.IsLocal(left.Path) || strings.HasPrefix(left.Path+"/", name+"/")
			return left.Run == r.Name && left.Peer == from.Name && isCovered
		})
	})
}
