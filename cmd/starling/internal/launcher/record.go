// Package launcher starts a private run on several hosts, follows it and fetches its model. Start at Stage.
//
// The launcher is not a member of the run, and no peer depends on it. It keeps a record of the run in the project
// folder, from which any later command finds the hosts. Package host does the work on each of them.
package launcher

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/node/checkpoint"
)

// StateDir is the launcher's folder in a project, and the default folder in the home directory of a host.
const StateDir = project.StateDir

// recordVersion is the version of the record's format. Version 1 has no Stage.
const recordVersion = 2

// A Launcher manages the run of one project folder.
type Launcher struct {
	Root string // the absolute path of the project folder
	// Scratch names a folder in StateDir that replaces it, for runs that must leave the project's own run alone.
	Scratch string
	// Say prints a line for the user. It must be safe for concurrent use.
	Say func(label, format string, args ...any)
	// Printed gets each line of each peer's script, one at a time, while the launcher follows a run. It may be nil.
	Printed func(peer, line string)
	// CheckOutput may refuse to write the named files of a model into a folder.
	CheckOutput func(dir string, names []string) error
	// Prompt calls login, which uses the terminal, when nothing else does. It is nil if the user cannot answer.
	Prompt func(destination string, login func())

	slots      sync.Map    // of *slot, by destination and program
	unattended atomic.Bool // a prompt would hold up the display of a run
	troubles   troubleList
}

// Settings are what the user asks for.
type Settings struct {
	Command   []string `json:"command"`
	Env       []string `json:"env,omitempty"` // NAME=VALUE
	Set       []string `json:"set,omitempty"` // settings of every agent
	Output    string   `json:"output,omitempty"`
	SSHConfig string   `json:"ssh_config,omitempty"`
	Agents    []string `json:"agents,omitempty"` // programs for hosts of other systems
	MaxSize   int64    `json:"max_size"`         // of the project folder
	NoBoot    bool     `json:"no_boot,omitempty"`
	NoAttach  bool     `json:"no_attach,omitempty"`
	Install   bool     `json:"install,omitempty"`
	NoBackup  bool     `json:"no_backup,omitempty"`
	MaxReturn int64    `json:"max_return,omitempty"` // of a file that comes back by itself
	Defaults  Host     `json:"defaults,omitzero"`    // the options from flags, which added hosts get too
	Peers     []Peer   `json:"peers"`
}

// DeclaresLoss reports whether the script's loop shares its batches under --loss.
func (s Settings) DeclaresLoss() bool { return environ.List(s.Env).Has(host.LossVariable) }

// CannotResume reports whether the run continues only from a checkpoint of its script.
func (r *Run) CannotResume() bool { return r.DeclaresLoss() || r.TakesAllSteps }

// A Run is the record of a project's latest run.
type Run struct {
	V       int    `json:"v"`
	Project string `json:"project"` // names the project's folder on the hosts
	Name    string `json:"name"`
	Key     string `json:"key"`
	Root    string `json:"root"` // the project folder in which the record was last written
	Settings
	Stage Stage `json:"stage"`

	FullGraph     bool   `json:"full_graph,omitempty"`      // topology.graph, which stays as the run began
	CopiesIgnored bool   `json:"copies_ignored,omitempty"`  // the peers on this machine get the ignored files too
	Compress      bool   `json:"compress,omitempty"`        // train.compress, which stays as the run began
	Seed          uint32 `json:"seed,omitempty"`            // see host.Script
	Shares        bool   `json:"shares,omitempty"`          // it began with train.batches: auto
	Loopback      bool   `json:"loopback,omitempty"`        // all peers are on the launcher's machine
	Stopped       bool   `json:"stopped,omitempty"`         // the user has stopped it, so no peer may return
	Complete      bool   `json:"complete,omitempty"`        // it is done, and its script has succeeded with no steps left
	TakesAllSteps bool   `json:"takes_all_steps,omitempty"` // see host.Attendance
	Final         string `json:"final,omitempty"`           // the hash of the delivered model

	// Written has the stamp of each file that the run has exported. The run may replace a file that still has it.
	Written map[string]string `json:"exported,omitempty"`

	// WrittenStep is how far the run's model was trained when it was last exported.
	WrittenStep uint64 `json:"exported_step,omitempty"`

	// Began is zero for a run of a release whose peers have no speaker, and whose files do not come back.
	Began time.Time `json:"began,omitzero"`
	// Produced has the stamps of the files that have come back from the project's runs, and of earlier runs' exports.
	// A file that this run has deleted has an empty one.
	Produced map[string]string `json:"produced,omitempty"`
	// Interim has the stamps of the files and folders that have come back before the run's end; see
	// delivery.InterimStamp. A new run takes them over from one that cannot resume, whose script continues from them.
	Interim map[string]string `json:"interim,omitempty"`
	// HasInterim says that those have come back since the last start.
	HasInterim bool `json:"has_interim,omitempty"`
	// Returned has the steps that a peer had saved when its files came back, by View.returnKey.
	Returned map[string]uint64 `json:"returned,omitempty"`
	// Left lists the results of the project's runs that only a peer's folder has.
	Left []leftover `json:"left,omitempty"`
	// Former lists the peers of earlier starts, which may have a folder of the project.
	Former []Peer `json:"former,omitempty"`

	saved host.Saved // the most that a peer had saved when this process started the run
}

