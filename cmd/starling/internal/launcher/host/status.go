package host

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/address"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/observe"
)

// A Phase says whether a peer runs, or why not.
type Phase string

// The phases of a peer.
const (
	Absent      Phase = ""            // it has never started
	Running     Phase = "running"     // its keeper runs
	Interrupted Phase = "interrupted" // its keeper has ended before the peer, as when the host went down
	Stopped     Phase = "stopped"     // by the user
	Finished    Phase = "finished"
	Failed      Phase = "failed"
)

// record is what the keeper writes at its start and at the peer's end.
type record struct {
	Phase  Phase     `json:"phase"`
	Starts int       `json:"starts"`
	Error  string    `json:"error,omitempty"`
	Ended  time.Time `json:"ended,omitzero"`
}

func (d runDir) record() (r record) {
	_ = ReadJSON(d.path(recordFile), &r) // without one the peer is absent
	return r
}

// replaceRecord writes the record of a folder whose path is unknown. Like WriteJSON it renames a complete file into
// place, because a status request would take an empty record for that of a peer that has never started.
func replaceRecord(folder *os.Root, r record) error {
	const partFile = recordFile + ".part"
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := folder.WriteFile(partFile, text, 0o600); err != nil {
		return err
	}
	return folder.Rename(partFile, recordFile)
}

// Offsets are positions in a peer's files of output. A negative one stands for the end of the file.
type Offsets struct {
	Output  int64 `json:"output"`  // of the agent and the script
	Printed int64 `json:"printed"` // of the script alone
	Notices int64 `json:"notices"`
}

// NoOutput asks for a status alone.
var NoOutput = Offsets{-1, -1, -1}

// Status is the state of a peer.
type Status struct {
	Phase Phase          `json:"phase"`
	Error string         `json:"error,omitempty"` // why it has failed, or its script after it had finished
	Ended time.Time      `json:"ended,omitzero"`
	State *observe.State `json:"state,omitempty"` // nil unless the agent answers
	Saved Saved          `json:"saved,omitzero"`  // zero without a checkpoint
	Role  Role           `json:"role,omitzero"`   // of a peer that has ended
	// StepsLeft is positive if the peer has finished before the run's last step.
	StepsLeft uint64 `json:"steps_left,omitempty"`
	// AtLimit says that train.stop.time has ended the peer, so that another start would train more.
	AtLimit bool `json:"at_limit,omitempty"`
	// Silent says that the agent has an HTTP server, which has not answered.
	Silent bool `json:"silent,omitempty"`
	// Position is the step of the run's clock at which the peer has finished, or 0.
	Position uint64 `json:"position,omitempty"`
	// Starts rises whenever the keeper starts an agent.
	Starts int `json:"starts,omitempty"`
	// MinPeers is the value of the last SetMinPeers, or 0.
	MinPeers int `json:"min_peers,omitempty"`
	// DiskFull says that the peer's folder has no room even for its output.
	DiskFull bool `json:"disk_full,omitempty"`
	// Unattached says that the peer has failed only because its script has succeeded without joining the run.
	Unattached bool       `json:"unattached,omitempty"`
	Attendance Attendance `json:"attendance,omitzero"`

	Output  []byte          `json:"output,omitempty"`
	Printed []byte          `json:"printed,omitempty"`
	Notices []notice.Notice `json:"notices,omitempty"`
	Next    Offsets         `json:"next"`
	More    bool            `json:"more,omitempty"` // the output continues at Next
}

// Role is the agent's node.Role.
type Role struct {
	Speaks  bool `json:"speaks"`
	Trained bool `json:"trained"`
	Agreed  int  `json:"agreed"`
	Exact   bool `json:"exact,omitempty"`
}

// Saved describes the newest checkpoint of a peer.
type Saved struct {
	Steps    uint64 `json:"steps"`
	Hash     string `json:"hash"`                // of the model's file
	Position uint64 `json:"position,omitempty"`  // of the run's clock, if it has one
	InMemory bool   `json:"in_memory,omitempty"` // see Holder
	Training int    `json:"training,omitempty"`  // see Attendance
	// Final is the record on which the agents have agreed at their end, without its parts. It is nil if there is none.
	Final *protocol.Final `json:"final,omitempty"`
}

// Step returns how far the checkpoint is trained.
func (s Saved) Step() uint64 { return cmp.Or(s.Position, s.Steps) }

