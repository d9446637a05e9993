//go:build linux || darwin

package e2e

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// quickModule trains size weights towards a target, and returns the first one and whether it has taken a step.
const quickModule = `import json, os, shutil, sys, time
import numpy as np
import starling

def train(target, size=4, each=lambda mesh, step: None):
    w, steps = np.zeros(size, np.float32), []
    with starling.session({"w": w}) as mesh:
        for step in starling.steps(40):
            each(mesh, step)
            w += 0.3 * (target - w)
            steps.append(int(step))
            mesh.step(1.0)
    return f"{w[0]:.1f} {bool(steps)}"

def save(name, text, mode="w"):
    with open(name, mode) as file:
        file.write(text)
`

// twoInStep starts two peers that wait for each other, for tests that check the trained value. The steps of quickModule
// take about 3 ms in all. The default recipe does not wait, so it would treat a peer that loses the processor for 1 ms
// as a straggler, and the value would depend on the scheduler.
const twoInStep = "--peers 2 --set train.recipe=dpsgd"

func newQuickWorkplace(t *testing.T, script string) *workplace {
	t.Helper()
	w := newWorkplace(t)
	w.write("quick.py", quickModule)
	w.write("train.py", "from quick import *\n"+script)
	return w
}

// checkFiles checks pairs of names and texts. An empty text stands for no file.
func (w *workplace) checkFiles(pairs ...string) {
	w.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if got := w.read(pair[0]); got != pair[1] {
			w.Errorf("%s holds %.40q, want %q", pair[0], got, pair[1])
		}
	}
}

func TestRunTrainsNewWorkAndNothingTwice(t *testing.T) {
	testkit.Process(t)
	w := newQuickWorkplace(t, `target = open("data/target").read()
shutil.rmtree("out", ignore_errors=True)
os.mkdir("out")
save(f"out/{target}", train(int(target)))
save("results.csv", target, "a")
`)
	w.write(".gitignore", "data/\nout/\n*.csv\n")
	w.write("data/target", "1")
	w.write("results.csv", "0")
	w.write("tuned.npz", "the user's")
	w.train(twoInStep + " --detach -o tuned.npz").finish(0)
	w.start("logs", "--follow").finish(0)
	w.start("stop").finish(0)
	w.start("clean").finish(exitUsage, `has not been delivered`)
	w.train(twoInStep+" -o tuned.npz").finish(0, `^attached `, `the earlier tuned.npz is in .starling/replaced/`)
	w.train(twoInStep).finish(0, `^done +run .* --fresh`)
	w.checkFiles("out/1", "1.0 True", "results.csv", "01")

	w.write("data/target", "2")
	w.train(twoInStep).finish(0, `^changed +data/target, so a new run`, `has deleted are in .*: out/1$`)
	w.train(twoInStep).finish(0, `^done `)
	w.checkFiles("out/1", "", "out/2", "2.0 True", "results.csv", "012")
}

func TestRunLeavesNothingOnAHostSilently(t *testing.T) {
	testkit.Process(t)
	w := newQuickWorkplace(t, `assert not os.path.exists("data")
save("logs/log", "new", "a")
result = train(1)
os.system("echo new > out/result; mkdir ../results; echo new > ../results/history")
save(os.path.expanduser("~/scratch/scores"), result)
`)
	w.write(".gitignore", "data/\nout/\nlogs/\n")
	for _, name := range []string{".env", "data/rows", "out/result", "logs/log", w.home("a") + "/scratch/other"} {
		w.write(name, "old")
	}
	w.rented("--hosts a").finish(0, `^warning +these files may hold secrets.*: .env;`,
		`^warning +\.\./results .* run fetch a --file \.\./results copies it`, `^warning +/\S+/scratch/scores .* stays on a`)
	w.checkFiles("out/result", "new\n", "logs/log", "old", ".starling/files/a/logs/log", "new")

	w.start("fetch", "--file", w.home("a")+"/scratch/other").finish(exitFailed, `is not inside the script's folder`)
	w.start("clean").finish(exitUsage, `only a has \.\./results`)
	w.write(".starling/files/a/outside/results/history", "of an earlier run")
	w.start("fetch", "a", "--file", "../results").finish(0, `the earlier \S+/history is in .starling/replaced/`)
	w.write(w.home("a")+".down", "")
	w.start("clean").finish(exitFailed, `a: it does not answer`)
	os.Remove(w.home("a") + ".down")
	w.start("clean").finish(0, `^deleted .* of a$`)
	if rest, _ := os.ReadDir(w.home("a") + "/.starling"); len(rest) != 1 || rest[0].Name() != "agents" {
		t.Errorf("the host still has %v", rest)
	}
	w.checkFiles(".starling/files/a/outside/results/history", "new\n", ".starling/run.json", "")
}

