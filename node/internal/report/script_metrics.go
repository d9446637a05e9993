package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/starling-ml/starling/observe"
)

// ScriptMetrics buffers the named values that a training script logs. Each name becomes a Prometheus series, so their
// number is limited. The zero value is ready to use.
type ScriptMetrics struct {
	mu      sync.Mutex
	names   map[string]bool
	fresh   map[string]observe.Number // not yet reported
	latest  map[string]observe.Number
	refused string // last rejected name
}

const (
	maxMetrics   = 64
	maxNameBytes = 64
)

// Record stores values. NaN is kept only for Latest, where it replaces the last number. It is safe for concurrent use.
func (f *ScriptMetrics) Record(values map[string]float64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.names == nil {
		f.names, f.fresh = map[string]bool{}, map[string]observe.Number{}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !f.names[name] && (len(f.names) >= maxMetrics || !validName(name)) {
			f.refused = name
			continue
		}
		f.names[name] = true
		if f.keep(name, values[name]); !math.IsNaN(values[name]) {
			f.fresh[name] = observe.Number(values[name])
		}
	}
}

// RecordLoss stores the loss of a block for Latest. The event log has it already.
func (f *ScriptMetrics) RecordLoss(loss float64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keep("loss", loss)
}

func (f *ScriptMetrics) keep(name string, value float64) {
	if f.latest == nil {
		f.latest = map[string]observe.Number{}
	}
	f.latest[name] = observe.Number(value)
}

// Latest returns the last value of every name, or nil if there is none.
func (f *ScriptMetrics) Latest() map[string]observe.Number {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.latest)
}

func validName(name string) bool {
	return name != "" && len(name) <= maxNameBytes &&
		!strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar })
}

// drain returns what was recorded and rejected since the last call.
func (f *ScriptMetrics) drain() (fresh map[string]observe.Number, refused string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fresh, refused = f.fresh, f.refused
	f.fresh, f.refused = map[string]observe.Number{}, ""
	return fresh, refused
}

// Flush emits the buffered metrics. Those named eval/... are also emitted as an evaluation.
func (r *Reporter) Flush(f *ScriptMetrics, step uint64) {
	fresh, refused := f.drain()
	if refused != "" {
		r.WarnLimited("W108", "trainer", fmt.Sprintf(
			"metric %.80q dropped: the limit is %d names of up to %d printable bytes", refused, maxMetrics, maxNameBytes))
	}
	if len(fresh) == 0 {
		return
	}
	r.Meter.Emit(r.Now(), observe.Figures{Step: step, Values: fresh})
	r.noteLayers(fresh)
	eval := map[string]float64{}
	for name, value := range fresh {
		if strings.HasPrefix(name, "eval/") {
			eval[name] = float64(value)
		}
	}
	if len(eval) > 0 {
		r.Meter.Emit(r.Now(), observe.Eval{Step: step, On: "own", Metrics: eval})
	}
}
