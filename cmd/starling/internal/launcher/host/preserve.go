package host

// A restarted script begins at its first line. It has forgotten its history and its best score, so it may overwrite a
// log or a best model. This file keeps the earlier versions.

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
)

const (
	preservedFile = "preserved.json"
	// maxPreserved bounds what is copied for one restart, and so does a tenth of the free space.
	maxPreserved = 4e9
)

// preserved lists the copies in a run's folder.
type preserved struct {
	Restarts int      `json:"restarts"`
	Files    []Result `json:"files"`
	// Saved has the peer's checkpoint at each restart, by Result.Before.
	Saved map[string]Saved `json:"saved,omitempty"`
	// Gone lists the files that the script had deleted before the last restart.
	Gone map[string]bool `json:"gone,omitempty"`
}

func (d runDir) preserved() (p preserved) {
	p.Saved = map[string]Saved{}
	_ = ReadJSON(d.path(preservedFile), &p) // most scripts never restart
	return p
}

// Preserve copies what the script has written since the last call into the folder of its run, the smallest files first.
func Preserve(folder string) error {
	dir, place := runDir(folder), Place{Dir: filepath.Dir(folder)}
	results, err := place.written()
	kept := dir.preserved()
	kept.Gone = map[string]bool{}
	known := map[project.File]bool{}
	for _, r := range kept.Files {
		known[r.File] = true
		kept.Gone[r.Path] = !disk.Exists(filepath.Join(place.Dir, copyDir, r.Path))
	}
	results = slices.DeleteFunc(thin(results, project.MaxFiles), func(r Result) bool {
		return r.Kind != Written || !r.Mode.IsRegular() || known[r.File]
	})
	if err != nil || len(results) == 0 {
		return err
	}
	kept.dropRotated(Place{Dir: place.Dir, Run: filepath.Base(folder)})
	slices.SortFunc(results, func(a, b Result) int { return cmp.Compare(a.Size, b.Size) })
	room := int64(maxPreserved)
	if free, ok := disk.Free(folder); ok {
		room = min(room, free/10)
	}
	kept.Restarts++
	before := fmt.Sprint("before-restart-", kept.Restarts)
	kept.Saved[before], _ = dir.saved()
	for _, r := range results {
		r.Before = before
		if room -= r.Size; room < 0 {
			err = fmt.Errorf("there is no room for a copy of %s and of larger files", r.Path)
			break
		}
		to := filepath.Join(folder, r.Before, r.Path)
		if err = copyFile(to, filepath.Join(place.Dir, copyDir, r.Path), r.Size); err != nil {
			break
		}
		kept.Files = append(kept.Files, r)
	}
	return errors.Join(err, WriteJSON(dir.path(preservedFile), kept))
}

// trainerState is the file that marks a checkpoint of the Hugging Face Trainer.
const trainerState = "trainer_state.json"

// dropRotated deletes the copies of the checkpoints that a Trainer has removed one by one as it trained on, as under
// save_total_limit. Otherwise each restart would keep a further set. A checkpoint that was the best stays, because the
// restarted Trainer may not have known that.
func (p *preserved) dropRotated(place Place) {
	dir := place.runDir()
	now, _ := dir.saved()
	removed := map[string]bool{}
	for _, r := range place.writes().cleared {
		removed[r.Path] = !disk.Exists(filepath.Join(place.Dir, copyDir, r.Path))
	}
	var rotated []string // below the run's folder
	best := map[string]bool{}
	for _, r := range p.Files {
		if path.Base(r.Path) != trainerState {
			continue
		}
		var state struct {
			Best string `json:"best_model_checkpoint"`
		}
		err := ReadJSON(dir.path(path.Join(r.Before, r.Path)), &state)
		best[path.Base(state.Best)] = true
		hasTrainedOn := now.Compare(p.Saved[r.Before]) > 0
		if err == nil && hasTrainedOn && removed[path.Dir(r.Path)] {
			rotated = append(rotated, path.Join(r.Before, path.Dir(r.Path)))
		}
	}
	for _, folder := range rotated {
		if best[path.Base(folder)] {
			continue
		}
		_ = os.RemoveAll(dir.path(folder)) // what remains only takes space
		p.Files = slices.DeleteFunc(p.Files, func(r Result) bool {
			return strings.HasPrefix(path.Join(r.Before, r.Path), folder+"/")
		})
	}
}

func copyFile(to, from string, size int64) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	return disk.Replace(to, func(file *os.File) error { return sendFile(file, from, size) })
}

// replaced returns the preserved files whose content the copy no longer has. A file that has only grown still has it.
func (p Place) replaced() (results []Result) {
	kept := p.runDir().preserved()
	now, _ := p.runDir().saved()
	decided := map[string]bool{} // the first version since the last step prevails
	for _, r := range kept.Files {
		if now.Steps > 0 && kept.Saved[r.Before].Compare(now) == 0 && !decided[r.Path] {
			r.Prevails = true
			decided[r.Path] = true
		}
		before := HashOf(p.runDir().path(filepath.Join(r.Before, r.Path)), r.Size)
		if before != "" && before != HashOf(filepath.Join(p.Dir, copyDir, r.Path), r.Size) {
			results = append(results, r)
		}
	}
	return results
}

// putBack restores the files that the script has deleted or shortened since its restart. The process of a finished
// training may have cleared its output before it learns that it must exit.
func (p Place) putBack() error {
	kept := p.runDir().preserved()
	decided := map[string]bool{}
	for _, r := range slices.Backward(kept.Files) {
		name := filepath.Join(p.Dir, copyDir, r.Path)
		info, err := os.Lstat(name)
		if isLost := err != nil || info.Size() < r.Size; isLost && !decided[r.Path] && !kept.Gone[r.Path] {
			if err := copyFile(name, p.runDir().path(filepath.Join(r.Before, r.Path)), r.Size); err != nil {
				return err
			}
		}
		decided[r.Path] = true
	}
	return nil
}

// HashOf returns the hash of the first bytes of a file, or "" if it has fewer.
func HashOf(name string, size int64) string {
	h := sha256.New()
	if sendFile(h, name, size) != nil {
		return ""
	}
	return hex.EncodeToString(h.Sum(nil))
}
