package policy

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Forecast is the rule and the wait policy of recipes that choose a quorum in every round, to maximise the value of
// the mix divided by the time until then.
//
// Arrivals are predicted from the empirical intervals between each neighbour's estimates, because a fitted normal
// distribution fails for peers that are occasionally slow. Estimates that were not waited for are measured too, and a
// silent neighbour counts as a censored observation. Otherwise stragglers would appear fast and the quorum would
// keep shrinking.
type Forecast struct {
	Plain
	Value   func(fresh int) float64 // of a mix with that many fresh estimates
	Fixed   int                     // if positive, a quorum that overrides the forecast
	CatchUp bool                    // a late peer mixes before it adds its update; used with OnTime

	quorum int
	replan protocol.Time
}

const (
	arrivalWindow = 20  // intervals remembered per neighbour (l in 1803.04209)
	drawStride    = 7   // offsets the draws of successive neighbours; coprime to arrivalWindow
	lateAfter     = 1.5 // silence, in lengths of the current round, after which a neighbour is late
	replanDivisor = 4   // a plan holds for at least the round so far divided by this
)

// arrivals are the recent intervals between a neighbour's estimates.
type arrivals struct {
	seen      bool
	last      protocol.Time
	intervals []protocol.Duration // oldest first
}

func arrivalsOf(n *engine.Neighbour) *arrivals { return engine.PerLink[arrivals](n) }

func (a *arrivals) record(now protocol.Time) {
	if a.seen {
		a.intervals = Push(a.intervals, now.Sub(a.last), arrivalWindow)
	}
	a.seen, a.last = true, now
}

// Push returns a new slice with x appended to list, cut to its last limit elements.
func Push[T any](list []T, x T, limit int) []T {
	return append(slices.Clone(list[max(0, len(list)+1-limit):]), x)
}

// remaining returns the empirical distribution of the time to the next estimate, given the silence so far. A silence
// longer than every interval is expected to last as long again.
func (a *arrivals) remaining(now protocol.Time) (left []protocol.Duration) {
	silence := now.Sub(a.last)
	for _, t := range a.intervals {
		if t > silence {
			left = append(left, t-silence)
		}
	}
	if left == nil {
		return []protocol.Duration{silence}
	}
	return left
}

// Receive records the arrival of an estimate.
func (f *Forecast) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	reason := f.Plain.Receive(m, from, message)
	if reason == "" {
		arrivalsOf(from).record(m.Now())
	}
	return reason
}

// Apply implements engine.UpdateRule.
func (f *Forecast) Apply(m *engine.Machine, done protocol.Trained) {
	if f.CatchUp {
		catchUp(m)
	}
	f.Plain.Apply(m, done)
}

// Begin chooses the quorum. Without a forecast it is half of the neighbours.
func (f *Forecast) Begin(m *engine.Machine) {
	f.quorum, f.replan = CountOrHalf(f.Fixed)(m.Degree()), protocol.Never
	times := expectedArrivals(m)
	if times == nil || f.Fixed > 0 {
		return
	}
	spent := m.Now().Sub(m.Block().Began)
	f.quorum = BestQuorum(spent, times, f.Value)
	if f.quorum > 0 {
		f.replan = m.Now().Add(max(times[f.quorum-1], spent/replanDivisor, 1))
	}
}

// Poll chooses the quorum again if the expected estimates are overdue.
func (f *Forecast) Poll(m *engine.Machine) bool {
	if m.Now() >= f.replan {
		f.Begin(m)
	}
	return m.Count((*engine.Neighbour).Fresh) >= min(max(f.quorum, m.MinInputs()), m.Degree()) || m.TimedOut()
}

// Deadline implements engine.WaitPolicy.
func (f *Forecast) Deadline(m *engine.Machine) protocol.Time { return min(f.replan, m.Timeout()) }

// BestQuorum returns the largest k that maximises value(k) / (spent + times[k-1]), or len(times) if no value is
// positive.
func BestQuorum(spent protocol.Duration, times []protocol.Duration, value func(fresh int) float64) int {
	best, highest := len(times), 0.0
	for k := len(times); k >= 0; k-- {
		took := spent
		if k > 0 {
			took += times[k-1]
		}
		if rate := value(k) / float64(max(took, 1)); rate > highest {
			best, highest = k, rate
		}
	}
	return best
}

// expectedArrivals returns the expected time to the first, second and later fresh estimates, or nil if most neighbours
// have no history. Late neighbours are omitted: their estimates are mixed on arrival, so waiting gains nothing.
func expectedArrivals(m *engine.Machine) []protocol.Duration {
	var all [][]protocol.Duration
	unknown, late := 0, 0
	for n := range m.Live() {
		switch a := arrivalsOf(n); {
		case n.Fresh():
			all = append(all, []protocol.Duration{0})
		case a.intervals == nil:
			unknown++
		case float64(m.Now()-a.last) > lateAfter*float64(m.Now()-m.Block().Began):
			late++
		default:
			all = append(all, a.remaining(m.Now()))
		}
	}
	if known := len(all) + late; known == 0 || unknown > known {
		return nil
	}
	return orderStatistics(all)
}

// orderStatistics estimates the expected order statistics of one draw from each empirical distribution.
func orderStatistics(distributions [][]protocol.Duration) []protocol.Duration {
	means, draw := make([]protocol.Duration, len(distributions)), make([]protocol.Duration, len(distributions))
	for k := range arrivalWindow {
		for j, samples := range distributions {
			draw[j] = samples[(k+j*drawStride)%len(samples)]
		}
		slices.Sort(draw)
		for i, t := range draw {
			means[i] += t
		}
	}
	for i := range means {
		means[i] /= arrivalWindow
	}
	return means
}

// Save implements engine.Checkpointer.
func (*Forecast) Save(m *engine.Machine, s *protocol.State) {
	for i, n := range m.Neighbours() {
		if a := arrivalsOf(n); a.seen {
			s.Neighbours[i].Heard = &protocol.HeardState{Last: a.last, Times: a.intervals}
		}
	}
}

// Load implements engine.Checkpointer.
func (*Forecast) Load(m *engine.Machine, s protocol.State) {
	for n, saved := range m.SavedNeighbours(s) {
		if h := saved.Heard; h != nil {
			*arrivalsOf(n) = arrivals{seen: true, last: h.Last, intervals: h.Times}
		}
	}
}

// ShiftClock implements engine.ClockShifter.
func (*Forecast) ShiftClock(m *engine.Machine, by protocol.Time) {
	for _, n := range m.Neighbours() {
		arrivalsOf(n).last += by
	}
}
