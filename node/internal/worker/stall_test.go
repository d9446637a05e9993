package worker

import (
	"testing"
	"time"
)

func TestStallLimitFollowsTheLongestStep(t *testing.T) {
	t.Parallel()
	for longest, want := range map[time.Duration]time.Duration{
		0: time.Minute, time.Millisecond: 20 * time.Second, 3 * time.Second: 30 * time.Second, time.Hour: 10 * time.Hour,
	} {
		if got := stallAfter(longest); got != want {
			t.Errorf("after steps of up to %s, a step stalls at %s, want %s", longest, got, want)
		}
	}
}
