package testnet

import (
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/manifest"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/testnet/results"
	"github.com/starling-ml/starling/testnet/rundir"
	"github.com/starling-ml/starling/testnet/virtual"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/task"
)

// Types of package [manifest].
type (
	// Manifest is the file format.
	Manifest = manifest.Manifest
	// Loaded is a validated manifest.
	Loaded = manifest.Loaded
	// Peers is the peers section.
	Peers = manifest.Peers
	// Peer holds the settings of a peer.
	Peer = manifest.Peer
	// Group holds the settings of some peers.
	Group = manifest.Group
	// Output is the output section.
	Output = manifest.Output
	// Script is the script section.
	Script = manifest.Script
	// ScriptTarget is the target of a script.
	ScriptTarget = manifest.ScriptTarget
	// Case is a variant of the network.
	Case = manifest.Case
	// Tune is the tune section.
	Tune = manifest.Tune
	// Quick is the quick section.
	Quick = manifest.Quick
	// Selector names peers.
	Selector = manifest.Selector
	// Perturbation is a schedule entry.
	Perturbation = manifest.Perturbation
)

// ManifestVersion is [manifest.Version].
const ManifestVersion = manifest.Version

// Load calls [manifest.Load].
func Load(sources settings.Sources) (*Loaded, error) { return manifest.Load(sources) }

// DefaultManifest calls [manifest.Default].
func DefaultManifest() *Manifest { return manifest.Default() }

// Types of package [plan].
type (
	// Plan is one resolved run.
	Plan = plan.Plan
	// Member is a peer of a plan.
	Member = plan.Member
	// Stop holds the limits and target of a run.
	Stop = plan.Stop
	// Action is a scheduled operation on a peer.
	Action = plan.Action
	// ActionKind is the kind of an action.
	ActionKind = plan.ActionKind
	// PeerSample is the state of a peer, for a plan's monitor.
	PeerSample = plan.PeerSample
	// RuntimeName selects a runtime.
	RuntimeName = plan.RuntimeName
)

// Constants of package [plan].
const (
	Slow        = plan.Slow
	Pause       = plan.Pause
	Resume      = plan.Resume
	Kill        = plan.Kill
	Restart     = plan.Restart
	Join        = plan.Join
	Leave       = plan.Leave
	Finish      = plan.Finish
	Attack      = plan.Attack
	Partition   = plan.Partition
	Relink      = plan.Relink
	VirtualTime = plan.VirtualTime
	InProcess   = plan.InProcess
	Processes   = plan.Processes
)

// Types of package [results].
type (
	// Result holds the measurements of one run.
	Result = results.Result
	// Usage is the resource usage of a peer process.
	Usage = results.Usage
	// Summary holds the results of a job.
	Summary = results.Summary
	// Style holds the options of Summary.WriteTable.
	Style = results.Style
	// Verdict is the outcome of an expectation.
	Verdict = results.Verdict
	// Expectation is an assertion about results.
	Expectation = results.Expectation
	// Reading is an evaluation of the average model.
	Reading = results.Reading
	// Tally holds the counters of a run.
	Tally = results.Tally
	// Sums holds the counters of a peer.
	Sums = results.Sums
	// Moment is a progress report.
	Moment = results.Moment
)

// Metrics calls [results.Metrics].
func Metrics() []string { return results.Metrics() }

// Judge calls [results.Judge].
func Judge(e Expectation, runs []Result) Verdict { return results.Judge(e, runs) }

// TimeTo calls [results.TimeTo].
func TimeTo(readings []Reading, metric string, target float64) *float64 {
	return results.TimeTo(readings, metric, target)
}

// NewTally calls [results.NewTally].
func NewTally(peers int) *Tally { return results.NewTally(peers) }

// MomentOf calls [results.MomentOf].
func MomentOf(at consensus.Time, task *task.Task, score train.Score, tally *Tally) Moment {
	return results.MomentOf(at, task, score, tally)
}

// Seconds calls [results.Seconds].
func Seconds(at consensus.Time) float64 { return results.Seconds(at) }

// Average calls [results.Average].
func Average(estimates [][]float32) []float32 { return results.Average(estimates) }

// Types of package [rundir].
type (
	// Folder is the folder of a finished job.
	Folder = rundir.Folder
	// Meta is the content of meta.json.
	Meta = rundir.Meta
	// Journal is the network-wide event log.
	Journal = rundir.Journal
	// Network is the content of network.json.
	Network = rundir.Network
	// NetworkPeer is a peer in network.json.
	NetworkPeer = rundir.NetworkPeer
)

// Constants of package [rundir].
const (
	FolderVersion  = rundir.FolderVersion
	NetworkFile    = rundir.NetworkFile
	NetworkVersion = rundir.NetworkVersion
)

// IsFolder calls [rundir.IsFolder].
func IsFolder(path string) bool { return rundir.IsFolder(path) }

// OpenFolder calls [rundir.OpenFolder].
func OpenFolder(path string) (*Folder, error) { return rundir.OpenFolder(path) }

// OpenJournal calls [rundir.OpenJournal].
func OpenJournal(p *Plan, start time.Time) (*Journal, error) { return rundir.OpenJournal(p, start) }

// ReadNetwork calls [rundir.ReadNetwork].
func ReadNetwork(folder string) (Network, error) { return rundir.ReadNetwork(folder) }

// ErrNoFolder is [rundir.ErrNoFolder].
var ErrNoFolder = rundir.ErrNoFolder

// Virtual is the runtime with a simulated clock.
type Virtual = virtual.Virtual

// Judgement holds the arguments of [results.Evaluate].
//
// Deprecated: Call results.Evaluate.
type Judgement struct {
	Task      *task.Task
	Estimates [][]float32
}

// Fill calls [results.Evaluate].
func (j Judgement) Fill(r *Result) error { return results.Evaluate(r, j.Task, j.Estimates) }

// Behaviour is the version of the results that the first release stored.
const Behaviour = 1
