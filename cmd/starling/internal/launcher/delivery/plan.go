package delivery

// This file decides what becomes of each result, and of the local file at its path.

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
)

// A planner holds the state of Commit.
type planner struct {
	*Transaction
	journal *Journal

	outdated map[string]bool // the paths at which an earlier version prevails
	written  map[string]bool // the paths of the results, and their folders
	cleared  map[string]bool // the folders that the script has deleted with all their content
	unseen   map[string]bool // Rules.Unseen
	outputs  map[string]bool // the unseen folders to which the script has written since its training began
	vacated  map[string]bool // the paths whose local files move to the backups
}

// Commit stores the journal, after all downloads. It looks at the project only now, because the user may change that
// during a download. The caller gets memo back with the journal.
func (t *Transaction) Commit(memo map[string]uint64) error {
	p := &planner{
		Transaction: t, journal: &Journal{Folder: t.Folder, Memo: memo, IsInterim: t.IsInterim},
		outdated: map[string]bool{}, written: map[string]bool{}, cleared: map[string]bool{}, outputs: map[string]bool{},
		vacated: map[string]bool{}, unseen: map[string]bool{},
	}
	p.survey()
	for _, i := range t.items {
		if err := p.plan(i); err != nil {
			return err
		}
	}
	if !t.AddsOnly {
		p.planInterim()
		p.planUnseen()
	}
	p.journal.Report = t.report
	return p.journal.save()
}

func (p *planner) survey() {
	late := map[string]bool{}
	for _, i := range p.items {
		switch {
		case i.Kind == host.Cleared:
			p.cleared[i.Path] = true
		case i.Prevails:
			p.outdated[i.Path] = true
		case i.Kind == host.Written && !i.isEarlier():
			p.written[i.Path] = true
			for dir := range parents(i.Path) {
				p.written[dir] = true
				late[dir] = late[dir] || i.isFile() && !i.Early
			}
		}
	}
	for _, dir := range p.Unseen {
		p.unseen[dir] = true
		p.outputs[dir] = late[dir]
	}
}

func (p *planner) plan(i Item) error {
	switch {
	case i.Kind == host.Deleted && !p.AddsOnly:
		p.planDeletion(i)
	case i.Kind != host.Written:
	case i.Mode.IsDir():
		p.planFolder(i)
	case !i.isFile():
		return p.planLink(i)
	case i.isHere:
		p.noteStored(i)
	case i.Size > p.MaxFile:
		p.report.Left = append(p.report.Left, i)
		if !i.isEarlier() && p.fateOf(i).replaces() { // the old version would pass for a result
			p.vacate(i.Path, Replaced)
		}
	case i.Doubtful:
		p.putAside(i, Doubtful)
	case i.isEarlier() && !i.Prevails:
		p.putAside(i, Earlier)
	case !i.isEarlier() && p.outdated[i.Path]:
		p.putAside(i, Untrained)
	default:
		p.planFile(i)
	}
	return nil
}

func (p *planner) planFile(i Item) {
	switch fate := p.fateOf(i); {
	case fate == Stored || fate.replaces():
		p.put(i, fate)
	case !p.haveSameContent(i.staged(), i.Path):
		p.putAside(i, fate)
	}
}

// fateOf compares a result with the local file at its path.
func (p *planner) fateOf(i Item) Fate {
	if isBelow(i.Path, p.vacated) {
		return Stored
	}
	if p.isBlocked(i.Path) {
		return Blocked
	}
	info, err := os.Lstat(p.path(i.Path))
	if err != nil {
		return Stored
	}
	stamp := stampOf(describe(info))
	isProduced := p.Produced[i.Path] == stamp
	isExported := p.Exported[i.Path] == stamp
	wasCopied := i.Was.Path != ""
	switch {
	case p.Interim[i.Path] == stamp:
		return Superseded
	case p.AddsOnly:
		return Untrained
	case isExported && p.KeepsExported:
		return Blocked
	case isExported, wasCopied && p.isOriginal(info, i.Was):
		return Replaced
	case info.Mode().Type() != i.Mode.Type():
		return Blocked
	case !isProduced && (wasCopied || info.ModTime().After(p.Began)):
		return Edited
	case wasCopied || isBelow(i.Path, p.cleared):
		return Replaced
	case !i.Appended && (isProduced || isBelow(i.Path, p.outputs) || p.Continues && !i.Early):
		return ReplacedUnseen
	}
	return Unseen
}

// isOriginal reports whether a local file is still the one that was copied.
func (p *planner) isOriginal(info fs.FileInfo, was project.File) bool {
	if wasLinked := was.Link == p.path(was.Path); wasLinked {
		return info.Mode().IsRegular() && !info.ModTime().After(p.Began)
	}
	if !was.Mode.IsRegular() {
		return info.Mode().Type() == was.Mode.Type()
	}
	return info.Mode().IsRegular() && info.Size() == was.Size && info.ModTime().UnixNano() == was.Modified
}

func (p *planner) put(i Item, fate Fate) {
	p.journal.Moves = append(p.journal.Moves, Move{From: i.staged(), To: i.Path})
	p.noteStored(i)
	if fate != Stored {
		p.report.add(fate, i.Path)
	}
}

