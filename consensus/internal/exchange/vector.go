package exchange

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Vector runs a Machine and its store on a vector. To a driver it looks like a whole-model recipe: Train and Trained
// carry immutable parameters, and there is no Access.
type Vector struct {
	*Machine
	store    *fragment.Store
	params   []float32
	draft    fragment.Vector // a private copy with the changes since the last block; nil: there are none
	peak     float32
	fallback health.Fallback
	results  []protocol.Effect
}

// NewVector returns m with the given parameters.
func NewVector(m *Machine, params []float32) *Vector {
	store := fragment.NewStore(len(params))
	store.Split = m.config.Split
	return &Vector{Machine: m, store: store, params: params, peak: vec.Peak(params)}
}

// Params returns the current estimate.
func (v *Vector) Params() []float32 { return v.params }

// Store returns the store, for use after the machine has stopped.
func (v *Vector) Store() *fragment.Store { return v.store }

// State is Machine.State with the estimate.
func (v *Vector) State() protocol.State {
	s := v.Machine.State()
	s.SetVector("estimate", v.params)
	return s
}

// Step is Machine.Step, and also carries out the tasks.
func (v *Vector) Step(now protocol.Time, ev protocol.Event) []protocol.Effect {
	clear(v.results)
	v.results = v.results[:0]
	for effects := v.first(now, ev); ; {
		access := v.collect(effects)
		if access.Tasks == nil {
			break
		}
		done, _ := v.store.Run(v.target(access), access) // a vector has no errors
		effects = v.Machine.Step(now, done)
	}
	if v.stopped && !v.AwaitsNeighbours() {
		v.commit()
	}
	return v.results
}

// target returns the vector on which tasks run. It copies the parameters before the first task that may change them.
func (v *Vector) target(access protocol.Access) fragment.Vector {
	if v.draft == nil {
		if !slices.ContainsFunc(access.Tasks, func(t protocol.Task) bool { return t.Data != nil }) {
			return v.params
		}
		v.draft = vec.Clone(v.params)
	}
	return v.draft
}

// first passes the driver's event to the machine. A block that has diverged is discarded instead.
func (v *Vector) first(now protocol.Time, ev protocol.Event) []protocol.Effect {
	done, ok := ev.(protocol.Trained)
	if !ok || !v.inFlight || done.Block != v.block {
		return v.Machine.Step(now, ev)
	}
	if len(done.Params) != len(v.params) {
		panic(fmt.Sprintf("consensus: trainer returned %d parameters for %d", len(done.Params), len(v.params)))
	}
	fault := v.fallback.Check(done, v.params, v.Position(), max(v.peak, 1))
	if fault == nil {
		v.params = done.Params
		done.Saved = v.Position() + done.Advance // no checkpoint replaces these parameters
		return v.Machine.Step(now, done)
	}
	v.advance(now)
	v.inFlight = false
	v.stability = done.Stability
	if earlier, position := v.fallback.Take(v.Position()); earlier != nil {
		v.params = earlier
		v.placeAll(position)
	}
	v.diverge(*fault, done.Steps)
	v.proceed()
	return v.effects
}

// collect adds effects to the results, except for an Access, which it returns.
func (v *Vector) collect(effects []protocol.Effect) (access protocol.Access) {
	for _, effect := range effects {
		switch e := effect.(type) {
		case protocol.Access:
			access = e
		case protocol.Train:
			v.commit()
			e.Params = v.params
			v.results = append(v.results, e)
		default:
			v.results = append(v.results, effect)
		}
	}
	return access
}

func (v *Vector) commit() {
	if v.draft != nil {
		v.params, v.draft = v.draft, nil
	}
	v.peak = vec.Peak(v.params)
}
