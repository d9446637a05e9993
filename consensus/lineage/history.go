package lineage

import (
	"math"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Unlimited is the tolerance of a peer that never takes a model of its own lineage.
const Unlimited = protocol.MaxLead

// Peers that start within seconds of each other may each train alone before they meet. Such a lineage is given up for
// another. It becomes established after establishTime of training, or if a checkpoint of resumedLength steps is
// resumed.
const (
	establishTime = 30 * protocol.Second
	resumedLength = 200
)

// History follows the model of one peer.
type History struct {
	state protocol.LineageState
	rest  float64 // the fraction of a step that the length lacks

	rate       float64       // see protocol.Lineage.Rate
	markedAt   protocol.Time // when the measurement of the rate began
	markLength uint64

	fetched    bool // and neither trained nor mixed since
	fetchBegan protocol.Time
}

// Found begins a lineage with the peer's own weights.
func Found(id uint64) *History { return &History{state: protocol.LineageState{ID: id}} }

// Restore continues the history in a checkpoint. One without a lineage begins the untracked lineage id, with its steps
// as the length. signs are those of its model, or 0.
func Restore(s protocol.State, id, signs uint64) *History {
	h := &History{state: protocol.LineageState{
		ID: id, Length: s.Steps, Time: s.Step.Times(float64(min(s.Steps, resumedLength))), Untracked: true, Signs: signs,
	}}
	if s.Lineage != nil && s.Lineage.ID != 0 {
		h.state = *s.Lineage
	}
	h.Reached(0, 0)
	h.state.Established = h.state.Established || h.state.Length >= resumedLength
	return h
}

// Inherit returns the history of a model that was fetched from a donor with the given report.
func Inherit(donor protocol.Lineage, began protocol.Time) *History {
	return &History{
		state: protocol.LineageState{
			ID: donor.ID, Length: donor.Length, Established: donor.Established, Untracked: donor.Untracked,
			Signs: donor.Signs,
		},
		rate: donor.Rate, fetchBegan: began, fetched: true,
	}
}

// Valid reports whether all numbers of a report are within their ranges.
func Valid(r protocol.Lineage) bool {
	return max(r.Length, r.Steps, r.Tolerance) <= protocol.MaxLead &&
		r.Rate >= 0 && r.Rate <= protocol.MaxLead && r.Position >= 0 && r.Position <= protocol.MaxPosition
}

// State returns what Restore needs.
func (h *History) State() protocol.LineageState { return h.state }

// Trained records a block of this peer that took the given time. Each of its steps adds share to the length.
func (h *History) Trained(now protocol.Time, steps int, share float64, took protocol.Duration) {
	h.state.Alone += uint64(steps)
	if h.state.Time += took; steps > 0 {
		h.fetched = false
	}
	whole, rest := math.Modf(h.rest + float64(share*float64(steps)))
	h.rest = rest
	h.Reached(now, h.state.Length+uint64(whole))
}

// Mixed records a mix with the estimate of a neighbour, of which r is the latest report.
func (h *History) Mixed(r protocol.Lineage) {
	s := &h.state
	s.Alone, h.fetched = 0, false
	s.Established = s.Established || r.Established
	if !s.Untracked && (r.Untracked || r.ID == 0) {
		s.Untracked, s.Signs = true, r.Signs
	}
}

// Reached records that the model holds the training of a neighbour, or of the run's clock, up to the given length.
func (h *History) Reached(now protocol.Time, length uint64) {
	s := &h.state
	s.Length = min(max(s.Length, length), protocol.MaxLead)
	if h.markedAt == 0 {
		h.markedAt, h.markLength = now, s.Length
	}
	s.Established = s.Established || s.Time >= establishTime && s.Length >= minLead
	if now.Sub(h.markedAt) >= protocol.Second {
		h.rate = max(h.rate, h.growth(now))
		h.markedAt, h.markLength = now, s.Length
	}
}

// Place is Reached for a length that may also fall, as the position of a model does.
func (h *History) Place(now protocol.Time, length uint64) {
	h.state.Length = 0
	h.markLength = min(h.markLength, length)
	h.Reached(now, length)
}

// growth returns the growth of the length per second since the mark.
func (h *History) growth(now protocol.Time) float64 {
	return float64(h.state.Length-h.markLength) / seconds(max(now.Sub(h.markedAt), 1))
}

// Situation is what a peer's tolerance depends on besides its history.
type Situation struct {
	Recovers bool // it makes up for a small lead without a fetch, through its other neighbours or its recipe
	Keeps    bool // it takes no model of its own lineage
	Placed   bool // its model has a position, so the test for lagging that applies during the run also applies here
}

// Report describes the model.
func (h *History) Report(now protocol.Time, at Situation) protocol.Lineage {
	s := &h.state
	rate := h.rate
	if rate == 0 && h.markedAt > 0 {
		rate = h.growth(now)
	}
	return protocol.Lineage{
		ID: s.ID, Length: s.Length, Tolerance: h.tolerance(now, at), Rate: min(rate, protocol.MaxLead),
		Established: s.Established, Solitary: !at.Keeps && s.Alone > max(s.Length/2, minLead),
		Untracked: s.Untracked, Signs: s.Signs,
	}
}

// tolerance returns the lead of a neighbour up to which averaging is better than taking its model. A peer that has
// trained alone has progress to contribute, unless the neighbour has clearly more.
func (h *History) tolerance(now protocol.Time, at Situation) uint64 {
	const aloneShare = 4
	s := &h.state
	lead := max(minLead, s.Alone/aloneShare)
	switch {
	case at.Keeps:
		return Unlimited
	case at.Placed:
		period := s.Alone
		if at.Recovers {
			period = s.Length
		}
		lead = max(minLead, uint64(health.MaxLead(float64(s.Length), 0, float64(period))))
	case at.Recovers:
		lead = max(lead, s.Length/leadShare)
	}
	// The run went on during the fetch, and would do so during another. A peer that has not trained since then
	// continues from its neighbours' estimates anyway.
	if h.fetched {
		const margin = 4
		missed := margin * h.rate * seconds(now.Sub(h.fetchBegan))
		if s.Length < minLead { // the donor had hardly begun, and did not know its rate
			missed = Unlimited
		}
		lead += uint64(min(missed, Unlimited))
	}
	return min(lead, Unlimited-1)
}

func seconds(d protocol.Duration) float64 { return float64(d) / float64(protocol.Second) }
