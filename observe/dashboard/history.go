package dashboard

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"

	"github.com/starling-ml/starling/internal/layers"
	"github.com/starling-ml/starling/observe"
)

// Limits of the history, which takes at most about 6 MB.
const (
	maxPoints     = 600 // per curve; even
	maxCharts     = 96
	maxPeerCurves = 2048
	// foreignCharts is the number of charts above which only the agent's own figures add more.
	foreignCharts = 24
)

// history holds the curves of a whole run. When they reach maxPoints, it averages each pair of points, and from then
// on averages twice as many samples into one point.
type history struct {
	times      curve
	steps      curve  // the run's step at each time
	step       uint64 // the highest so far
	charts     map[string]*chart
	peerCurves int
	halvings   int
	modelTime  float64
	pending    int // samples in the last point
}

// chart holds the curves of one metric.
type chart struct {
	mean, low, high, model curve
	peers                  map[string]*curve
}

// curve has a value for each time, or NaN. It may end early.
type curve struct {
	points  figures
	samples int // in the last point
}

var none = figure(math.NaN())

// add averages a value into the point with the given index, which must be the last or a later one.
func (c *curve) add(index int, value float64) {
	if x := float64(float32(value)); math.IsNaN(x) || math.IsInf(x, 0) {
		return
	}
	for len(c.points) <= index {
		c.points, c.samples = append(c.points, none), 0
	}
	if c.samples++; c.samples > 1 {
		mean := float64(c.points[index])
		value = mean + (value-mean)/float64(c.samples)
	}
	c.points[index] = figure(value)
}

// halve replaces each pair of points by its mean.
func (c *curve) halve() {
	var half curve
	for i, value := range c.points {
		half.add(i/2, float64(value))
	}
	c.points = half.points
}

// from returns a copy of the points from an index on.
func (c *curve) from(index int) figures { return slices.Clone(c.points[min(index, len(c.points)):]) }

func (h *history) add(s Sample, rows []row) {
	index := h.advance()
	h.times.add(index, s.Time)
	h.step = max(h.step, s.step())
	h.steps.add(index, float64(h.step))
	for name, value := range s.Model {
		if c := h.chart(name, maxCharts); c != nil && (s.ModelTime != h.modelTime || c.model.points == nil) {
			c.model.add(index, float64(value))
		}
	}
	h.modelTime = s.ModelTime
	all := map[*chart][]float64{}
	// Peers that share batches have equal values, but those of the others arrive late. A mean would blur the curve.
	common := map[*chart][]float64{}
	for _, r := range rows {
		for name, value := range r.values {
			if layers.IsFigure(name) { // the table of peers has them
				continue
			}
			limit := foreignCharts
			if r.Self || name == observe.LossValue || name == observe.AccuracyValue {
				limit = maxCharts
			}
			c, x := h.chart(name, limit), float64(value)
			if _, score := s.Model[name]; score && !s.Scored || c == nil || math.IsNaN(x) || math.IsInf(x, 0) {
				continue
			}
			all[c] = append(all[c], x)
			if r.Self && s.sharesBatches() && name != waitingChart {
				common[c] = []float64{x}
			}
			if c.peers[r.Peer] == nil && h.peerCurves < maxPeerCurves {
				c.peers[r.Peer], h.peerCurves = &curve{}, h.peerCurves+1
			}
			if own := c.peers[r.Peer]; own != nil {
				own.add(index, x)
			}
		}
	}
	maps.Copy(all, common)
	for c, values := range all {
		sum := 0.0
		for _, x := range values {
			sum += x
		}
		c.mean.add(index, sum/float64(len(values)))
		c.low.add(index, slices.Min(values))
		c.high.add(index, slices.Max(values))
	}
}

// step returns the position of the run's clock or, if it has none, the step of the peer that is furthest.
func (s Sample) step() (step uint64) {
	if s.Progress != nil {
		return s.Progress.Step
	}
	for i := range s.Peers {
		step = max(step, s.Peers[i].Step)
	}
	return step
}

