package node

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/starling-ml/starling/observe"
)

// ScriptMetrics buffers the named values that a training script logs. Each name becomes a Prometheus series, so their
// number is limited. The zero value is ready to use.
type figures struct {
	mu      sync.Mutex
	names   map[string]bool
	fresh   map[string]observe.Number // not yet reported
	refused string                    // last rejected name
}

const (
	maxMetrics   = 64
	maxNameBytes = 64
)

// Record stores values. It is safe for concurrent use.
func (f *figures) Record(values map[string]float64) {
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
		f.names[name], f.fresh[name] = true, observe.Number(values[name])
	}
}

func validName(name string) bool {
	return name != "" && len(name) <= maxNameBytes &&
		!strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar })
}

// drain returns what was recorded and rejected since the last call.
func (f *figures) drain() (fresh map[string]observe.Number, refused string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fresh, refused = f.fresh, f.refused
	f.fresh, f.refused = map[string]observe.Number{}, ""
	return fresh, refused
}

// Flush emits the buffered metrics. Those named eval/... are also emitted as an evaluation.
func (l *loop) figured() {
	fresh, refused := l.figures.drain()
	if refused != "" && l.meter.Warn(l.now(), "W108", refused) {
		l.options.Say("trainer    the figure %.80q is left out: a run has at most %d, with names of up to %d printable bytes",
			refused, maxMetrics, maxNameBytes)
	}
	if len(fresh) == 0 {
		return
	}
	l.meter.Emit(l.now(), observe.Figures{Step: l.machine.Steps(), Values: fresh})
	eval := map[string]float64{}
	for name, value := range fresh {
		if strings.HasPrefix(name, "eval/") {
			eval[name] = float64(value)
		}
	}
	if len(eval) > 0 {
		l.meter.Emit(l.now(), observe.Eval{Step: l.machine.Steps(), On: "own", Metrics: eval})
	}
}
