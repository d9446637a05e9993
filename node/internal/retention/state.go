package retention

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/vec"
)

// A checkpoint has this file and these vectors only if drift was high.
const (
	retentionFile = "retention.json"
	meanVector    = "retention/mean"
	sumVector     = "retention/sum"
	anchorVector  = "retention/anchor"
)

// State is the content of retention.json.
type State struct {
	history
	Survival float64 `json:"survival"`
}

// Save adds the guard's vectors to those of a checkpoint and returns the remaining state, or nil if drift is low.
func (r *Guard) Save(vectors map[string][]float32) *State {
	if !r.high {
		return nil
	}
	vectors[meanVector], vectors[sumVector] = vec.Clone(r.mean), vec.Clone(r.sum)
	if r.anchor != nil {
		vectors[anchorVector] = r.anchor
	}
	state := State{r.history, r.survival}
	state.Finished = slices.Clone(state.Finished)
	return &state
}

// Files returns the checkpoint files for r, which may be nil.
func (r *State) Files() []checkpoint.File {
	if r == nil {
		return nil
	}
	return []checkpoint.File{{Name: retentionFile, Write: func(w io.Writer) error { return json.NewEncoder(w).Encode(r) }}}
}

// Load restores the state that Save returned.
func (r *Guard) Load(loaded *checkpoint.Loaded, vectors map[string][]float32) error {
	if vectors[meanVector] == nil || vectors[sumVector] == nil || r.options.Share != "" {
		return nil
	}
	var state State
	text, err := loaded.ReadAll(retentionFile)
	if err == nil {
		err = json.Unmarshal(text, &state)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", retentionFile, err)
	}
	r.mean, r.sum, r.anchor = vectors[meanVector], vectors[sumVector], vectors[anchorVector]
	r.history, r.survival = state.history, state.Survival
	r.measured, r.high = int(min(state.Together, 1<<30)), true
	return nil
}