// advance returns the index of the point that takes the next sample.
func (h *history) advance() int {
	if h.pending > 0 && h.pending < 1<<h.halvings {
		h.pending++
		return len(h.times.points) - 1
	}
	if len(h.times.points) == maxPoints {
		h.halvings++
		h.times.halve()
		h.steps.halve()
		for _, c := range h.charts {
			for _, one := range slices.AppendSeq([]*curve{&c.mean, &c.low, &c.high, &c.model}, maps.Values(c.peers)) {
				one.halve()
			}
		}
	}
	h.pending = 1
	return len(h.times.points)
}

// chart returns the chart with a name. It adds one unless there are limit charts already, and then returns nil.
func (h *history) chart(name string, limit int) *chart {
	if h.charts == nil {
		h.charts = map[string]*chart{}
	}
	if h.charts[name] == nil && len(h.charts) < limit {
		h.charts[name] = &chart{peers: map[string]*curve{}}
	}
	return h.charts[name]
}

// forget drops the curves of some peers.
func (h *history) forget(peers []string) {
	for _, peer := range peers {
		for _, c := range h.charts {
			if c.peers[peer] != nil {
				delete(c.peers, peer)
				h.peerCurves--
			}
		}
	}
}

// figures is a list of numbers for the page.
type figures []figure

// MarshalJSON implements json.Marshaler. It is several times faster than a call for each element.
func (f figures) MarshalJSON() ([]byte, error) {
	text := append(make([]byte, 0, 8*len(f)+2), '[')
	for i, value := range f {
		if i > 0 {
			text = append(text, ',')
		}
		text = value.append(text)
	}
	return append(text, ']'), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *figures) UnmarshalJSON(text []byte) error {
	var values []*figure
	if err := json.Unmarshal(text, &values); err != nil {
		return err
	}
	*f = make(figures, len(values))
	for i, value := range values {
		(*f)[i] = *cmp.Or(value, &none)
	}
	return nil
}

// historyMessage replaces a page's points from an index on. If From is 0, it replaces the whole history.
type historyMessage struct {
	From   int                  `json:"from"`
	Times  figures              `json:"t"`
	Steps  figures              `json:"steps"`
	Charts map[string]chartView `json:"charts"`
}

type chartView struct {
	Mean  figures            `json:"mean,omitempty"`
	Low   figures            `json:"low,omitempty"`
	High  figures            `json:"high,omitempty"`
	Model figures            `json:"model,omitempty"`
	Peers map[string]figures `json:"peers,omitempty"`
}

// since returns the points from an index on, with the curves of the given peers.
func (h *history) since(from int, peers []string) historyMessage {
	m := historyMessage{
		From: from, Times: h.times.from(from), Steps: h.steps.from(from),
		Charts: make(map[string]chartView, len(h.charts)),
	}
	for name, c := range h.charts {
		view := chartView{
			Mean: c.mean.from(from), Low: c.low.from(from), High: c.high.from(from), Model: c.model.from(from),
			Peers: map[string]figures{},
		}
		for _, peer := range peers {
			if own := c.peers[peer]; own != nil {
				view.Peers[peer] = own.from(from)
			}
		}
		m.Charts[name] = view
	}
	return m
}

// earlierRun holds the scores of the average model in a run that has ended.
type earlierRun struct {
	Label  string             `json:"label"`
	Times  figures            `json:"t"`
	Steps  figures            `json:"steps"`
	Curves map[string]figures `json:"curves"`
}

// modelCurves returns the curves of the average model, if there are any.
func (h *history) modelCurves(label string) (earlierRun, bool) {
	run := earlierRun{Label: label, Times: h.times.points, Steps: h.steps.points, Curves: map[string]figures{}}
	for name, c := range h.charts {
		if len(c.model.points) > 1 {
			run.Curves[name] = c.model.points
		}
	}
	return run, len(run.Curves) > 0
}