func TestRunTrainsTheModelsOfACommandInOrder(t *testing.T) {
	testkit.Process(t)
	w := newQuickWorkplace(t, `stage = int(sys.argv[1])
def hold(mesh, step):
    if stage == 2 and step > 5 and os.path.exists(os.environ["HOLD"]):
        print("held")
        time.sleep(0.3)
with open(f"stage-{stage}", "w") as file:
    file.write(train(stage, size=1 + stage, each=hold))
`)
	w.write("job.sh", "set -e\nfor stage in 1 2 3; do "+w.python+" train.py $stage; done\n")
	w.write(w.hold(), "")
	launch := func() runCommand { return w.start(strings.Fields(twoInStep + " --http= -- sh job.sh")...) }
	run := launch().await(`^training +model 2`).await(`\| held`)
	w.start("add", "--peers=1").finish(exitUsage, `peer-3 cannot join`)
	run.Process.Signal(os.Interrupt)
	run.finish(exitInterrupted)
	os.Remove(w.hold())
	launch().finish(0, `^resumed `, `^training +model 3`, `the same on all peers$`)
	w.checkFiles("stage-1", "1.0 True", "stage-2", "2.0 True", "stage-3", "3.0 True")
	w.checkTrained("model.safetensors")
}

func TestRunDeliversTheFilesOfAScriptThatHasNotRestarted(t *testing.T) {
	testkit.Process(t)
	w := newQuickWorkplace(t, `def crash_once(mesh, step):
    if step > 5 and os.path.exists(os.environ["HOLD"]):
        time.sleep(0.3)
        if mesh.name == "peer-1" and not os.path.exists("crashed"):
            save("crashed", "once")
            raise MemoryError
        if mesh.name == "peer-1":
            os.remove(os.environ["HOLD"])
train(1, each=crash_once)
save("snapshot-" + os.getcwd().split("/")[-2], "saved")
`)
	w.write(w.hold(), "")
	w.train("--peers 2").finish(0, `^files .* from .*peer-2`)
	w.checkFiles("snapshot-peer-2", "saved", "snapshot-peer-1", "")
}

// Package delivery has the same property for drawn folders, with simulated kills.
func TestRunCompletesAfterAKillInAnyStage(t *testing.T) {
	testkit.Long(t)
	for seed := range uint64(24) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := newQuickWorkplace(t, `save("history", train(1), "a")
shutil.rmtree("out")
os.mkdir("out")
for i in range(200):
    save(f"out/{i}", "new")
`)
			for _, name := range []string{"history", "out/0", "out/stale"} {
				w.write(name, "old ")
			}
			random := rand.New(rand.NewPCG(seed, 78))
			for range 2 {
				line := []string{"project", "checked", "logs", "finished", "files"}[random.IntN(5)]
				run := w.train(twoInStep).await("^(done|model|" + line + ") ")
				time.Sleep(time.Duration(random.ExpFloat64() * float64(100*time.Millisecond)))
				run.Process.Kill()
				run.Wait()
			}
			w.train(twoInStep).finish(0)
			w.checkFiles("history", "old 1.0 True", "out/0", "new", "out/199", "new", "out/stale", "", "model-2.safetensors", "")
			w.checkTrained("model.safetensors")
			if kept, _ := fs.Glob(os.DirFS(w.root), ".starling/replaced/*/out/*"); len(kept) != 2 {
				t.Errorf("the backups are %q", kept)
			}
		})
	}
}