// A Peer is one agent of a run.
type Peer struct {
	Name string `json:"name"`
	Host
	Index int  `json:"index"`           // among the peers of its host
	Added bool `json:"added,omitempty"` // by starling run add, so the run's command does not name it

	Program  string        `json:"program,omitempty"` // the agent's path on a host that ssh reaches
	Endpoint host.Endpoint `json:"endpoint,omitzero"`
	Tunnels  []Tunnel      `json:"tunnels,omitempty"` // that it dials
	GPU      string        `json:"gpu,omitempty"`     // the only one that it sees
	Volume   string        `json:"volume,omitempty"`  // replaces the default of Dir on a host whose home does not last
	// Starts is its Status.Starts before the launcher last started it. A status with no more is from an earlier start.
	Starts int `json:"starts,omitempty"`
}

// place returns where a peer lives. Its folder has its name, so hosts may share a file system.
func (r *Run) place(p Peer) host.Place {
	parent := path.Join(cmp.Or(p.Volume, p.dir()), r.Project)
	if p.local() && p.Dir == "" {
		parent = path.Join(p.dir(), "peers")
	}
	place := host.Place{Dir: path.Join(parent, p.Name), Run: r.Name, Folder: p.Folder, Venv: p.Venv, Login: !p.local()}
	if r.installs(p) && p.Venv == "" {
		place.Venv = path.Join(parent, host.VenvDir)
	}
	if first := slices.IndexFunc(r.Peers, p.isBeside); first >= 0 && r.Peers[first].Name != p.Name {
		place.Sibling = path.Join(parent, r.Peers[first].Name)
	}
	return place
}

// installs reports whether the launcher installs a peer's packages. Beside other hosts, this machine keeps the user's.
func (r *Run) installs(p Peer) bool { return r.Install && (!p.local() || !r.hasRemote()) }

func (s Settings) hasRemote() bool {
	return slices.ContainsFunc(s.Peers, func(p Peer) bool { return !p.local() })
}

// isBeside reports whether two peers have their folders in the same one.
func (p Peer) isBeside(other Peer) bool {
	return p.Destination == other.Destination && p.Dir == other.Dir
}

// find returns the index of the peer that has the same folder as p, or -1.
func (r *Run) find(p Peer) int { return slices.IndexFunc(r.Peers, p.hasFolderOf) }

func (p Peer) hasFolderOf(other Peer) bool { return p.Name == other.Name && p.isBeside(other) }

// Peer returns the peer with a name.
func (r *Run) Peer(name string) (Peer, error) { return findPeer(r.Peers, name) }

// ErrNoRun is wrapped by the error for a folder in which no run has started.
var ErrNoRun = errors.New("no run has started in this folder")

func (l *Launcher) path(names ...string) string {
	return filepath.Join(append([]string{l.Root, StateDir, l.Scratch}, names...)...)
}

// errCopied is wrapped by the error for a record that was copied along with its project.
var errCopied = errors.New("this folder is a copy")

