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

// savedState is the content of retention.json.
type savedState struct {
	history
	Survival float64 `json:"survival"`
}

// Save adds the guard's vectors to those of a checkpoint and returns its files. It saves nothing if drift is low.
func (r *Guard) Save(vectors map[string][]float32) []checkpoint.File {
	if !r.high {
		return nil
	}
	vectors[meanVector], vectors[sumVector] = vec.Clone(r.mean), vec.Clone(r.sum)
	if r.anchor != nil {
		vectors[anchorVector] = r.anchor
	}
	state := savedState{r.history, r.survival}
	state.Finished = slices.Clone(state.Finished)
	write := func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }
	return []checkpoint.File{{Name: retentionFile, Write: write}}
}

// Load restores the state that Save stored.
func (r *Guard) Load(loaded *checkpoint.Loaded, vectors map[string][]float32) error {
	if vectors[meanVector] == nil || vectors[sumVector] == nil || r.options.Share != "" {
		return nil
	}
	var state savedState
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
