package engine

import (
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestMedianIsTheUpperOne(t *testing.T) {
	for _, c := range []struct {
		own    protocol.Duration
		others []protocol.Duration
		want   protocol.Duration
	}{
		{0, nil, 0},
		{7, nil, 7},
		{0, []protocol.Duration{7}, 7},
		{1, []protocol.Duration{5}, 5},
		{9, []protocol.Duration{1, 2}, 2},
		{1, []protocol.Duration{2, 3, 4}, 3},
		{10, []protocol.Duration{1, 0, 0, 0}, 10},
		{3, []protocol.Duration{3, 3, 30, 30}, 3},
	} {
		m := newMachine(5, Settings{})
		m.timing.Step = c.own
		for i, s := range c.others {
			m.view.neighbours[i].StepTime = s
		}
		if got := m.MedianStep(); got != c.want {
			t.Errorf("%d and %v: %d, want %d", c.own, c.others, got, c.want)
		}
		if len(c.others) == 4 {
			m.view.neighbours[1].Live = false
			if got := m.MedianStep(); c.own == 3 && got != 30 {
				t.Errorf("with one neighbour down: %d, want 30", got)
			}
		}
	}
}

// The first measurement counts in full, later ones a fifth.
func TestTimesAreAveraged(t *testing.T) {
	var p Timing
	p.recordBlock(4000, 4, false)
	if p.Step != 1000 {
		t.Errorf("first: %d", p.Step)
	}
	p.recordBlock(2000, 1, false)
	if p.Step != 1200 {
		t.Errorf("second: %d", p.Step)
	}
	p.recordBlock(9000, 0, false)
	p.recordBlock(0, 5, false)
	if p.Step != 1200 {
		t.Errorf("an empty or untimed block changed the step time to %d", p.Step)
	}
	m := newMachine(1, Settings{})
	m.Step(0, protocol.MixTook{Duration: 100})
	m.Step(0, protocol.MixTook{})
	if m.timing.Mix != 80 {
		t.Errorf("mix: %d", m.timing.Mix)
	}
}
