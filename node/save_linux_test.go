package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/capacity"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// Two checkpoints and another file fill a real file system. Periodic checkpoints fail, and the final one replaces the
// older of the two, however the run ends.
func TestTheLastModelReplacesAnOlderCheckpoint(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	if !testkit.MayMount(t) {
		return
	}
	endings := map[string]func(*testing.T, *scriptedPeer){
		"stopped": func(t *testing.T, a *scriptedPeer) { a.end(t) },
		"script left": func(t *testing.T, a *scriptedPeer) {
			check(t, a.script.Bye(true, ""))
			a.stop(t)
		},
	}
	body := tensor.Spec{Name: "body", Shape: []int{1 << 19}, Type: tensor.F32}
	for _, recipe := range []settings.Recipe{"dpsgd", "trickle"} {
		for name, end := range endings {
			t.Run(string(recipe)+" "+name, func(t *testing.T) {
				c := attachConfig(t, "a")
				dir, filler := testkit.FullDisk(t, "32m", 0)
				c.Train.Recipe, c.Checkpoint.Dir, c.Checkpoint.Keep = recipe, settings.Path(dir), 3
				every := c.Checkpoint.Every
				c.Checkpoint.Every = settings.Duration(time.Hour)
				for range 2 {
					a := startScripted(t, c, remote.Shared, 1, body)
					a.script.step()
					a.end(t)
				}
				before, err := checkpoint.Find(dir)
				check(t, err)
				check(t, os.WriteFile(filler, make([]byte, capacity.Space(dir)-1<<20), 0o600))

				c.Checkpoint.Every = every
				a := startScripted(t, c, remote.Shared, 0, body)
				a.script.stepUntil("a failure", a.says("training continues; free some space"))
				if a.says("deleted")() {
					t.Error("a periodic checkpoint has deleted another one")
				}
				end(t, a)
				last, err := checkpoint.Find(dir)
				check(t, err)
				left, err := filepath.Glob(filepath.Join(dir, "ckpt-*"))
				check(t, err)
				if last.Manifest.Steps != a.result.Steps || len(left) != 2 || filepath.Base(left[0]) != before.Name {
					t.Errorf("the run ended at step %d with %q", a.result.Steps, left)
				}
				if strings.Count(a.said.text(), "to save the last model") != 1 {
					t.Error("the agent has not named the one checkpoint that it deleted")
				}
			})
		}
	}
}
