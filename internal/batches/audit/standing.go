package audit

// Span is a range of steps, counted from 1. The zero Span is empty.
type Span struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// Union returns the shortest span that has the steps of both.
func (s Span) Union(other Span) Span {
	switch {
	case s == Span{}:
		return other
	case other == Span{}:
		return s
	}
	return Span{First: min(s.First, other.First), Last: max(s.Last, other.Last)}
}

// Standing is what the audits have shown about one trainer.
//
// A single difference excludes no trainer, because rounding may now and then flip an activation or choose another
// expert. The trainer's work in that step is discarded, and the next steps are audited until the doubt is resolved.
type Standing struct {
	Best     Outcome  `json:",omitempty"` // of its audits, without Differs
	Tries    int      `json:",omitempty"` // its first audits, up to maxTries
	Doubt    int      `json:",omitempty"`
	Lapses   int      `json:",omitempty"` // the batches in which it has had other data
	Surprise Surprise `json:",omitempty"` // the greatest since its last audit
	Fault    Finding  `json:",omitzero"`  // the last difference
	Spoiled  Span     `json:",omitzero"`  // the sums that it has contributed to since it was last found right
}

const (
	// A difference adds strike to the doubt, and any other audit takes 1 away. Three in a row therefore reach maxDoubt.
	strike, maxDoubt = 2, 5
	// maxLapses has no such decay, because rounding explains no other data.
	maxLapses = 3
	// maxTries bounds the first audits, which may all overflow.
	maxTries = 4
)

// Valid reports whether all numbers are within their limits.
func (s Standing) Valid() bool {
	return min(s.Tries, s.Doubt, s.Lapses) >= 0 && s.Fault.Distance >= 0 && s.Fault.Distance <= maxDistance &&
		s.Spoiled.First <= s.Spoiled.Last
}

// IsExcluded reports whether the trainer's gradients no longer count. That lasts as long as its process.
func (s Standing) IsExcluded() bool { return s.Doubt >= maxDoubt || s.Lapses >= maxLapses }

// IsDoubted reports whether the next step must be audited for its sake.
func (s Standing) IsDoubted() bool { return s.Doubt > 0 && !s.IsExcluded() }

// IsNew reports whether it must be audited before it contributes.
func (s Standing) IsNew() bool { return s.Best == Unknown && s.Tries < maxTries && !s.IsExcluded() }

// Note records an audit of the trainer, or a difference in its data. A difference that is not binding, because too few
// peers have voted, only raises a doubt.
func (s *Standing) Note(f Finding, isBinding bool) {
	if s.IsExcluded() {
		return
	}
	s.Tries = min(s.Tries+1, maxTries)
	s.Surprise = Usual
	switch {
	case f.Outcome != Differs:
		s.Best = max(s.Best, f.Outcome)
		s.Doubt = max(s.Doubt-1, 0)
	case !isBinding:
		s.Suspect()
	default:
		s.Doubt += strike
		s.Fault = f
		if f.Subject == Data {
			s.Lapses++
		}
	}
	if f.Outcome == Agrees && s.Doubt == 0 {
		s.Spoiled = Span{}
	}
}

// Suspect asks for an audit of the next step.
func (s *Standing) Suspect() { s.Doubt = max(s.Doubt, 1) }

// Record says what has been checked in the sums that have led to a state. A script stores it with that state.
type Record struct {
	Audits    int  `json:"audits"`
	Unchecked int  `json:"unchecked"` // sums with a gradient of a trainer that no audit has confirmed, then or since
	IsDoubted bool `json:"doubted"`   // a difference has been neither confirmed nor cleared
	HasFailed bool `json:"failed"`    // a trainer has been excluded
	Spoiled   Span `json:"spoiled"`   // by such trainers, perhaps

	// These make a sum differ from one machine's step in ways that no audit sees.
	IsDeclared   bool `json:"declared"`   // rows were divided without a trial, because the user has declared the loss
	HasBatchNorm bool `json:"batch_norm"` // such layers have seen only the rows of their peer
}