// Compare orders the checkpoints of a run by their training.
func (s Saved) Compare(other Saved) int {
	return cmp.Or(cmp.Compare(s.Training, other.Training), cmp.Compare(s.Step(), other.Step()))
}

// maxOutput bounds the output in one Status.
const maxOutput = 1 << 20

func (s *server) status(ctx context.Context, from Offsets) (Status, error) {
	dir := s.place.runDir()
	kept, r := dir.kept(), dir.record() // in this order, because a keeper writes its record before it ends
	saved, _ := dir.saved()
	free, known := disk.Free(string(dir))
	status := Status{
		Phase: r.Phase, Error: r.Error, Ended: r.Ended, Saved: saved, Starts: r.Starts, MinPeers: dir.minPeers(),
		DiskFull: known && free < maxOutput, Attendance: dir.attendance(),
	}
	var result result
	if r.Phase != Running {
		result = dir.result()
	}
	status.Role = result.Role
	switch {
	case r.Phase == Finished:
		status.StepsLeft = result.StepsLeft
		status.AtLimit = result.Reason == string(protocol.TimeLimit)
		status.Position = saved.Position
	case r.Phase == Failed:
		status.Unattached = result.Reason == ReasonUnattached
	case kept && r.Phase == Running:
		if recorded, ok := address.Read(dir.addressPath()); ok { // there is none until the script has declared its model
			state, err := recorded.Ask(ctx, "")
			if status.Silent = err != nil; err == nil {
				status.State = &state
			}
		}
	case r.Phase == Running && dir.stopped():
		status.Phase = Stopped
	case r.Phase == Running:
		status.Phase = Interrupted
	}
	status.Output, status.Next.Output = readFrom(dir.path(outputFile), from.Output)
	status.Printed, status.Next.Printed = readFrom(dir.path(printedFile), from.Printed)
	status.Notices, status.Next.Notices = dir.notices(from.Notices)
	status.More = len(status.Output) == maxOutput || len(status.Printed) == maxOutput
	return status, nil
}

func (d runDir) addressPath() string { return address.Path(d.path(IdentityFile)) }

// saved reads the newest manifest without verifying the checkpoint, which would read all of it.
func (d runDir) saved() (newest Saved, folder string) {
	var manifest checkpoint.Manifest
	for _, candidate := range d.checkpoints() {
		var m checkpoint.Manifest
		if ReadJSON(filepath.Join(candidate, manifestFile), &m) != nil || m.Steps == 0 {
			continue
		}
		if cmp.Or(cmp.Compare(d.trainingOf(m), d.trainingOf(manifest)), cmp.Compare(m.Steps, manifest.Steps)) > 0 {
			manifest = m
			folder = candidate
		}
	}
	if folder == "" {
		return Saved{}, ""
	}
	return d.describeSaved(folder, manifest), folder
}

func (d runDir) describeSaved(folder string, m checkpoint.Manifest) Saved {
	var machine struct {
		Job struct {
			Position float64 `json:"position"`
		} `json:"Job"`
		Ending protocol.EndingState `json:"Ending"`
	}
	_ = ReadJSON(filepath.Join(folder, "machine.json"), &machine) // a run without a clock has neither
	if machine.Ending.Final != nil {
		machine.Ending.Final.Parts = nil
	}
	return Saved{
		Steps: m.Steps, Hash: m.Files[checkpoint.ModelFile].SHA256, Position: uint64(math.Ceil(machine.Job.Position)),
		InMemory: isHeld(folder), Training: d.trainingOf(m), Final: machine.Ending.Final,
	}
}

// checkpoints returns the folders of the peer's checkpoints, of all trainings.
func (d runDir) checkpoints() []string {
	folders, _ := fs.Glob(os.DirFS(string(d)), CheckpointsDir+"*/ckpt-*") // the pattern is valid
	for i, name := range folders {
		folders[i] = d.path(name)
	}
	return folders
}

// readFrom returns at most maxOutput bytes of a file, and the offset after them.
func readFrom(name string, offset int64) (text []byte, next int64) {
	file, err := os.Open(name)
	if err != nil {
		return nil, max(offset, 0)
	}
	defer file.Close()
	if offset < 0 {
		offset, _ = file.Seek(0, io.SeekEnd) // 0 after an error
	}
	text, _ = io.ReadAll(io.NewSectionReader(file, offset, maxOutput)) // the next request tries again
	return text, offset + int64(len(text))
}
