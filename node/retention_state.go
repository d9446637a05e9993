package node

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

// retentionState is the content of retentionFile.
type retentionState struct {
	retained
	Survival float64 `json:"survival"`
}

// save adds copies of the vectors to those of a checkpoint and returns the rest of the state; nil: nothing to keep.
func (r *retention) save(vectors map[string][]float32) *retentionState {
	if !r.high {
		return nil
	}
	vectors[meanVector], vectors[sumVector] = vec.Clone(r.mean), vec.Clone(r.sum)
	if r.anchor != nil {
		vectors[anchorVector] = r.anchor
	}
	state := retentionState{r.retained, r.survival}
	state.Finished = slices.Clone(state.Finished)
	return &state
}

// files returns the files that a checkpoint needs for r.
func (r *retentionState) files() []checkpoint.File {
	if r == nil {
		return nil
	}
	return []checkpoint.File{{Name: retentionFile, Write: func(w io.Writer) error { return json.NewEncoder(w).Encode(r) }}}
}

// load restores what save kept.
func (r *retention) load(loaded *checkpoint.Loaded, vectors map[string][]float32) error {
	if vectors[meanVector] == nil || vectors[sumVector] == nil || r.options.Share != "" {
		return nil
	}
	var state retentionState
	text, err := loaded.ReadAll(retentionFile)
	if err == nil {
		err = json.Unmarshal(text, &state)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", retentionFile, err)
	}
	r.mean, r.sum, r.anchor = vectors[meanVector], vectors[sumVector], vectors[anchorVector]
	r.retained, r.survival = state.retained, state.Survival
	r.measured, r.high = int(min(state.Together, 1<<30)), true
	return nil
}