// Load reads the record. It refuses that of a copied project, whose commands would act on the original's peers.
func (l *Launcher) Load() (*Run, error) {
	r, err := l.read()
	if err != nil || disk.Same(l.path(), filepath.Join(r.Root, StateDir, l.Scratch)) {
		return r, err
	}
	if original, err := (&Launcher{Root: r.Root}).read(); err == nil && original.Project == r.Project {
		return nil, fmt.Errorf("%w of %s, to which run %s belongs: give the command there, or begin a separate run "+
			"here with --fresh", errCopied, r.Root, r.Name)
	}
	return r, nil // the project was moved
}

func (l *Launcher) read() (*Run, error) {
	name := l.path(recordFile)
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: change to the project folder, or see %s", ErrNoRun, hint.Command("run", "--help"))
	}
	if err != nil {
		return nil, err
	}
	r := &Run{}
	switch err := json.Unmarshal(text, r); {
	case r.V > recordVersion:
		return nil, fmt.Errorf("%s has version %d, which this program cannot read: upgrade starling", name, r.V)
	case err != nil || r.check() != nil:
		return nil, fmt.Errorf("%s is damaged (%w): restore it, or delete it to start a new run", name,
			cmp.Or(err, r.check()))
	}
	if r.V < recordVersion {
		return r, r.upgrade(text)
	}
	return r, nil
}

// upgrade completes a record of version 1.
func (r *Run) upgrade(text []byte) error {
	var old struct {
		Ended bool `json:"ended"`
	}
	err := json.Unmarshal(text, &old)
	r.V = recordVersion
	r.Stage = Following
	if old.Ended {
		r.Stage = Done
	}
	const minSparse = 6 // the default graph of fewer peers has all edges
	const maxFullThen = 8
	r.FullGraph = r.Shares && len(r.Peers) >= minSparse && len(r.Peers) <= maxFullThen
	return err
}

func (r *Run) check() error {
	if len(r.Peers) == 0 || len(r.Command) == 0 {
		return errors.New("it has no peers or no command")
	}
	return r.checkNames()
}

func (r *Run) checkNames() error {
	for _, name := range append(names(slices.Concat(r.Peers, r.Former)), r.Project, r.Name) {
		if name != plainName(name) {
			return fmt.Errorf("%q is not a name", name)
		}
	}
	return nil
}

// save writes the record, which holds the run key and the values of variables, for its owner alone.
func (l *Launcher) save(r *Run) error {
	r.Root = l.Root
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return l.unwritable(host.WritePrivate(l.path(r.Stage.file()), append(text, '\n')))
}

// unwritable adds the next step to the error of a write on this machine. err may be nil.
func (l *Launcher) unwritable(err error) error {
	switch {
	case disk.Full(err):
		return fmt.Errorf("a disk of this machine is full (%w): free some space, and repeat the command", err)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return fmt.Errorf("a folder of %s cannot be written (%w): make it writable, and repeat the command", l.Root, err)
	}
	return err
}

// lock excludes other commands that change the record.
func (l *Launcher) lock() (unlock func(), err error) {
	if err := cmp.Or(os.MkdirAll(l.path("logs"), 0o700), disk.HideFromGit(l.path())); err != nil {
		return nil, l.unwritable(err)
	}
	unlock, ok := l.tryLock("lock", lockPatience)
	if !ok {
		return nil, errors.New("another command is starting peers for this folder: wait for it, or interrupt it")
	}
	return unlock, nil
}

// tryLock locks a file of the launcher, unless another command holds it for longer than patience.
func (l *Launcher) tryLock(name string, patience time.Duration) (unlock func(), ok bool) {
	file, err := host.Acquire(l.path(name), patience)
	if err != nil {
		return func() {}, !errors.Is(err, checkpoint.ErrLocked) // a file system without locks leaves this to the user
	}
	return func() { _ = checkpoint.Unlock(file) }, true
}

// update changes r and its record, unless a new run has replaced that.
func (l *Launcher) update(r *Run, change func(*Run)) error {
	change(r)
	unlock, err := l.lock()
	if err != nil {
		return err
	}
	defer unlock()
	stored, err := l.Load()
	if err != nil || stored.Name != r.Name {
		return err
	}
	change(stored)
	return l.save(stored)
}

// uniqueName returns the project's name with a random ending.
func (l *Launcher) uniqueName() string {
	name := plainName(filepath.Base(l.Root))
	return name[:min(len(name), 24)] + "-" + strings.ToLower(rand.Text()[:6])
}

// starting reports whether another command holds the lock.
func (l *Launcher) starting() bool { return host.Held(l.path("lock")) }
