package launcher

// This file records the inputs with which a run has started, to tell new work from a repeated command.

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
)

const inputsFile = "inputs.json"

// inputs describes the project at the start of a run.
type inputs struct {
	Run string `json:"run"`
	// Versions has a text for each file that changes with its content. It includes the ignored files, and the paths
	// outside the project that the command names.
	Versions map[string]string `json:"versions"`
	// Settings likewise has the values of the flags that change what is trained.
	Settings map[string]string `json:"settings"`
	// Links lists the ignored links to folders.
	Links []string `json:"links,omitempty"`
	// UnseenHere and UnseenElsewhere list what the copies on this machine and on other hosts lack.
	UnseenHere      []string `json:"unseen_here,omitempty"`
	UnseenElsewhere []string `json:"unseen_elsewhere,omitempty"`
}

func (in *inputs) unseenBy(p Peer) []string {
	if p.local() {
		return in.UnseenHere
	}
	return in.UnseenElsewhere
}

// maxHashed is the size up to which a file that is not ignored is compared by its content, and not by its time.
const maxHashed = 1 << 20

// readInputs describes the project as it is now. files is nil if no peer gets a copy.
func (l *Launcher) readInputs(s Settings, files *project.List) *inputs {
	in := &inputs{Versions: map[string]string{}, Settings: map[string]string{}}
	for flag, pairs := range map[string][]string{"--env ": s.Env, "--set ": s.Set} {
		for _, pair := range pairs {
			if name, value, _ := strings.Cut(pair, "="); !strings.HasPrefix(name, "train.stop") { // a run may be extended
				in.Settings[flag+name] = value
			}
		}
	}
	for _, name := range project.NamedOutside(l.Root, s.Command) {
		in.Versions[name] = versionBelow(name)
	}
	if files == nil {
		return in
	}
	add := func(f project.File, hashed bool) {
		switch {
		case f.Mode.IsDir() || isOwnOutput(l.resolve(f.Path)):
		case filepath.IsAbs(f.Link):
			in.Versions[f.Path] = f.Link + versionBelow(f.Link)
		case hashed && f.Link == "":
			in.Versions[f.Path] = host.HashOf(l.resolve(f.Path), f.Size)
		default:
			in.Versions[f.Path] = fmt.Sprint(f.Size, f.Modified, f.Link)
		}
	}
	for _, f := range files.Files {
		add(f, f.Size <= maxHashed)
	}
	for _, g := range files.Ignored {
		for _, f := range g.Files {
			add(f, false)
		}
		if g.IsLink {
			in.Links = append(in.Links, g.Path)
		}
	}
	return in
}

// versionBelow returns one version for the first files at or below a path.
func versionBelow(name string) string {
	sum, count := sha256.New(), 0
	for f := range project.Below(name) {
		if count++; count > project.MaxFiles {
			break
		}
		fmt.Fprintln(sum, f)
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// ownOutputs has the files to which the user has redirected this command.
var ownOutputs = sync.OnceValue(func() (files []fs.FileInfo) {
	for _, out := range []*os.File{os.Stdout, os.Stderr} {
		if info, err := out.Stat(); err == nil && info.Mode().IsRegular() {
			files = append(files, info)
		}
	}
	return files
})

func isOwnOutput(name string) bool {
	return slices.ContainsFunc(ownOutputs(), func(out fs.FileInfo) bool {
		info, err := os.Stat(name)
		return err == nil && os.SameFile(info, out)
	})
}

// storedInputs returns the inputs of a run. They are empty for one that an earlier release has started.
func (l *Launcher) storedInputs(r *Run) (in inputs) {
	if host.ReadJSON(l.path(inputsFile), &in) != nil || in.Run != r.Name {
		return inputs{}
	}
	return in
}

func (l *Launcher) storeInputs(in *inputs) error {
	return l.unwritable(host.WriteJSON(l.path(inputsFile), in))
}

// changedInputs lists the inputs that differ from those of a run, except through the run's own results.
func (l *Launcher) changedInputs(ctx context.Context, r *Run, settings Settings) ([]string, error) {
	then := l.storedInputs(r)
	if then.Run == "" {
		return nil, nil
	}
	next := &Run{Settings: settings, Written: r.Written, Produced: r.Produced, Interim: r.Interim}
	files, err := l.selectFiles(ctx, next)
	if err != nil {
		return nil, err
	}
	now := l.readInputs(settings, files)
	exported := l.relative(r.Written)
	changed := slices.DeleteFunc(differing(then.Versions, now.Versions), func(name string) bool {
		stamp, isResult := r.Produced[name]
		return isResult && stamp == l.stamp(name) || slices.Contains(exported, name)
	})
	if r.Complete && slices.ContainsFunc(r.Peers, func(p Peer) bool { return p.Folder != "" }) {
		changed = append(changed, "perhaps the files in the hosts' own folders")
	}
	for _, p := range settings.Peers {
		at := r.find(p)
		if r.Complete && at >= 0 && !p.trainsLike(r.Peers[at].Host) {
			changed = append(changed, "the options of "+p.Name)
		}
	}
	return append(changed, differing(then.Settings, now.Settings)...), nil
}

// trainsLike reports whether two sets of options differ at most in how the host is reached.
func (h Host) trainsLike(other Host) bool {
	return h.Venv == other.Venv && h.Folder == other.Folder && h.Slow == other.Slow && h.Link == other.Link
}

// differing returns the sorted keys whose values differ, or that only one map has.
func differing(a, b map[string]string) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool {
		inA, okA := a[key]
		inB, okB := b[key]
		return inA == inB && okA == okB
	})
}
