package launcher

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/node/checkpoint"
)

// An inbox writes the results of one peer's script into the project. It trusts none of their paths.
type inbox struct {
	*Launcher
	run    *Run
	root   *os.Root
	peer   string
	stamps map[string]string // the next Run.Produced
	// repeats says that the peer has not trained since its files last came back. A script that skips its loop saves
	// empty results.
	repeats bool

	links, large []host.Result
	bytes        int64
	// These hold paths for the report.
	stored, refused, conflicts, moved, earlier []string
}

// choose creates the folders among the results, and returns the files whose content it wants.
func (in *inbox) choose(results []host.Result) (files []host.Result) {
	for _, f := range results {
		switch {
		case !isReturnable(f.Path) || f.Before != "" && !isReturnable(f.Before):
			in.refused = append(in.refused, f.Path)
		case in.repeats && in.stamp(f.Path) != "":
		case f.Mode.IsDir():
			_ = in.root.MkdirAll(f.Path, 0o755) // makeRoom reports its files
		case f.Link != "" && path.Base(f.Path) == "debug-core.log": // wandb links each run to a log in the host's cache
		case f.Link != "":
			in.links = append(in.links, f)
		case f.Size > in.run.MaxReturn:
			in.large = append(in.large, f)
		default:
			files = append(files, f)
		}
	}
	return files
}

func isReturnable(name string) bool {
	return fs.ValidPath(name) && name != "." && filepath.IsLocal(name) && !project.IsReserved(name)
}

// aside returns the folder for the files that cannot take their own paths.
func (in *inbox) aside() string { return path.Join(StateDir, "files", in.peer) }

// backups returns the folder for the local files that results replace.
func (in *inbox) backups() string { return path.Join(StateDir, "replaced", in.run.Name) }

func (in *inbox) receive(files []host.Result, d host.Delivery, content io.Reader) error {
	if len(d.Files) != len(files) {
		return fmt.Errorf("the host sends %d files in place of %d", len(d.Files), len(files))
	}
	for i, f := range files {
		f.Size = d.Files[i].Size
		if err := in.store(f, content); err != nil {
			return fmt.Errorf("write %s: %w", f.Path, err)
		}
	}
	return nil
}

// store looks at the local file only after the download, during which the user may change it.
func (in *inbox) store(f host.Result, content io.Reader) error {
	draft := ".starling-" + rand.Text()
	file, err := in.root.OpenFile(draft, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.Mode.Perm()|0o600)
	if err != nil {
		return err
	}
	defer func() { _ = in.root.Remove(draft) }() // it is gone after a success
	if _, err = io.CopyN(file, content, f.Size); errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", host.ErrConnection, err)
	}
	if err := errors.Join(err, disk.Sync(file), file.Close()); err != nil {
		return err
	}
	_ = in.root.Chtimes(draft, time.Time{}, time.Unix(0, f.Modified)) // trainers order their checkpoints by it
	switch {
	case f.Before != "":
		in.earlier = append(in.earlier, path.Join(f.Before, f.Path))
	case in.makeRoom(f) && in.root.Rename(draft, f.Path) == nil:
		in.record(f)
		return nil
	default:
		in.conflicts = append(in.conflicts, f.Path)
	}
	return in.move(draft, path.Join(in.aside(), f.Before, f.Path))
}

func (in *inbox) move(from, to string) error {
	if err := in.root.MkdirAll(path.Dir(to), 0o755); err != nil {
		return err
	}
	return in.root.Rename(from, to)
}

func (in *inbox) record(f host.Result) {
	in.stamps[f.Path] = in.stamp(f.Path)
	in.stored = append(in.stored, f.Path)
	in.bytes += f.Size
}

// makeRoom reports whether a result may take its path. It moves a local file away that the script has never seen,
// because on one machine the script might have appended to it.
func (in *inbox) makeRoom(f host.Result) bool {
	if in.isBehindLink(f.Path) || in.root.MkdirAll(path.Dir(f.Path), 0o755) != nil {
		return false
	}
	info, err := in.root.Lstat(f.Path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	produced := in.stamps[f.Path] == in.stamp(f.Path)
	switch {
	case info.Mode().Type() != f.Mode.Type():
		return false
	case in.owns(in.run, f.Path):
		return in.run.Output == ""
	case f.Was.Path != "" && f.Link == "":
		return produced || info.Size() == f.Was.Size && info.ModTime().UnixNano() == f.Was.Modified
	case !produced && info.ModTime().After(in.run.Began):
		return false
	}
	backup := path.Join(in.backups(), f.Path)
	if in.stamp(backup) != "" { // this run has written the local file, unless the user has restored an old one
		return produced
	}
	in.moved = append(in.moved, f.Path)
	return in.move(f.Path, backup) == nil
}

// isBehindLink reports whether a folder of a path is a link, which may lead to a reserved folder.
func (in *inbox) isBehindLink(name string) bool {
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if _, err := in.root.Readlink(dir); err == nil {
			return true
		}
	}
	return false
}

// createLinks creates the links that stay inside the project.
func (in *inbox) createLinks() {
	for _, f := range in.links {
		target := path.Join(path.Dir(f.Path), f.Link)
		_, err := in.root.Stat(target)
		inside := !path.IsAbs(f.Link) && isReturnable(target) && (err == nil || errors.Is(err, fs.ErrNotExist))
		if inside && in.makeRoom(f) {
			_ = in.root.Remove(f.Path) // Symlink reports what remains
			if in.root.Symlink(path.Clean(f.Link), f.Path) == nil {
				in.record(f)
				continue
			}
		}
		in.refused = append(in.refused, f.Path)
	}
}

func (in *inbox) report() {
	if len(in.stored) > 0 {
		in.Say("files", "%s (%s), from %s", abridge(tops(in.stored)), checkpoint.Size(in.bytes), in.peer)
	}
	for _, f := range in.large {
		next := hint.Command("run", "fetch", in.peer, "--file", f.Path) + " copies it"
		if f.Before != "" {
			next = "it is in the run's folder there"
		}
		in.Say("large", "%s (%s) stays on %s: %s", path.Join(f.Before, f.Path), checkpoint.Size(f.Size), in.peer, next)
	}
	for _, line := range []struct {
		label, text string
		names       []string
	}{
		{"note", "the files that were replaced are in " + in.backups(), in.moved},
		{"note", "the script has replaced files after a restart; the earlier ones are in " + in.aside(), in.earlier},
		{"warning", "files have changed here during the run, so the script's are in " + in.aside(), in.conflicts},
		{"warning", "paths or links that leave the project folder, or would replace a file, were refused", in.refused},
	} {
		if len(line.names) > 0 {
			in.Say(line.label, "%s: %s", line.text, abridge(line.names))
		}
	}
}

// tops returns the distinct first names of some paths. That of a folder ends with a slash.
func tops(paths []string) (names []string) {
	for _, name := range paths {
		names = append(names, strings.SplitAfter(name, "/")[0])
	}
	slices.Sort(names)
	return slices.Compact(names)
}
