package testnet

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/observe"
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
	// Train is the source of Options and Task. Real peers get it in their configuration.
	Train   settings.Train
	Stop    Stop
	Actions []Action // sorted by time
	// MixCost is the time to mix four estimates, as a multiple of the peer's step time. Virtual runtime only.
	MixCost float64
	Events  observe.Level
	Dir     string // output folder; empty if no files are written
	Hash    string // of the effective manifest
	// Watch, if not nil, is called after each evaluation. Calls are not concurrent.
	Watch func(Moment)
	// Orders delivers interactive actions during the run; their At is ignored. Only the real-time runtimes read it.
	// Peers take periodic checkpoints only if the schedule contains a restart.
	Orders <-chan Action
}

// Member is one peer of a plan.
type Member struct {
	Name    string
	Compute pace.Law
	Link    settings.Link // virtual runtime only
	Data    data.Partition
}

// Stop holds the limits and the target of a run.
type Stop struct {
	Time  time.Duration
	Steps uint64 // of the fastest peer; 0: no limit
	// Metric is "loss", "rmse" or "accuracy" of the average model on the held-out data; empty: no target.
	Metric string
	Target float64
	// AtTarget ends the run when it has met the target.
	AtTarget bool
}

// evaluations is the number of times a run evaluates the average model.
const evaluations = 200

// Reached returns when the readings first met the target, or nil if they did not or there is no target.
func (s Stop) Reached(readings []Reading) *float64 {
	if s.Metric == "" {
		return nil
	}
	return TimeTo(readings, s.Metric, s.Target)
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
func (p *Plan) Result() Result {
	return Result{
		Recipe: p.Recipe, Seed: p.Seed, Sweep: p.Sweep, Tuned: p.Tuned,
		Runtime: string(p.Runtime), Peers: len(p.Members),
	}
}

// Plans returns a plan for every selected combination and seed. Tuned keys keep the manifest's values.
func (l *Loaded) Plans() ([]*Plan, error) {
	var plans []*Plan
	for _, c := range product(l.selectedAxes()) {
		one := l.with(c)
		for _, root := range l.seeds() {
			p, err := one.resolve(c, root)
			if err != nil {
				return nil, err
			}
			plans = append(plans, p)
		}
	}
	return plans, nil
}

// resolve returns the plan for one seed. The combination must already be applied to l.
func (l *Loaded) resolve(c combination, root uint64) (*Plan, error) {
	composed, err := consensus.Compose(l.Train.Options(), l.graph)
	if err != nil {
		return nil, err
	}
	p := &Plan{
		Name: l.Name, Runtime: l.Runtime, Seed: root, Sweep: c.swept(), Recipe: cmp.Or(c.recipe(), composed.Options.Recipe),
		Graph: l.graph, Kind: string(l.Topology.Graph), Options: composed.Options,
		Task: l.Train.Spec().WithDefaults(), Train: l.Train, Stop: stopOf(l.Train.Stop), MixCost: float64(l.Peers.Mixing),
		Hash: l.Hash(),
	}
	p.Stop.AtTarget = l.UntilTarget
	p.Label = c.label(p.Recipe, root)
	if l.Output.Events != "none" {
		if p.Events, err = observe.ParseLevel(l.Output.Events); err != nil {
			return nil, err
		}
	}
	selectors := l.newResolver(root)
	if p.Members, err = l.members(selectors); err != nil {
		return nil, err
	}
	p.Actions, err = l.actions(selectors, p.Members)
	return p, err
}

func stopOf(s settings.Stop) Stop {
	stop := Stop{Time: s.Time.Std(), Steps: uint64(s.Steps)}
	if t := s.Target; t != nil {
		stop.Metric = strings.TrimPrefix(t.Metric, "eval/")
		if t.AtLeast != nil {
			stop.Target = *t.AtLeast
		} else {
			stop.Target = *t.AtMost
		}
	}
	return stop
}

// members returns the peers with their groups' settings applied, and registers the groups with the resolver.
func (l *Loaded) members(selectors *resolver) ([]Member, error) {
	peers := make([]Peer, l.Peers.Count)
	for i := range peers {
		peers[i] = l.Peers.Defaults
	}
	for i, g := range l.Peers.Groups {
		selected, err := selectors.resolve(g.Select)
		if err != nil {
			return nil, err
		}
		selectors.groups[g.Name] = selected
		for _, peer := range selected {
			l.Document.Overlay(l.groupPath(i), &peers[peer])
		}
	}
	digits := len(strconv.Itoa(len(peers) - 1))
	members := make([]Member, len(peers))
	for i, p := range peers {
		law, err := p.Compute.Pace(l.Peers.Defaults.Compute.Step.Duration)
		if err != nil {
			return nil, err
		}
		members[i] = Member{
			Name: fmt.Sprintf("%0*d", digits, i), Compute: law, Link: p.Link, Data: p.Data.Deal(),
		}
	}
	return members, nil
}
