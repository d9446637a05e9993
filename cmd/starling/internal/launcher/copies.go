package launcher

// This file decides what each peer's copy of the project holds, and tells the user.

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
)

// selectFiles lists the project without the run's exported models and interim files. It returns nil if no peer gets a
// copy.
func (l *Launcher) selectFiles(ctx context.Context, r *Run) (*project.List, error) {
	if !slices.ContainsFunc(r.Peers, func(p Peer) bool { return p.Folder == "" }) {
		return nil, nil
	}
	if home, _ := os.UserHomeDir(); r.copiesLeave() && disk.Same(home, l.Root) { // no file has an empty name
		return nil, fmt.Errorf("%s is your home directory, whose private files would go to the hosts: move the script "+
			"to a folder of its own, and run the command there", l.Root)
	}
	var interim []string
	for _, f := range l.interimFiles(r) {
		interim = append(interim, f.Path)
	}
	files, err := project.Select(ctx, l.Root, r.MaxSize, l.relative(r.Written), interim...)
	if err == nil {
		return files, nil
	}
	if produced := l.relative(r.Written, r.Produced); len(produced) > 0 {
		return project.Select(ctx, l.Root, r.MaxSize, produced, interim...)
	}
	return files, err
}

// copiesLeave reports whether another machine gets the project.
func (s Settings) copiesLeave() bool {
	return slices.ContainsFunc(s.Peers, func(p Peer) bool { return p.Folder == "" && !p.local() })
}

// A layout is the content of a copy.
type layout struct {
	files        []project.File
	unseen       []string // the project's files and folders whose content it lacks
	folders      []string // see host.Job.Folders
	linked       []string // the ignored files and folders for whose files it has links
	shared       []string // the ignored folders that are links as a whole
	ignoredBytes int64    // of the ignored files that it has
}

func (s *startup) layoutOf(m *member) layout {
	if m.local() {
		return s.here
	}
	return s.elsewhere
}

// planCopies lists the project, lays out its copies and describes them. No host has been reached yet.
func (s *startup) planCopies(ctx context.Context) (err error) {
	if s.files, err = s.selectFiles(ctx, s.run); err != nil {
		return err
	}
	s.inputs = s.readInputs(s.run.Settings, s.files)
	s.inputs.Run = s.run.Name
	s.describeLogins()
	if s.files == nil {
		return nil
	}
	s.elsewhere = s.layOut(0)
	s.here = s.layOut(s.roomForIgnored())
	interim := s.interimFiles(s.run)
	s.elsewhere.files = append(s.elsewhere.files, interim...)
	s.here.files = append(s.here.files, interim...)
	s.inputs.UnseenElsewhere = s.elsewhere.unseen
	s.inputs.UnseenHere = s.here.unseen
	s.describeCopies()
	s.describeInterim(interim)
	return nil
}

// maxIgnored bounds the ignored files in all copies on this machine, and so does a tenth of the free space.
const maxIgnored = 10e9

// roomForIgnored returns the size of the ignored files that each peer on this machine gets. --max-size may raise it.
func (s *startup) roomForIgnored() int64 {
	peers := slices.DeleteFunc(slices.Clone(s.run.Peers), func(p Peer) bool { return !p.local() || p.Folder != "" })
	if len(peers) == 0 || !s.run.CopiesIgnored {
		return 0
	}
	free, _ := disk.Free(s.Root)
	return max(s.run.MaxSize, min(free/10, maxIgnored)/int64(len(peers)))
}

// layOut returns a copy with as many ignored files as fit in room, the smallest folders first. It has links to the
// other data, unless room is 0. A copy is safer, because a peer may write through a link to the user's own file.
func (s *startup) layOut(room int64) layout {
	c := layout{files: slices.Clone(s.files.Files), unseen: slices.Clone(s.files.Excepted)}
	isResult := func(f project.File) bool { return s.run.Produced[f.Path] != "" }
	bySize := func(a, b project.Ignored) int { return cmp.Compare(a.Bytes, b.Bytes) }
	for _, g := range slices.SortedStableFunc(slices.Values(s.files.Ignored), bySize) {
		// A script that finds a checkpoint on only some hosts would resume on only those.
		isWanted := room > 0 && (!g.HasCheckpoint() || !s.run.hasRemote())
		isListable := len(c.files)+len(g.Files) <= len(s.files.Files)+project.MaxFiles
		switch {
		case isWanted && isListable && c.ignoredBytes+g.Bytes <= room:
			c.files = append(c.files, g.Files...)
			c.ignoredBytes += g.Bytes
		case isWanted && isListable:
			c.linkFiles(s.Root, g)
		case isWanted && !g.IsOutput() && !slices.ContainsFunc(g.Files, isResult):
			c.files = append(c.files, linkTo(s.Root, g.Path))
			c.shared = append(c.shared, g.String())
		default:
			c.leaveOut(g)
		}
	}
	return c
}

