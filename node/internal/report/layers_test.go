package report

import (
	"fmt"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/observe"
)

func TestEachNumberOfResidentLayersIsPrintedOnce(t *testing.T) {
	t.Parallel()
	var said []string
	r := New(Config{
		Agent: &config.Config{Name: "a"}, Meter: observe.NewMeter(observe.MeterConfig{}),
		Now: func() consensus.Time { return 0 },
		Say: func(format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) },
	})
	var metrics ScriptMetrics
	for step, resident := range []float64{8, 8, 6} {
		metrics.Record(map[string]float64{"accuracy": 0.5})
		r.Flush(&metrics, uint64(step))
		metrics.Record(map[string]float64{
			"memory/layers": 32, "memory/resident_layers": resident,
			"memory/peak_bytes": 5.1e9 + 1e8*float64(step), "memory/reading_ratio": 0.25,
		})
		r.Flush(&metrics, uint64(step))
	}
	want := []string{
		"memory     a has 8 of 32 layers on its device; peak 5.1 GB, reading for 25 % of the time",
		"memory     a has 6 of 32 layers on its device; peak 5.3 GB, reading for 25 % of the time",
	}
	if !slices.Equal(said, want) {
		t.Errorf("got %q, want %q", said, want)
	}
}
