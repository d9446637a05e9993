//go:build unix

package script

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/train/remote"
)

func TestOnlyProgressResetsTheCountOfRestarts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		from, steps []int // of each start
		cannotSkip  bool
		lacksTotal  bool
		wantError   int // the start whose error the user sees
	}{
		"it repeats its steps":       {from: []int{0, 0}, steps: []int{9, 9}, wantError: 1},
		"it advances once":           {from: []int{0, 5, 5}, steps: []int{9, 9, 9}, wantError: 2},
		"only the others advance":    {from: []int{0, 100}, steps: []int{9, 1}, wantError: 1},
		"it has no total":            {from: []int{0, 9}, steps: []int{9, 9}, lacksTotal: true, wantError: 1},
		"its loop could not go back": {from: []int{0}, steps: []int{9}, cannotSkip: true, wantError: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			started, starts := make(chan *Supervisor, 1), 0
			train := func() {
				s := <-started
				defer func() { started <- s }()
				if starts++; starts > len(c.from) {
					return
				}
				for i := range c.steps[starts-1] {
					done := remote.Step{Steps: 1, Batch: remote.Batch{CannotSkip: c.cannotSkip}}
					if !c.lacksTotal {
						done.Total = 1000
					}
					s.MarkTrained(float64(c.from[starts-1]+i+1), done)
				}
			}
			const script = `echo >>"$0"; echo "KeyError: $(($(wc -l <"$0")))" >&2; exit 1`
			worker := config.Worker{Command: []string{"sh", "-c", script, filepath.Join(t.TempDir(), "starts")}, Restarts: 1}
			s := Start(Config{Worker: worker, BeforeStart: train}, "", nil, t.Logf)
			started <- s
			s.SetResumed(false)
			exit := <-s.Exited()
			want := fmt.Sprintf("KeyError: %d", c.wantError)
			text := exit.Err.Error()
			if starts != len(c.from) || !strings.HasSuffix(text, want) || notice.CauseIn(text) != want {
				t.Errorf("after %d starts: %v", starts, exit.Err)
			}
		})
	}
}

func TestTheCheckpointsOfAnotherAgentShowProgress(t *testing.T) {
	t.Parallel()
	saved := 0
	s := Supervisor{config: Config{SavedSteps: func() int { return saved }}}
	for _, start := range []struct {
		saved  int
		length time.Duration
		want   bool
	}{{50, time.Hour, true}, {50, time.Hour, false}, {60, time.Second, false}, {70, time.Hour, true}} {
		saved = start.saved
		if got := s.hasProgressed(start.length); got != start.want {
			t.Errorf("%+v: got %t", start, got)
		}
	}
}