func linkTo(root, name string) project.File {
	return project.File{Path: name, Mode: fs.ModeSymlink, Link: filepath.Join(root, name)}
}

// linkFiles adds real folders with links to the files. Python replaces such a link before it writes to the file.
func (c *layout) linkFiles(root string, g project.Ignored) {
	c.linked = append(c.linked, g.String())
	for _, f := range g.Files {
		if f.Mode.IsRegular() {
			f = linkTo(root, f.Path)
		}
		c.files = append(c.files, f)
	}
}

// leaveOut adds only the folders. Those that may hold data must not exist before the script has looked for them.
func (c *layout) leaveOut(g project.Ignored) {
	c.unseen = append(c.unseen, g.Path)
	if g.IsOutput() {
		c.files = append(c.files, g.Folders()...)
		return
	}
	for _, f := range g.Folders() {
		c.folders = append(c.folders, f.Path)
	}
}

// describeCopies says what the peers get, before they get it.
func (s *startup) describeCopies() {
	text := fmt.Sprintf("%d files, %s", s.files.Count(), checkpoint.Size(s.files.Bytes))
	if s.files.Count() == 1 {
		text = strings.Replace(text, "files", "file", 1)
	}
	var lacking []string
	for _, g := range s.files.Ignored {
		if s.run.copiesLeave() || slices.Contains(s.here.unseen, g.Path) {
			lacking = append(lacking, g.String())
		}
	}
	if len(lacking) > 0 {
		text += "; ignore files leave out " + abridge(lacking)
	}
	if s.here.ignoredBytes > 0 {
		text += fmt.Sprintf("; each peer on this machine also gets %s of ignored files", checkpoint.Size(s.here.ignoredBytes))
	}
	s.Say("project", "%s", text)
	if len(s.files.Excepted) > len(s.relative(s.run.Written)) {
		s.Say("warning", "the results of earlier runs are not copied, because they exceed --max-size; raise that if the "+
			"script reads them: %s", abridge(s.files.Excepted))
	}
	if len(s.here.linked) > 0 {
		s.Say("note", "the peers on this machine get links to the files of %s; raise --max-size to give them copies if a "+
			"program other than Python overwrites those", abridge(s.here.linked))
	}
	if len(s.here.shared) > 0 {
		s.Say("warning", "%s has too many files to copy, so the peers on this machine use it in place, and no copy is "+
			"kept of what the script changes there", abridge(s.here.shared))
	}
	if secrets := s.files.Secrets(); len(secrets) > 0 && s.run.copiesLeave() {
		s.Say("warning", "these files may hold secrets, and go to the hosts: %s; list them in %s to keep them here, and "+
			"delete the copies with %s", strings.Join(secrets, ", "), project.IgnoreFile, hint.Command("run", "clean"))
	}
}

// serviceVariable matches the variables with which users log in to hubs and loggers, or choose a project there.
var serviceVariable = regexp.MustCompile(`^(HF_TOKEN|WANDB_(API_KEY|PROJECT|ENTITY)|MLFLOW_(TRACKING|EXPERIMENT)_\w+)$`)

// describeLogins names the user's logins that the script has here, and lacks on other hosts.
func (s *startup) describeLogins() {
	if !s.run.hasRemote() {
		return
	}
	given := environ.List(s.run.Env)
	var flags []string
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		if serviceVariable.MatchString(name) && !given.Has(name) {
			flags = append(flags, "--env "+name)
		}
	}
	if len(flags) > 0 {
		s.Say("note", "the hosts do not get this shell's variables; if the script needs them, add %s",
			strings.Join(flags, " "))
	}
	if token := hubTokenFile(); disk.Exists(token) && !given.Has("HF_TOKEN") && os.Getenv("HF_TOKEN") == "" {
		s.Say("note", "the hosts do not get your Hugging Face login; if the script needs it, run export HF_TOKEN=$(cat %s) "+
			"and add --env HF_TOKEN", hint.Quote(token))
	}
}

// hubTokenFile returns the file in which huggingface_hub stores a login.
func hubTokenFile() string {
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), "~/.cache")
	home := cmp.Or(os.Getenv("HF_HOME"), cache+"/huggingface")
	name, _ := host.Absolute(cmp.Or(os.Getenv("HF_TOKEN_PATH"), home+"/token")) // no file has an empty name
	return name
}

// adviseOnUnseen returns advice if the error of a failed peer names what its copy lacks, and otherwise nil.
func (l *Launcher) adviseOnUnseen(r *Run, views []View) error {
	in := l.storedInputs(r)
	for _, v := range doing(views, Activity(host.Failed)) {
		for _, name := range in.unseenBy(v.Peer) {
			if strings.Contains(notice.CauseIn(v.Error), name) {
				return fmt.Errorf("an ignore file keeps %s from %s: to copy it, add the line !%[1]s to %[3]s", name, v.Peer.Name,
					project.IgnoreFile)
			}
		}
	}
	return nil
}
