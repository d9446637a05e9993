// Package consensus decides what one peer does, as a pure function of state, time and event. A driver passes events
// to a [Machine] and carries out the effects. Nothing here blocks, reads a clock or touches a file.
//
// A Machine runs a recipe. Package lifecycle wraps it to join a run, to outlast neighbours and to end with a final
// model; package node and package testnet/sim drive that wrapper.
//
// This package builds a machine from a recipe name and re-exports the types that a driver needs. Each package below
// imports only those listed after it:
//
//	recipe           one file per recipe, the registry, options and their validation
//	internal/exchange  recipe trickle: which fragment to average, with whom and when
//	lineage          the history of a model, and what happens when two models meet
//	job              the run's clock, and the gain on the learning rate
//	retention        anchors a peer that outlasts its neighbours
//	fragment         reads and changes parameters for trickle
//	internal/coding  recipe coded: gradient coding
//	internal/policy  update rules, wait policies and mix sets that recipes share
//	internal/engine  the loop: phases, start-up, membership view, timing, uplink, mixing
//	internal/ledger  running sums on a lossy link
//	codec            compression with error feedback
//	shard            division of pooled data and of batches, and leases
//	internal/health  step times, and the limits for divergence, stragglers, lag and waits
//	protocol         events, effects, messages and checkpointed state
package consensus

import (
	"fmt"
	"maps"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/exchange"
	"github.com/starling-ml/starling/consensus/recipe"
)

// Machine is one peer. It is not safe for concurrent use.
//
// A vector in an event or an effect must never be modified, because the machine shares it without copying.
// Config.Recycle is the only exception.
type Machine struct {
	core     core
	options  Options
	engine   *engine.Machine   // nil under recipe trickle
	exchange *exchange.Machine // nil under the others
}

// core is what both state machines do.
type core interface {
	Step(Time, Event) []Effect
	Wake() Time
	Params() []float32
	State() State
	position
}

type position interface {
	Round() uint64
	Steps() uint64
	Position() float64
	AwaitsNeighbours() bool
}

func (c Config) ofEngine(e *engine.Machine) *Machine {
	return &Machine{core: e, options: c.Options, engine: e}
}

func (c Config) ofExchange(e *exchange.Machine, params []float32) *Machine {
	if len(params) == 0 {
		return &Machine{core: e, options: c.Options, exchange: e}
	}
	return &Machine{core: exchange.NewVector(e, params), options: c.Options, exchange: e}
}

// New returns a machine that starts at the first Wake.
func New(c Config) (*Machine, error) {
	c, err := c.resolve()
	if err != nil {
		return nil, err
	}
	if c.Options.Fragmented() {
		return c.ofExchange(exchange.New(c.exchange()), c.Params), nil
	}
	return c.ofEngine(engine.New(c.engine(), recipe.Build(c.Options))), nil
}

// Join returns a machine that enters a running mesh from a snapshot. It adopts its neighbours' average and round as
// soon as they have sent their estimates.
func Join(c Config, s Snapshot) (*Machine, error) {
	if len(s.Params) != len(c.Params) {
		return nil, fmt.Errorf("the state has %d parameters, the model has %d", len(s.Params), len(c.Params))
	}
	c, err := c.resolve()
	if err != nil {
		return nil, err
	}
	if c.Options.Fragmented() {
		return c.ofExchange(exchange.Restore(c.exchange(), State{Round: s.Round, Steps: s.Steps}), s.Params), nil
	}
	return c.ofEngine(engine.Join(c.engine(), recipe.Build(c.Options), s)), nil
}

// Restore returns a machine that resumes from s at the first Wake, with the block that was in flight. The members and
// options may differ from those at the time of the checkpoint. An optional vector of the wrong length is ignored.
func Restore(c Config, s State) (*Machine, error) {
	if x := s.Vectors["estimate"]; len(x) != len(c.Params) {
		return nil, fmt.Errorf("saved estimate has %d parameters, the model has %d: restore with the same model",
			len(x), len(c.Params))
	}
	c, err := c.resolve()
	if err != nil {
		return nil, err
	}
	s.Vectors = maps.Clone(s.Vectors)
	maps.DeleteFunc(s.Vectors, func(_ string, x []float32) bool { return len(x) != len(c.Params) })
	if c.Options.Fragmented() {
		return c.ofExchange(exchange.Restore(c.exchange(), s), s.Vectors["estimate"]), nil
	}
	return c.ofEngine(engine.Restore(c.engine(), recipe.Build(c.Options), s)), nil
}

