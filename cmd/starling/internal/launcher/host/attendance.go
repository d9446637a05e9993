package host

// This file records which part of a run the peer's script has seen. A command may train several models, each in a
// process of its own. Each of these is a training, and they are numbered from 0.

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/starling-ml/starling/internal/sequence"
	"github.com/starling-ml/starling/node/checkpoint"
)

// Attendance says which part of a run a peer's script has seen.
type Attendance struct {
	Training int `json:"training,omitempty"` // the current one
	// Began is when the script first attached.
	Began time.Time `json:"began,omitzero"`
	// From is the step of the run's clock at which it first trained.
	From uint64 `json:"from,omitempty"`
	// Restarts counts the starts of the script after it had trained.
	Restarts int  `json:"restarts,omitempty"`
	Trained  bool `json:"trained,omitempty"`
	// TakesAllSteps says that the current training is a loop without edits, which cannot resume.
	TakesAllSteps bool `json:"takes_all_steps,omitempty"`
}

func (d runDir) attendance() (a Attendance) {
	_ = ReadJSON(d.path(attendanceFile), &a) // there is none before the script attaches
	return a
}

// numbered appends the number of a training to a name. The first training has the plain name.
func numbered(name string, training int) string {
	if training == 0 {
		return name
	}
	return fmt.Sprint(name, "-", training+1)
}

func (d runDir) checkpointsOf(training int) string { return d.path(numbered(CheckpointsDir, training)) }

// trainingOf returns the training to which a checkpoint belongs.
func (d runDir) trainingOf(m checkpoint.Manifest) int {
	number, _ := strconv.Atoi(strings.TrimPrefix(m.Run, filepath.Base(string(d))+"-")) // the first has no number
	return max(number-1, 0)
}

// A Recorder keeps the Attendance for the agent of a peer. It is safe for concurrent use.
type Recorder struct {
	place      Place
	mu         sync.Mutex
	attendance Attendance
	stored     Attendance // differs after a write has failed, as on a full disk
}

// NewRecorder continues the record in the folder of a run.
func NewRecorder(folder string) *Recorder {
	place := Place{Dir: filepath.Dir(folder), Run: filepath.Base(folder)}
	stored := place.runDir().attendance()
	return &Recorder{place: place, attendance: stored, stored: stored}
}

func (r *Recorder) update(change func(*Attendance)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if change(&r.attendance); r.attendance == r.stored {
		return nil
	}
	if err := WriteJSON(r.place.runDir().path(attendanceFile), r.attendance); err != nil {
		return err
	}
	r.stored = r.attendance
	return nil
}

// Training returns the number of the current training, its name as a run of agents, and its folder of checkpoints.
func (r *Recorder) Training() (number int, run, checkpoints string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	number = r.attendance.Training
	return number, numbered(r.place.Run, number), r.place.runDir().checkpointsOf(number)
}

// BeforeScript counts a restart, and copies the files that it may overwrite.
func (r *Recorder) BeforeScript() error {
	return errors.Join(Preserve(string(r.place.runDir())), r.update(func(a *Attendance) {
		if a.Trained {
			a.Restarts++
		}
	}))
}

// OpenGate opens the gate for the command's processes.
func (r *Recorder) OpenGate() (*sequence.Gate, error) {
	c := sequence.Config{Attaches: r.attaches, Skips: r.place.putBack, TakesAllSteps: r.takesAllSteps}
	c.Finished, _, _ = r.Training()
	_ = ReadJSON(r.place.runDir().path(processesFile), &c.Known) // the gate refuses a process that it should know
	return sequence.Open(c)
}

// attaches records that a process of the script is about to attach, and creates Job.Folders.
func (r *Recorder) attaches(known []sequence.Identity) {
	_ = WriteJSON(r.place.runDir().path(processesFile), known) // see Status.DiskFull
	text, _ := os.ReadFile(r.place.runDir().path(foldersFile)) // the script reports a folder that it misses
	for name := range strings.SplitSeq(string(text), "\x00") {
		if filepath.IsLocal(name) {
			_ = os.MkdirAll(filepath.Join(r.place.Dir, copyDir, name), 0o755)
		}
	}
	_ = r.update(func(a *Attendance) { a.Began = cmp.Or(a.Began, time.Now()) }) // see Status.DiskFull
}

func (r *Recorder) takesAllSteps() {
	_ = r.update(func(a *Attendance) { a.TakesAllSteps = true }) // see Status.DiskFull
}

// Trains records that the script begins a step at a position of the run's clock.
func (r *Recorder) Trains(position uint64) {
	_ = r.update(func(a *Attendance) { // see Status.DiskFull
		if !a.Trained {
			a.Trained = true
			a.From = position
		}
	})
}

// Advance records that the next training begins.
func (r *Recorder) Advance() error {
	return r.update(func(a *Attendance) {
		a.Training++
		a.TakesAllSteps = false
	})
}
