package testnet

import (
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/settings"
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
	Manifest     = manifest.Manifest     // the file format
	Loaded       = manifest.Loaded       // a validated manifest
	Peers        = manifest.Peers        // the peers section
	Peer         = manifest.Peer         // settings of a peer
	Group        = manifest.Group        // settings of some peers
	Output       = manifest.Output       // the output section
	Case         = manifest.Case         // a variant of the network
	Tune         = manifest.Tune         // the tune section
	Quick        = manifest.Quick        // the quick section
	Selector     = manifest.Selector     // names peers
	Perturbation = manifest.Perturbation // a schedule entry
)

// ManifestVersion is [manifest.Version].
const ManifestVersion = manifest.Version

// Load calls [manifest.Load].
func Load(sources settings.Sources) (*Loaded, error) { return manifest.Load(sources) }

// DefaultManifest calls [manifest.Default].
func DefaultManifest() *Manifest { return manifest.Default() }

// Types of package [plan].
type (
	Plan        = plan.Plan        // one resolved run
	Member      = plan.Member      // a peer of a plan
	Stop        = plan.Stop        // limits and target of a run
	Action      = plan.Action      // a scheduled operation on a peer
	Deed        = plan.Deed        // the kind of an action
	RuntimeName = plan.RuntimeName // selects a runtime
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
	Attack      = plan.Attack
	Partition   = plan.Partition
	Relink      = plan.Relink
	VirtualTime = plan.VirtualTime
	InProcess   = plan.InProcess
	Processes   = plan.Processes
)

// Types of package [results].
type (
	Result      = results.Result      // the measurements of one run
	Usage       = results.Usage       // resource usage of a peer process
	Summary     = results.Summary     // the results of a job
	Style       = results.Style       // options of Summary.WriteTable
	Verdict     = results.Verdict     // the outcome of an expectation
	Expectation = results.Expectation // an assertion about results
	Reading     = results.Reading     // an evaluation of the average model
	Tally       = results.Tally       // the counters of a run
	Sums        = results.Sums        // the counters of a peer
	Moment      = results.Moment      // a progress report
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
	Folder      = rundir.Folder      // the folder of a finished job
	Meta        = rundir.Meta        // meta.json
	Journal     = rundir.Journal     // the network-wide event log
	Network     = rundir.Network     // network.json
	NetworkPeer = rundir.NetworkPeer // a peer in network.json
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
