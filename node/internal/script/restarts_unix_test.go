//go:build unix

package script

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/train/remote"
)

func TestOnlyProgressResetsTheCountOfRestarts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		from, steps []int // of each start
		cannotSkip  bool
		wantError   int // the start whose error the user sees
	}{
		"it repeats its steps":       {from: []int{0, 0}, steps: []int{9, 9}, wantError: 1},
		"it advances once":           {from: []int{0, 5, 5}, steps: []int{9, 9, 9}, wantError: 2},
		"only the others advance":    {from: []int{0, 100}, steps: []int{9, 1}, wantError: 1},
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
	saved, starts := []int{50, 60, 70, 70}, 0 // before the first start, and after each
	s := Start(Config{
		Worker:      config.Worker{Command: []string{"false"}, Restarts: 1},
		BeforeStart: func() { starts++ },
		SavedSteps:  func() int { return saved[starts] },
	}, "", nil, t.Logf)
	s.SetResumed(false)
	if exit := <-s.Exited(); starts != 3 {
		t.Errorf("after %d starts: %v", starts, exit.Err)
	}
}
