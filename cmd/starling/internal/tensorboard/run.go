package tensorboard

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet/eventlog"
)

// run converts the events of one peer, or of a testnet's journal, into one TensorBoard run.
type run struct {
	file    eventFile
	wanted  bool     // the filter selects it
	points  bool     // it has at least one point
	testnet *testnet // nil for an agent

	start   int64            // time of the last run.start, in Unix nanoseconds
	lastSeq map[int64]uint64 // by start
	ended   bool

	span, waited float64    // seconds in the windows since the last one with a step
	distance     float64    // the latest in those windows, or NaN
	progress     []position // only in a testnet
}

// position is a peer's step count at a time.
type position struct {
	at   time.Time
	step uint64
}

// isNew reports whether the line is read for the first time. Each rotated file begins with a copy of run.start, and
// seq begins again at each start.
func (r *run) isNew(line *eventlog.Line) bool {
	if line.Kind == "run.start" {
		r.start = line.Stamp.UnixNano()
	}
	if line.Seq <= r.lastSeq[r.start] {
		return false
	}
	r.lastSeq[r.start] = line.Seq
	return true
}

// add converts one line. It skips a line whose fields have the wrong types.
func (r *run) add(line *eventlog.Line) {
	switch line.Kind {
	case "run.start", "run.end":
		var body struct{ Steps uint64 }
		if json.Unmarshal(line.Raw, &body) != nil {
			return
		}
		r.reach(line.Stamp, body.Steps)
		if r.ended = line.Kind == "run.end"; !r.ended {
			r.span, r.waited, r.distance = 0, 0, math.NaN()
			// A killed agent repeats the steps after its checkpoint.
			r.write(sessionStart(line.Stamp, body.Steps+min(body.Steps, 1)))
		}
	case "window":
		r.addWindow(line)
	case "eval":
		r.addEval(line)
	case "figures":
		r.addFigures(line)
	}
}

// addWindow writes a point for each window with a step. TensorBoard keeps one point per step, so a window without
// steps counts towards the next.
func (r *run) addWindow(line *eventlog.Line) {
	none := observe.Number(math.NaN())
	w := observe.Window{Loss: none, Distance: none}
	if json.Unmarshal(line.Raw, &w) != nil {
		return
	}
	r.span, r.waited = r.span+float64(w.Span), r.waited+float64(w.Wait)
	if !math.IsNaN(float64(w.Distance)) {
		r.distance = float64(w.Distance)
	}
	if w.Steps <= 0 {
		if n := len(r.progress); n > 0 {
			r.reach(line.Stamp, r.progress[n-1].step) // w.Step is 0 until the first step after a restart
		}
		return
	}
	values := map[string]float64{
		"train/loss":              float64(w.Loss),
		"train/steps_per_second":  float64(w.Steps) / r.span,
		"mesh/waiting_ratio":      min(1, r.waited/r.span), // a wait counts in the window in which it ends
		"mesh/consensus_distance": r.distance,
	}
	for tag, value := range values {
		if math.IsNaN(value) || math.IsInf(value, 0) {
			delete(values, tag)
		}
	}
	r.span, r.waited, r.distance = 0, 0, math.NaN()
	r.reach(line.Stamp, w.Step)
	r.writeScalars(line.Stamp, w.Step, values)
}

func (r *run) addEval(line *eventlog.Line) {
	var body struct {
		Step uint64
		On   string
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(line.Raw, &body) != nil || json.Unmarshal(line.Raw, &fields) != nil {
		return
	}
	values := map[string]float64{}
	for name, text := range fields {
		var value observe.Number
		if strings.HasPrefix(name, "eval/") && json.Unmarshal(text, &value) == nil {
			values[name] = float64(value)
		}
	}
	if body.On == "mean" && body.Step == 0 && r.testnet != nil {
		r.testnet.pending = append(r.testnet.pending, evaluation{r, line.Stamp, values})
		return
	}
	r.writeScalars(line.Stamp, body.Step, values)
}

func (r *run) addFigures(line *eventlog.Line) {
	var body observe.Figures
	if json.Unmarshal(line.Raw, &body) != nil {
		return
	}
	values := map[string]float64{}
	for name, value := range body.Values {
		if !strings.HasPrefix(name, "eval/") { // the agent also logs those as an evaluation
			values["figures/"+name] = float64(value)
		}
	}
	r.writeScalars(line.Stamp, body.Step, values)
}

func (r *run) writeScalars(at time.Time, step uint64, values map[string]float64) {
	if len(values) > 0 && r.wanted {
		r.points = true
		r.write(scalars(at, step, values))
	}
}

func (r *run) write(e event) {
	if r.wanted {
		r.file.pending = append(r.file.pending, e)
	}
}

// reach records the step count at a time.
func (r *run) reach(at time.Time, step uint64) {
	if r.testnet != nil {
		r.progress = append(r.progress, position{at, step})
	}
}

// stepAt interpolates the step count at a time.
func (r *run) stepAt(at time.Time) float64 {
	i, _ := slices.BinarySearchFunc(r.progress, at, func(p position, t time.Time) int { return p.at.Compare(t) })
	if i == 0 {
		return 0
	}
	before := r.progress[i-1]
	if i == len(r.progress) {
		return float64(before.step)
	}
	after := r.progress[i]
	share := float64(at.Sub(before.at)) / float64(after.at.Sub(before.at))
	return float64(before.step) + share*(float64(after.step)-float64(before.step))
}

// testnet assigns steps to the evaluations of the average model, for which the journal has only times.
type testnet struct {
	peers   []*run
	pending []evaluation
	step    uint64 // of the last evaluation
}

// evaluation is a score of the average model.
type evaluation struct {
	journal *run
	at      time.Time
	values  map[string]float64
}

// maxLag is how far a peer's log may be behind the newest before the peer counts as stopped.
const maxLag = 30 * time.Second

// release writes the evaluations whose time the peers' logs have reached, or all of them. Their step is the mean of
// the peers' steps. It never decreases, because TensorBoard would discard the earlier points.
func (t *testnet) release(all bool) {
	for ; len(t.pending) > 0 && (all || t.reached(t.pending[0])); t.pending = t.pending[1:] {
		e, sum := t.pending[0], 0.0
		for _, peer := range t.peers {
			sum += peer.stepAt(e.at)
		}
		if len(t.peers) == 0 {
			t.step++ // only the journal was kept
		} else {
			t.step = max(t.step, uint64(math.Round(sum/float64(len(t.peers)))))
		}
		e.journal.writeScalars(e.at, t.step, e.values)
	}
}

func (t *testnet) reached(e evaluation) bool {
	all := len(t.peers) > 0
	for _, peer := range t.peers {
		var last time.Time
		if n := len(peer.progress); n > 0 {
			last = peer.progress[n-1].at
		}
		if last.Sub(e.at) > maxLag {
			return true
		}
		all = all && (peer.ended || !last.Before(e.at))
	}
	return all || e.journal.ended
}
