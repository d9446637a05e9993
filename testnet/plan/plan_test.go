package plan

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-ml/starling/train/pace"
)

func TestLateDependsOnTheFirstLifecycleAction(t *testing.T) {
	t.Parallel()
	p := Plan{Members: make([]Member, 4), Actions: []Action{
		{Peer: 0, Do: Join},
		{Peer: 1, Do: Slow},
		{Peer: 1, Do: Join},
		{Peer: 2, Do: Kill},
		{Peer: 2, Do: Join},
	}}
	if got, want := p.Late(), []bool{true, true, false, false}; !slices.Equal(got, want) {
		t.Errorf("Late() = %v, want %v", got, want)
	}
}

func TestSlowStartsAtTwiceTheMedian(t *testing.T) {
	t.Parallel()
	var p Plan
	for _, factor := range []float64{2, 0, 1.9, 1, 0.1} {
		p.Members = append(p.Members, Member{Compute: pace.Distribution{Step: time.Second, Factor: factor}})
	}
	if got, want := p.Slow(), []bool{true, false, false, false, false}; !slices.Equal(got, want) {
		t.Errorf("Slow() = %v, want %v", got, want)
	}
}
