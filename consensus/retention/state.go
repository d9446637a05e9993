package retention

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Names of the guard's vectors in a checkpoint.
const (
	meanVector   = "retention/mean"
	sumVector    = "retention/sum"
	anchorVector = "retention/anchor"
)

// Save adds the guard's state to s. It adds nothing unless the guard has measured high drift.
func (r *Guard) Save(s *protocol.State) {
	if !r.skewed() {
		return
	}
	if r.mean != nil {
		s.SetVector(meanVector, vec.Clone(r.mean))
		s.SetVector(sumVector, vec.Clone(r.sum))
	}
	if len(r.anchor) > 0 {
		s.SetVector(anchorVector, r.anchor)
	}
	s.Retention = &protocol.RetentionState{
		Together: r.together, Lead: r.lead, AnchorAge: r.anchorAge, Finished: slices.Clone(r.finished),
		Survival: r.survival + r.credit,
	}
}

// Restore loads what Save has added to s, for a model of the given size. It ignores an incomplete state. In place, the
// restored parameters become the anchor.
func (r *Guard) Restore(s protocol.State, params int) {
	saved := s.Retention
	if saved == nil || r.config.Disabled {
		return
	}
	if !r.config.InPlace {
		mean, sum, anchor := s.Vectors[meanVector], s.Vectors[sumVector], s.Vectors[anchorVector]
		if len(mean) != params || len(sum) != params || anchor != nil && len(anchor) != params {
			return
		}
		r.mean, r.sum, r.anchor = vec.Clone(mean), vec.Clone(sum), anchor
	}
	r.together, r.lead, r.anchorAge, r.finished = saved.Together, saved.Lead, saved.AnchorAge, slices.Clone(saved.Finished)
	r.survival, r.measured, r.high = saved.Survival, int(min(saved.Together, 1<<30)), true
}