func (p *planner) noteStored(i Item) {
	p.report.add(Stored, i.Path)
	p.report.Bytes += i.Size
	if !slices.Contains(p.report.Peers, i.Peer) {
		p.report.Peers = append(p.report.Peers, i.Peer)
	}
}

func (p *planner) putAside(i Item, fate Fate) {
	to := path.Join(AsideDir, i.Peer, i.Before, i.Path)
	for n := 2; p.isBlocked(to); n++ { // by a file of an earlier run
		to = path.Join(AsideDir, fmt.Sprint(i.Peer, ".", n), i.Before, i.Path)
	}
	if !p.haveSameContent(i.staged(), to) {
		p.journal.Moves = append(p.journal.Moves, Move{From: i.staged(), To: to})
	}
	p.report.add(fate, to)
}

func (p *planner) vacate(name string, fate Fate) {
	if !p.vacated[name] {
		p.vacated[name] = true
		p.journal.Removals = append(p.journal.Removals, Removal{Path: name, Stamp: Stamp(p.path(name))})
		p.report.add(fate, name)
	}
}

func (p *planner) planFolder(i Item) {
	fate := p.fateOf(i)
	replacesFile := fate == Superseded || fate == Replaced && i.Was.Path != "" && !i.Was.Mode.IsDir()
	if replacesFile {
		p.vacate(i.Path, fate)
	}
	if fate == Stored || replacesFile {
		p.journal.NewFolders = append(p.journal.NewFolders, i.Path)
	}
}

func (p *planner) planLink(i Item) error {
	fate := p.fateOf(i)
	if fate != Stored && !fate.replaces() || p.isBlocked(path.Join(path.Dir(i.Path), i.Link)) {
		p.report.add(Refused, i.Path)
		return nil
	}
	err := os.Symlink(path.Clean(i.Link), p.path(i.staged()))
	switch {
	case err == nil || errors.Is(err, fs.ErrExist):
		p.put(i, fate)
	case disk.Full(err):
		return err
	default: // the file system has no links
		p.report.add(Refused, i.Path)
	}
	return nil
}

func (p *planner) planDeletion(i Item) {
	info, err := os.Lstat(p.path(i.Path))
	switch {
	case err != nil || p.isBlocked(i.Path) || p.outdated[i.Path]:
	case p.isInterim(i.Path): // see planInterim
	case !p.isOriginal(info, i.Was):
		p.report.add(Undeleted, i.Path)
	case info.IsDir():
		p.journal.OldFolders = append(p.journal.OldFolders, i.Path)
	default:
		p.vacate(i.Path, Deleted)
	}
}

// planInterim removes the interim files that are no longer among the results, such as rotated checkpoints.
func (p *planner) planInterim() {
	unlisted := map[string]bool{} // folders that may still have them
	for _, i := range p.report.Left {
		unlisted[i.Path] = i.Kind == host.Crowded
	}
	for _, name := range slices.Sorted(maps.Keys(p.Interim)) {
		switch {
		case p.written[name] || p.outdated[name] || !p.isInterim(name):
		case unlisted["."] || isBelow(name, unlisted):
		case p.Interim[name] == folderStamp:
			p.journal.OldFolders = append(p.journal.OldFolders, name)
		default:
			p.vacate(name, Superseded)
		}
	}
}

// planUnseen treats the local files that the script would have found in its folders, had they been copied.
func (p *planner) planUnseen() {
	for _, dir := range slices.Sorted(maps.Keys(p.cleared)) {
		p.walkOld(dir, func(name string, info fs.FileInfo) {
			switch {
			case !p.unseen[name] && !isBelow(name, p.unseen): // the host lists it if it is gone
			case info.IsDir():
				p.journal.OldFolders = append(p.journal.OldFolders, name)
			case !info.ModTime().After(p.Began) || p.Produced[name] == stampOf(describe(info)):
				p.vacate(name, Deleted)
			}
		})
	}
	for _, dir := range p.Unseen {
		if p.outputs[dir] {
			p.walkOld(dir, p.nameStale)
		}
	}
}

// nameStale reports an old file, or the top folder above it that has no result.
func (p *planner) nameStale(name string, info fs.FileInfo) {
	if info.IsDir() || p.vacated[name] {
		return
	}
	for !p.written[path.Dir(name)] {
		name = path.Dir(name)
	}
	if stale := p.report.Paths[Stale]; len(stale) == 0 || stale[len(stale)-1] != name {
		p.report.add(Stale, name)
	}
}

// walkOld visits what a local folder has at the paths without a result.
func (p *planner) walkOld(dir string, visit func(string, fs.FileInfo)) {
	if p.isBlocked(dir + "/*") {
		return
	}
	_ = fs.WalkDir(os.DirFS(p.Root), dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == dir || p.written[name] || p.outdated[name] || project.IsReserved(name) {
			return nil //nolint:nilerr // what cannot be read stays
		}
		if info, err := entry.Info(); err == nil {
			visit(name, info)
		}
		return nil
	})
}
