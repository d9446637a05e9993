package observe

import (
	"fmt"
	"math"

	"github.com/prometheus/client_golang/prometheus"
)

// Progress is the state of a run whose train.goal is sooner. Its steps are those of the script as written.
type Progress struct {
	Step      uint64 `json:"step"`                  // the position of the run's clock
	Total     uint64 `json:"total,omitempty"`       // the position at which the run ends; 0: unknown
	Remaining Number `json:"remaining_s,omitempty"` // estimated; 0: unknown
	Speedup   Number `json:"speedup,omitempty"`     // so far, over the fastest peer alone; 0: not measured yet
	Gain      Number `json:"gain"`                  // the factor on the learning rate

	// SumBits is the width of the gradients while the peers share batches, and otherwise 0. With 32, sums are exact.
	SumBits int `json:"sum_bits,omitempty"`
	// Solo says that the fastest peer trains the script's batches by itself, and that the others stand by.
	Solo bool `json:"solo,omitempty"`

	// These limit the gain.
	CombinedSpeed Number `json:"combined_speed,omitempty"` // of the training peers, in units of the fastest
	Interval      Number `json:"exchange_steps,omitempty"` // steps between two exchanges, with their delay; 0: none yet
}

// Done reports whether the clock has reached the total.
func (p Progress) Done() bool { return p.Total > 0 && p.Step >= p.Total }

// Position formats the step and the total, as in "step 1200 of 4000 (30 %)". It shows 100 % only at the end.
func (p Progress) Position() string {
	if p.Total == 0 {
		return fmt.Sprintf("step %d", p.Step)
	}
	return fmt.Sprintf("step %d of %d (%.0f %%)", p.Step, p.Total, math.Floor(100*float64(p.Step)/float64(p.Total)))
}

// Factor formats the speed-up with at least two digits that count.
func (p Progress) Factor() string {
	if p.Speedup < 0.995 {
		return fmt.Sprintf("%#.2gx", p.Speedup)
	}
	return fmt.Sprintf("%.1fx", p.Speedup)
}

// Pace formats the remaining time and the speed-up, each after three spaces. It omits what is unknown.
func (p Progress) Pace() string {
	text := ""
	if p.Remaining > 0 {
		text = "   " + timeSpan(float64(p.Remaining)) + " left"
	}
	if p.Speedup > 0 {
		text += "   speed-up " + p.Factor()
	}
	return text
}

// method formats the line that says how the peers combine their work.
func (p Progress) method() string {
	if p.Solo {
		return "batches    the fastest peer trains alone, and the others stand by"
	}
	if p.SumBits > 0 {
		return fmt.Sprintf("batches    shared, with gradients in %d bits", p.SumBits)
	}
	return "gain       " + p.gainWithLimits()
}

// gainWithLimits formats the gain and what is known of the figures that limit it.
func (p Progress) gainWithLimits() string {
	text := fmt.Sprintf("%.2f", p.Gain)
	if p.CombinedSpeed > 0 {
		text += fmt.Sprintf("   combined speed %.1fx", p.CombinedSpeed)
	}
	if p.Interval > 0 {
		text += fmt.Sprintf("   %.1f steps per exchange", p.Interval)
	}
	return text
}

// timeSpan formats seconds in at most two units.
func timeSpan(seconds float64) string {
	const minute, hour, day = 60, 3600, 86400
	switch s := int64(math.Ceil(seconds)); {
	case s < minute:
		return fmt.Sprintf("%d s", s)
	case s < hour:
		return fmt.Sprintf("%d min %d s", s/minute, s%minute)
	case s < day:
		return fmt.Sprintf("%d h %d min", s/hour, s%hour/minute)
	default:
		return fmt.Sprintf("%d d %d h", s/day, s%day/hour)
	}
}

// SetProgress records the progress of the run in the state and the metrics.
func (m *Meter) SetProgress(p Progress) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.Progress = &p
	if m.config.Metrics != nil {
		m.config.Metrics.progress.set(p)
	}
}

// progressGauges are vectors without labels, so that a series is absent while its value is unknown.
type progressGauges struct {
	step, total, remaining, speedup, gain, speed, interval *prometheus.GaugeVec
}

func newProgressGauges(f factory) progressGauges {
	return progressGauges{
		step:      f.gauges("run_step", "Position of the run's clock, in steps of the script as written."),
		total:     f.gauges("run_total_steps", "Position at which the run ends."),
		remaining: f.gauges("run_remaining_seconds", "Estimated time until the run ends."),
		speedup:   f.gauges("run_speedup_ratio", "Time that the fastest peer alone would have needed, over the time taken."),
		gain:      f.gauges("run_gain_ratio", "Factor on the script's learning rate."),
		speed:     f.gauges("run_combined_speed_ratio", "Speed of all training peers, in units of the fastest."),
		interval:  f.gauges("run_exchange_steps", "Steps between two exchanges of the model, including their delay."),
	}
}

func (g progressGauges) set(p Progress) {
	set := func(gauge *prometheus.GaugeVec, value Number, known bool) {
		if known {
			gauge.WithLabelValues().Set(float64(value))
		} else {
			gauge.Reset()
		}
	}
	set(g.step, Number(p.Step), true)
	set(g.total, Number(p.Total), p.Total > 0)
	set(g.remaining, p.Remaining, p.Remaining > 0 || p.Done())
	set(g.speedup, p.Speedup, p.Speedup > 0)
	set(g.gain, p.Gain, true)
	set(g.speed, p.CombinedSpeed, p.CombinedSpeed > 0)
	set(g.interval, p.Interval, p.Interval > 0)
}
