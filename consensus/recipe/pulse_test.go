package recipe

import (
	"testing"

	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
)

// The beat is the median block time, or longer if sending would take more than 0.8 of it. Local steps fill it.
func TestBeatAndStepsOfPulse(t *testing.T) {
	for _, c := range []struct {
		step, send, others protocol.Duration
		fixed              int
		beat               protocol.Duration
		steps              int
	}{
		{1000, 0, 1000, 0, 1000, 1},
		{1000, 800, 1000, 0, 1000, 1},
		{1000, 1600, 1000, 0, 2000, 2},
		{1000, 4000, 1000, 0, 5000, 5},
		{1000, 4000, 2000, 0, 5000, 5},
		{1000, 0, 2690, 0, 2690, 2},
		{1000, 0, 2700, 0, 2700, 3},
		{10_000, 4000, 1000, 0, 5000, 1},
		{10, 800_000, 10, 0, 1_000_000, 64},
		{1000, 0, 1000, 8, 8000, 8},
		{1000, 16_000, 1000, 8, 20_000, 8},
	} {
		o := Options{Recipe: "pulse", LocalSteps: c.fixed}
		m, rule := restore(o, protocol.State{Step: c.step, Send: c.send}, c.others, c.others)
		p := rule.(*pulse)
		if steps := p.Steps(m); steps != c.steps || p.beat != c.beat {
			t.Errorf("%+v: %d steps in a beat of %d", c, steps, p.beat)
		}
	}
}

func TestSlowness(t *testing.T) {
	for _, c := range []struct {
		step protocol.Duration
		most int
		want float64
	}{
		{1000, 8, 1},
		{869, 8, 0.869},
		{871, 8, 1},
		{1149, 8, 1},
		{1151, 8, 1.151},
		{5000, 8, 5},
		{9000, 8, 8},
		{100, 8, 0.125},
		{5000, 1, 1},
		{100, 1, 1},
		{5000, 4, 4},
		{0, 8, 1},
	} {
		m, _ := restore(Options{Recipe: "pulse"}, protocol.State{Step: c.step}, 1000, 1000)
		if got := policy.Slowness(m, float64(c.most)); got != c.want {
			t.Errorf("step %d, at most %d: %v, want %v", c.step, c.most, got, c.want)
		}
	}
}
