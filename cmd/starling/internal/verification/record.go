// Package verification compares the first steps of a script on one machine with the same steps on several.
//
// The script's side is python/starling/_session/verification.py.
package verification

import (
	"encoding/json"
	"slices"
	"strings"
)

// mark precedes each line of a record in a script's output.
const mark = "starling-verification "

// A Record describes the first steps of one peer.
type Record struct {
	Peer      string     `json:"-"`
	Gradients []Gradient `json:"gradients"`
	Steps     []Step     `json:"steps"` // the timed ones, after one that marks their start
	Complete  bool       `json:"complete"`
	BatchNorm bool       `json:"batch_norm"`
	Noise     bool       `json:"noise"` // a step draws random numbers although dropout is off
	Half      bool       `json:"half"`  // it computes with less precision than float32
}

// A Gradient is that of a whole batch at the initial weights.
type Gradient struct {
	Step      int       `json:"step"`
	Sketch    []float32 `json:"sketch"`     // as in an audit
	Update    []float32 `json:"update"`     // the same for the optimizer's step; it may be missing
	BatchNorm bool      `json:"batch_norm"` // such layers have used the statistics of their rows
}

// A Step has seconds, except for Position, which is that of the run's clock.
type Step struct {
	Time     float64 `json:"time"` // of its end
	Position float64 `json:"position"`
	Work     float64 `json:"work"`     // in the passes of the model; 0 unless the step was shared
	Exchange float64 `json:"exchange"` // including the wait for other peers
}

// Read adds a line of a peer's script to the record, if it is a part of one.
func (r *Record) Read(peer, line string) {
	_, text, _ := strings.Cut(line, mark)
	part := *r
	part.Gradients = nil
	if json.NewDecoder(strings.NewReader(text)).Decode(&part) == nil {
		part.Peer = peer
		part.Gradients = append(r.Gradients, part.Gradients...)
		*r = part
	}
}

// perStep returns the seconds for one step of the script, or 0 if too few steps were timed.
func (r Record) perStep() float64 {
	if len(r.Steps) < 2 {
		return 0
	}
	first, last := r.Steps[0], r.Steps[len(r.Steps)-1]
	return (last.Time - first.Time) / max(last.Position-first.Position, float64(len(r.Steps)-1))
}

// mean returns the mean of a figure over the timed steps, of which there must be one.
func (r Record) mean(figure func(Step) float64) (mean float64) {
	for _, s := range r.Steps[1:] {
		mean += figure(s) / float64(len(r.Steps)-1)
	}
	return mean
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[len(sorted)/2] + sorted[(len(sorted)-1)/2]) / 2
}