// Step applies an event and returns the effects in order. The slice is valid until the next Step, and now must not
// decrease. An event that changes nothing yields Ignored. A broken invariant panics.
func (m *Machine) Step(now Time, ev Event) []Effect { return m.core.Step(now, ev) }

// Wake returns the time at which the driver must next deliver a Wake event. Only Step changes it.
func (m *Machine) Wake() Time { return m.core.Wake() }

// Options returns the options of the recipe, with its defaults filled in.
func (m *Machine) Options() Options { return m.options }

// Params returns the current estimate, or nil with Config.InPlace.
func (m *Machine) Params() []float32 { return m.core.Params() }

// Round returns the number of rounds closed or skipped.
func (m *Machine) Round() uint64 { return m.core.Round() }

// Steps returns the total number of local steps in the estimate.
func (m *Machine) Steps() uint64 { return m.core.Steps() }

// Position returns the position of the estimate; see Estimate.Position.
func (m *Machine) Position() float64 { return m.core.Position() }

// State returns what Restore needs.
func (m *Machine) State() State { return m.core.State() }

// Snapshots returns the last published estimates of this peer and its live neighbours, for a joining peer. It
// returns nil under recipe trickle, whose machines serve joining peers themselves.
func (m *Machine) Snapshots() []Snapshot {
	if m.engine == nil {
		return nil
	}
	return m.engine.Snapshots()
}

// Finishing reports whether a machine of recipe trickle is still averaging after Finish. That recipe uses neither
// FinalEstimate nor FinalAverage.
func (m *Machine) Finishing() bool { return m.exchange != nil && m.exchange.Finishing() }

// Behind reports whether a machine of recipe trickle has missed progress that some fragments have yet to receive.
func (m *Machine) Behind() bool { return m.exchange != nil && m.exchange.Behind() }

// StepTimes returns this peer's step time, and the time in which its neighbourhood's average advances by one step under
// a recipe with NoGain. Either is 0 if it is unknown.
func (m *Machine) StepTimes() (own, average Duration) {
	if m.engine == nil {
		return 0, 0
	}
	return m.engine.Timing().Step, m.engine.AverageStep()
}

// Serves reports whether a machine of recipe trickle is sending its model to a joining neighbour.
func (m *Machine) Serves() bool { return m.exchange != nil && m.exchange.Serves() }

// CopyTime returns the seconds in which a machine of recipe trickle would send its model to all neighbours in float32.
// It is 0 if that is unknown.
func (m *Machine) CopyTime() float64 {
	if m.exchange == nil {
		return 0
	}
	return m.exchange.CopyTime()
}

// Store returns the store of a machine of recipe trickle that has the parameters, or nil. The caller may use it once
// the machine has stopped.
func (m *Machine) Store() *fragment.Store {
	if v, ok := m.core.(*exchange.Vector); ok {
		return v.Store()
	}
	return nil
}

// Expects reports whether a machine from Join still waits for its neighbours. Until then, Round and Steps are the
// unverified values of the snapshot. Under recipe trickle it reports that the model is being fetched.
func (m *Machine) Expects() bool { return m.core.AwaitsNeighbours() }

// FinalEstimate returns the message that contributes x to the final average. The driver sends it after Leaving,
// when the machine publishes nothing more.
func (m *Machine) FinalEstimate(x []float32) Estimate {
	if m.engine == nil {
		return Estimate{Round: m.Round(), Steps: m.Steps(), Params: x, Last: true}
	}
	return m.engine.FinalEstimate(x)
}

// FinalAverage returns the mean of own and the final estimates of neighbours, and the number of neighbours in it.
// Peers with the same inputs compute the same bits. Estimates that a mix would reject are left out. Under a robust
// rule the mean is trimmed, and with fewer estimates than the rule needs the result is own.
func (m *Machine) FinalAverage(own []float32, finals map[Peer][]float32) (x []float32, neighbours int) {
	if m.engine == nil {
		return own, 0
	}
	return m.engine.FinalAverage(own, finals)
}

// Admits reports whether FinalAverage would use a neighbour's estimate.
func (m *Machine) Admits(x []float32) bool { return m.engine != nil && m.engine.Admits(x) }

// Waiting reports whether the peer has ended a block, and waits for its neighbours before the next.
func (m *Machine) Waiting() bool { return m.engine != nil && m.engine.Waiting() }
