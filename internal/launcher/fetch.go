package launcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/launcher/host"
)

// Survey asks every peer for its state once.
func (l *Launcher) Survey(ctx context.Context, r *Run, peers []Peer) []View {
	views := make([]View, len(peers))
	_ = each(peers, func(p Peer) error {
		v := &views[slices.Index(names(peers), p.Name)]
		v.Peer, v.Seen = p, true
		v.Err = l.with(ctx, r, p, func(s *session) (err error) {
			v.Status, err = s.Status(host.Offsets{Output: -1, Printed: -1})
			return err
		})
		return nil
	})
	return views
}

// rank orders the peers that have a checkpoint, best first: finished ones, then by the number of peers with the same
// model. Of finished peers the earliest comes first, because a later one may have trained on alone.
func rank(views []View) []View {
	ranked := slices.DeleteFunc(slices.Clone(views), func(v View) bool { return v.Saved.Steps == 0 })
	slices.SortStableFunc(ranked, func(a, b View) int {
		switch aDone, bDone := a.Phase == host.Finished, b.Phase == host.Finished; {
		case aDone && bDone && a.Saved.Hash == b.Saved.Hash:
			return 0
		case aDone && bDone:
			return cmp.Or(cmp.Compare(len(sharing(views, b)), len(sharing(views, a))), a.Ended.Compare(b.Ended))
		case aDone:
			return -1
		case bDone:
			return 1
		}
		return cmp.Compare(b.Saved.Steps, a.Saved.Steps)
	})
	return ranked
}

// sharing returns the names of the peers that have the model of v.
func sharing(views []View, v View) (names []string) {
	for _, other := range views {
		if other.Saved.Hash == v.Saved.Hash {
			names = append(names, other.Peer.Name)
		}
	}
	return names
}

// Fetch exports the best model of the peers in views to the run's output, or to output if that is not empty.
func (l *Launcher) Fetch(ctx context.Context, r *Run, views []View, output, average string) error {
	output = cmp.Or(output, r.Output)
	kind, err := outputKind(output)
	if err != nil {
		return err
	}
	ranked := rank(views)
	if len(ranked) == 0 {
		return l.noModel(r, views)
	}
	var errs []error
	for _, v := range ranked {
		if v.Phase != host.Finished && ranked[0].Phase == host.Finished {
			break
		}
		var written, report string
		err := l.with(ctx, r, v.Peer, func(s *session) error {
			return s.Export(host.Format{Kind: kind, Average: average}, func(d host.Delivery, content io.Reader) error {
				written, report = cmp.Or(output, l.freeName(r, d.Kind)), d.Report
				return l.storeModel(written, d, content)
			})
		})
		if errs = append(errs, err); err == nil {
			l.reportModel(r, views, v, written, report)
			return l.update(r, func(r *Run) {
				r.Ended = r.Ended || v.Phase == host.Finished && count(views, host.Running) == 0 && len(views) == len(r.Peers)
				if !slices.Contains(r.Written, written) {
					r.Written = append(r.Written, written)
				}
			})
		}
	}
	return fmt.Errorf("%w\nthe model stays on the hosts: %s tries again",
		errors.Join(errs...), hint.Command("run", "fetch"))
}

func (l *Launcher) noModel(r *Run, views []View) error {
	var errs []error
	for _, v := range views {
		errs = append(errs, v.Err)
	}
	if count(views, host.Finished) == 0 {
		return errors.Join(append(errs, errors.New("no peer that answers has saved a checkpoint yet"))...)
	}
	return errors.Join(errors.New("the script has ended without a training step, so there is no model: "+
		hint.Command("run", "logs")+" prints its output"),
		l.update(r, func(r *Run) { r.Ended = true }))
}

func (l *Launcher) reportModel(r *Run, views []View, from View, written, report string) {
	report, notes, _ := strings.Cut(report, "\n")
	same := sharing(views, from)
	switch {
	case from.Phase != host.Finished:
		l.Say("model", "%s (%s), a checkpoint of %s from before the end of the run", written, report, from.Peer.Name)
	case len(same) == len(views) && len(views) > 1:
		l.Say("model", "%s (%s), the same on all peers", written, report)
	default:
		l.Say("model", "%s (%s), from %s", written, report, abridge(same))
	}
	for note := range strings.Lines(notes) {
		l.Say("note", "%s", strings.TrimSpace(strings.TrimPrefix(note, "note")))
	}
	for _, v := range views {
		switch {
		case from.Phase != host.Finished || slices.Contains(same, v.Peer.Name):
		case v.Phase == host.Finished:
			l.Say("warning", "%s has finished with a different model: %s exports it", v.Peer.Name,
				hint.Command("run", "fetch", v.Peer.Name, "--output", "other.safetensors"))
		default:
			l.Say("warning", "%s has not finished, so its data count only until it left", v.Peer.Name)
		}
	}
	if r.steps > 0 && !slices.ContainsFunc(views, func(v View) bool { return v.Saved.Steps > r.steps }) {
		l.Say("note", "the run had finished before, and has trained nothing more: --fresh begins a new one")
	}
}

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
