// Package plan defines the input of a runtime: a [Plan] is one fully resolved run, with its peers, graph and
// scheduled actions. Package manifest produces plans. Start reading at plan.go.
package plan

import (
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/results"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/train/data"
	"github.com/starling-ml/starling/train/pace"
	"github.com/starling-ml/starling/train/task"
)

// Plan is one fully resolved run of a manifest: one recipe and one seed, with selectors and defaults applied. Runtimes
// must not modify it.
type Plan struct {
	Name    string // of the manifest
	Label   string // identifies the run within its manifest; valid as a file name
	Runtime RuntimeName
	Seed    uint64
	Recipe  string            // name of the recipe or recipe variant
	Sweep   map[string]string // swept values other than the recipe, and the case
	Tuned   map[string]string // values selected by tuning
	Members []Member          // by vertex
	Graph   *topology.Graph
	// Kind is the display name of the graph.
	Kind    string
	Options consensus.Options // with defaults applied
	Task    task.Spec         // with defaults applied
	Script  *Script           // if not nil, it trains the model, and Task does not apply
	// Train is the source of Options and Task. Real peers get it in their configuration.
	Train   settings.Train
	Stop    Stop
	Actions []Action // sorted by time
	// Finishes makes processes with a built-in model end by themselves at the limits of Stop, with a final average.
	Finishes bool
	// MixCost is the time to mix four estimates, as a multiple of the peer's step time. Virtual runtime only.
	MixCost float64
	Events  observe.Level
	Dir     string // output folder; empty if no files are written
	Hash    string // of the effective manifest
	// Watch, if not nil, is called after each evaluation. Calls are not concurrent.
	Watch func(results.Moment)
	// Orders delivers interactive actions during the run; their At is ignored. A simulation reads it only if it has
	// a Monitor. Real peers take periodic checkpoints only if the schedule contains a restart.
	Orders <-chan Action
	// Monitor, if not nil, follows the run for a live display.
	Monitor Monitor
}

// Clocked reports whether the run is one job, with a clock.
func (p *Plan) Clocked() bool { return p.Train.Clocked() }

// Coded reports whether the peers count the steps of one model, which are fewer than those that each computes.
func (p *Plan) Coded() bool { return p.Train.Options().Coded() }

// Member is one peer of a plan.
type Member struct {
	Name    string
	Compute pace.Distribution
	Link    settings.Link
	Data    data.Partition
}

// PeerName returns the name of a vertex in logs and reports: the one in the topology file if it has one that fits the
// handshake, or else the member's. It is the user's text, and is not safe as a file name.
func (p *Plan) PeerName(vertex int) string {
	const longest = 64 // wire.MaxName
	if p.Graph == nil || p.Graph.Names() == nil || len(p.Graph.Name(vertex)) > longest {
		return p.Members[vertex].Name
	}
	return p.Graph.Name(vertex)
}

// Stop holds the limits and the target of a run.
type Stop struct {
	Time  time.Duration
	Steps uint64 // of the fastest peer, the run's clock or a coded model; 0: no limit
	// Metric is "loss", "rmse" or "accuracy" of the average model on the held-out data; empty: no target.
	// For a script it is figure/NAME, the mean of that figure over the peers.
	Metric string
	Target float64
	Falls  bool // a figure meets the target from above
	// AtTarget ends the run when it has met the target.
	AtTarget bool
}

// evaluations is the number of times a run evaluates the average model.
const evaluations = 200

// Reached returns when the readings first met the target, or nil if they did not or there is no target.
func (s Stop) Reached(readings []results.Reading) *float64 {
	if s.Metric == "" {
		return nil
	}
	if strings.HasPrefix(s.Metric, results.FigurePrefix) {
		return results.TimeToFigure(readings, s.Target, s.Falls)
	}
	return results.TimeTo(readings, s.Metric, s.Target)
}

// EvalEvery is the time between two evaluations of the average model.
func (s Stop) EvalEvery() time.Duration { return max(s.Time/evaluations, time.Millisecond) }

// Step returns the member's typical step time.
func (m *Member) Step() time.Duration {
	if m.Compute.Factor == 0 {
		return m.Compute.Step
	}
	return time.Duration(float64(m.Compute.Step) * m.Compute.Factor)
}

// slowFactor is the multiple of the median step time at which a peer is declared slow.
const slowFactor = 2

// Slow reports, by vertex, which members are declared slow to all peers from the start.
func (p *Plan) Slow() []bool {
	steps := make([]time.Duration, len(p.Members))
	for i := range p.Members {
		steps[i] = p.Members[i].Step()
	}
	usual := slices.Sorted(slices.Values(steps))[len(steps)/2]
	slow := make([]bool, len(steps))
	for i, s := range steps {
		slow[i] = s >= slowFactor*usual
	}
	return slow
}

// Result returns a result that names the run and has no measurements yet.
func (p *Plan) Result() results.Result {
	r := results.Result{
		Fragments: p.Options.Fragmented(),
		Recipe:    p.Recipe, Seed: p.Seed, Sweep: p.Sweep, Tuned: p.Tuned,
		Runtime: string(p.Runtime), Peers: len(p.Members),
	}
	if p.Train.Batches.MayShare() {
		r.SharedRatio = new(0.0)
		if !p.Clocked() {
			r.NotShared = "train.batches applies only to a run with a clock; set train.goal: sooner"
		}
	}
	return r
}

// RuntimeName selects how a network is run.
type RuntimeName string

// The runtimes: a simulated clock, libp2p hosts in one process, and one process per peer.
const (
	VirtualTime RuntimeName = "virtual"
	InProcess   RuntimeName = "inproc"
	Processes   RuntimeName = "process"
)

// Choices lists the runtimes.
func (RuntimeName) Choices() []string {
	return []string{string(VirtualTime), string(InProcess), string(Processes)}
}
