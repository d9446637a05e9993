//go:build linux || darwin

package e2e

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// savingScript keeps two checkpoints, one for each ten steps. The file in HOLD may say "hold 15" or "fail 15".
const savingScript = `def each(mesh, step):
    folder = f"out/checkpoint-{step // 10}"
    if not os.path.exists(folder + "/state"):
        os.makedirs(folder, exist_ok=True)
        save(folder + "/state", "saved")
        save("log", str(step // 10), "a")
        save("last", str(step // 10))
        for old in sorted(name for name in os.listdir("out") if "checkpoint" in name)[:-2]:
            os.remove(f"out/{old}/state")
            os.rmdir(f"out/{old}")
    action, at = open(os.environ["HOLD"]).read().split()
    if step >= int(at):
        assert action == "hold", "a damaged sample"
        print("held")
        time.sleep(1)
save("result", train(1, each=each))
`

// checkListing checks the names in a folder of the project.
func (w *workplace) checkListing(dir string, want ...string) {
	w.Helper()
	if got, _ := fs.Glob(os.DirFS(filepath.Join(w.root, dir)), "*"); !slices.Equal(got, want) {
		w.Errorf("%s has %q, want %q", dir, got, want)
	}
}

// backups returns the texts of all backups of a file.
func (w *workplace) backups(name string) (texts []string) {
	found, _ := fs.Glob(os.DirFS(w.root), ".starling/replaced/*/"+name)
	for _, backup := range found {
		texts = append(texts, w.read(backup))
	}
	return texts
}

func TestRunReturnsFilesFromAStopAndAFailureAndThenResumes(t *testing.T) {
	testkit.Process(t)
	for name, c := range map[string]struct{ ignored, lastHosts string }{
		"copied":               {"", "--hosts a"},
		"ignored, on new host": {"out/\nlog\n", "--hosts b --resume"},
	} {
		t.Run(name, func(t *testing.T) {
			const flags = "--env HOLD --set worker.restarts=0 "
			const unfinished = `^files +.*out/.* from a, from before the end of the run$`
			w := newQuickWorkplace(t, savingScript)
			w.write(".gitignore", c.ignored)
			w.write("result", "of an earlier run")
			w.write("last", "of an earlier run")
			w.write(w.hold(), "hold 10")
			run := w.rented(flags + "--hosts a").await(`\| held`)
			run.Process.Signal(os.Interrupt)
			run.finish(exitInterrupted, unfinished)
			w.checkListing("out", "checkpoint-0", "checkpoint-1")

			w.write(w.hold(), "fail 25")
			w.rented(flags+"--hosts a").finish(exitWorker, `^resumed `, unfinished, `AssertionError: a damaged sample`)
			w.checkListing("out", "checkpoint-1", "checkpoint-2")
			os.RemoveAll(filepath.Join(w.root, "out"))
			w.start("fetch").finish(0, unfinished, `^model `)
			w.checkFiles("out/checkpoint-1/state", "saved", "log", "012", "last", "2")

			w.write(w.hold(), "hold 99")
			run = w.rented(flags + c.lastHosts)
			run.finish(0, `^resumed `)
			if run.has(`^warning +(the run began|files|ignored)`) == nil {
				t.Error(run.output())
			}
			w.checkListing("out", "checkpoint-2", "checkpoint-3")
			w.checkFiles("out/checkpoint-2/state", "saved", "log", "0123", "last", "3", "result", "1.0 True")
			for _, name := range []string{"result", "last"} {
				if kept := w.backups(name); !slices.Contains(kept, "of an earlier run") {
					t.Errorf("the backups of %s are %q", name, kept)
				}
			}
			w.rented(flags+strings.TrimSuffix(c.lastHosts, "--resume")).finish(0, `^done `)
		})
	}
}

// The script joins through its edits, so --loss changes only what the launcher does.
func TestRunWithLossGivesTheNextRunTheScriptsCheckpoint(t *testing.T) {
	testkit.Long(t)
	w := newQuickWorkplace(t, `runs = open("last.pt").read().strip() if os.path.exists("last.pt") else ""
def each(mesh, step):
    save("last.pt", (runs + sys.argv[1]).ljust(20000))
    if len(runs) == 0:
        save("best.pt", "first")
    assert step < 5 or sys.argv[1] == "c"
train(1, each=each)
save(os.path.expanduser("~/seen"), runs + open("best.pt").read())
assert len(runs) == 3
`)
	w.write(".gitignore", "*.pt\n")
	w.write("last.pt", "of a lone run")
	const flags = "--no-boot --loss mean --max-size 10KB --max-return 10KB --set worker.restarts=0 --hosts "
	const advice = `repeat the command with --fresh`
	w.train(flags+"a --detach", "a").finish(0)
	w.start("logs", "--follow").finish(0, `AssertionError`)
	w.train(flags+"a", "b").finish(exitUsage, `cannot resume, so add --fresh`)
	w.train(flags+"a --fresh", "b").finish(exitWorker, `gets the script's files .*: best.pt, last.pt`, advice)
	w.train(flags+"a --fresh", "c").finish(exitWorker, `failed after its training.*`+advice)
	w.train(flags+"a,b --fresh", "c").finish(0)
	for _, host := range []string{"a", "b"} {
		if seen, _ := os.ReadFile(w.home(host) + "/seen"); string(seen) != "abcfirst" {
			t.Errorf("the script on %s has found %q", host, seen)
		}
	}
	if kept := w.backups("last.pt"); !slices.Contains(kept, "of a lone run") {
		t.Errorf("the backups are %.20q", kept)
	}
}
