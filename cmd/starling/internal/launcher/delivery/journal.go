package delivery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
)

const journalFile = IncomingDir + "/journal.json"

// A Journal lists the changes of a committed transaction. It needs no host.
type Journal struct {
	Folder
	Removals   []Removal `json:"removals"`
	OldFolders []string  `json:"old_folders"` // to remove if they are empty
	NewFolders []string  `json:"new_folders"`
	Moves      []Move    `json:"moves"`

	IsInterim bool              `json:"is_interim,omitempty"` // see Rules
	Report    Report            `json:"report"`
	Memo      map[string]uint64 `json:"memo"`
}

// A Removal moves a file to the backups. It is done once the path has another stamp.
type Removal struct {
	Path  string `json:"path"`
	Stamp string `json:"stamp"`
}

// A Move puts a download in its place. It is done once the download is gone.
type Move struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// save commits the journal, unless a folder that it changes cannot be written.
func (j *Journal) save() error {
	if err := j.checkFolders(); err != nil {
		return err
	}
	return j.change(func() error { return host.WriteJSON(j.path(journalFile), j) })
}

func (j *Journal) checkFolders() error {
	names := slices.Clone(j.NewFolders)
	for _, r := range j.Removals {
		names = append(names, r.Path)
	}
	for _, m := range j.Moves {
		names = append(names, m.To)
	}
	checked := map[string]bool{}
	for _, name := range names {
		for name != "." && (j.isBlocked(name) || !disk.Exists(j.path(path.Dir(name)))) {
			name = path.Dir(name)
		}
		dir := j.path(path.Dir(name))
		if checked[dir] {
			continue
		}
		checked[dir] = true
		draft := filepath.Join(dir, project.Draft)
		if err := cmp.Or(os.RemoveAll(draft), os.Mkdir(draft, 0o700), os.Remove(draft)); err != nil {
			return fmt.Errorf("the folder %s cannot be written (%w): make it writable", dir, errors.Unwrap(err))
		}
	}
	return nil
}

// Pending returns the journal that was committed in a project and has not been closed, or nil.
func Pending(root string) (*Journal, error) {
	j := &Journal{Folder: Folder{Root: root}}
	err := host.ReadJSON(j.path(journalFile), j)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w: delete it to fetch the files again", j.path(journalFile), err)
	}
	return j, nil
}

// Apply makes the changes that are not done. All old files leave before the first new one arrives, so that the project
// never has both.
func (j *Journal) Apply() error {
	moves := slices.DeleteFunc(slices.Clone(j.Moves), func(m Move) bool { return !disk.Exists(j.path(m.From)) })
	if err := j.removeOld(moves); err != nil {
		return err
	}
	for _, dir := range j.NewFolders {
		if j.isBlocked(dir + "/*") { // a move reports that if it matters
			continue
		}
		if err := j.change(func() error { return os.MkdirAll(j.path(dir), 0o755) }); err != nil {
			return err
		}
	}
	for _, m := range moves {
		if j.isBlocked(m.To) {
			return fmt.Errorf("write %s: one of its folders has become a file or a link: move that away", m.To)
		}
		if err := j.moveToBackups(m.To); err != nil { // two results may have one name if the file system ignores case
			return err
		}
		if err := j.move(m.From, m.To); err != nil {
			return fmt.Errorf("write %s: %w", m.To, err)
		}
	}
	return nil
}

func (j *Journal) removeOld(moves []Move) error {
	var old []string
	for _, r := range j.Removals {
		if Stamp(j.path(r.Path)) == r.Stamp {
			old = append(old, r.Path)
		}
	}
	for _, m := range moves {
		old = append(old, m.To)
	}
	for _, name := range old {
		if err := j.moveToBackups(name); err != nil {
			return err
		}
	}
	for _, dir := range slices.Backward(slices.Sorted(slices.Values(j.OldFolders))) {
		if info, err := os.Lstat(j.path(dir)); err == nil && info.IsDir() && !j.isBlocked(dir) {
			_ = os.Remove(j.path(dir)) // it stays if it has other files
		}
	}
	return nil
}

// Close ends the transaction, after the caller has recorded its outcome.
func (j *Journal) Close() error {
	if err := j.change(func() error { return os.Remove(j.path(journalFile)) }); err != nil {
		return err
	}
	return os.RemoveAll(j.path(IncomingDir))
}
