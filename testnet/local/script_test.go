//go:build unix

package local

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
)

// scriptPlan returns a plan whose two peers run testdata/train.py. Its time limit is never reached.
func scriptPlan(t *testing.T, set ...string) *testnet.Plan {
	t.Helper()
	return scriptPlanWith(t, testkit.Python(t, "numpy"), set...)
}

func scriptPlanWith(t *testing.T, python string, set ...string) *testnet.Plan {
	t.Helper()
	text := `
version: 1
name: script
script: {command: ["` + python + `", train.py]}
peers: {count: 2, defaults: {compute: {step: 5ms}}}
topology: {graph: full}
train: {recipe: dpsgd, local_steps: 1, stop: {time: 5m}}
`
	l, err := testnet.Load(settings.Sources{
		Files: []settings.File{{Name: filepath.Join("testdata", "script.yaml"), Text: []byte(text)}}, Set: set,
	})
	if err != nil {
		t.Fatal(err)
	}
	plans, err := l.Plans()
	if err != nil {
		t.Fatal(err)
	}
	plans[0].Dir = t.TempDir()
	return plans[0]
}

// The scripts get their arguments and one initial model, and the run ends with them. Step times and latencies can only
// lengthen it, so its lower bounds hold on any machine.
func TestScriptsTrainTogether(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for name, set := range map[string]string{
		"slow peer": "peers.groups=[{name: slow, select: 1, compute: {step: 30x}}]",
		"latency":   "peers.defaults.link={latency: 150ms, up: 1Mbit/s}",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := scriptPlan(t, set, "script.flags.steps=15", "script.env.GIVEN=0.25",
				"script.target={figure: eval/loss, at_most: 5}")
			r, err := Processes{}.Run(t.Context(), p)
			if err != nil {
				t.Fatal(err)
			}
			for figure, want := range map[string]float64{"initial": 100, "peer": 0.5, "given": 0.25, "loss": 2} {
				if got, _ := r.Metric("figure/" + figure); got != want {
					t.Errorf("figure %s is %g, want %g", figure, got, want)
				}
			}
			if r.Steps != 30 || r.Time < 14*0.15 || r.TimeToTarget == nil || r.SentBytes == 0 {
				t.Errorf("%d steps in %g s; target at %v; %d bytes sent", r.Steps, r.Time, r.TimeToTarget, r.SentBytes)
			}
			journal, err := os.ReadFile(filepath.Join(p.Dir, eventsFile))
			if err != nil || !strings.Contains(string(journal), `"given":0.25`) {
				t.Errorf("the journal lacks the figures (%v):\n%s", err, journal)
			}
		})
	}
}

func TestScriptsThatFail(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for name, c := range map[string]struct {
		set  []string
		want string // lines of which each must be in the error
	}{
		"in training": {
			[]string{"script.flags.fail=1"}, "peer 1: its script failed (exit status 1)\nValueError: a bad batch",
		},
		"at its start": {
			[]string{`script.command=[sh, -c, "echo no data; exit 3"]`}, "its script failed (exit status 3)\n  no data",
		},
		"not joining": {[]string{`script.command=["true"]`}, "peer 0: its script ended without joining\nprinted nothing"},
		"hanging":     {[]string{"script.command=[sleep, 1000]", "script.start_timeout=1ms"}, "raise script.start_timeout"},
		"no program":  {[]string{"script.command=[train.py]"}, `no program "train.py": begin the command with python3`},
		"no folder":   {[]string{"script.dir=missing"}, "script.dir: missing is not a folder"},
		"no figure": {
			[]string{"script.flags.steps=2", "script.target={figure: f1, at_least: 1}"},
			"no peer logged \"f1\"\nlogged: eval/loss, loss, given",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := scriptPlan(t, c.set...)
			p.Dir = "" // a log that the error names must outlast the temporary folder's usual end
			_, err := Processes{}.Run(t.Context(), p)
			if err == nil {
				t.Fatal("no error")
			}
			for want := range strings.SplitSeq(c.want, "\n") {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("the error lacks %q: %v", want, err)
				}
			}
			if !strings.Contains(err.Error(), "its script") {
				return
			}
			_, log, _ := strings.Cut(err.Error(), "its log is ")
			folder, _, found := strings.Cut(log, "/peers/")
			if !found || !disk.Exists(log) {
				t.Fatalf("no log at %q", log)
			}
			if err := os.RemoveAll(folder); err != nil {
				t.Error(err)
			}
		})
	}
}

// Training that diverges is a result, as it is for a built-in model.
func TestScriptsThatDivergeEndTheRun(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	p := scriptPlan(t, "script.target={figure: eval/loss, at_most: 5}")
	p.Script.Command = append(p.Script.Command, "--diverge")
	r, err := Processes{}.Run(t.Context(), p)
	if err != nil || r.TimeToTarget != nil || len(r.Script.Figures) > 0 || r.Script.Diverged != 2 {
		t.Errorf("error %v, result %+v", err, r)
	}
}

func TestAFigureThatTurnsNaNIsUnknown(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	r, err := Processes{}.Run(t.Context(), scriptPlan(t, "script.flags.steps=5", "script.flags.nan=1"))
	if err != nil {
		t.Fatal(err)
	}
	if loss, ok := r.Metric("figure/eval/loss"); !ok || !math.IsNaN(loss) {
		t.Errorf("the figure is %g (%t), want NaN", loss, ok)
	}
}

func TestOtherRuntimesRefuseAScript(t *testing.T) {
	t.Parallel()
	p := plan(t)
	p.Script = scriptPlanWith(t, "python3").Script
	for _, runtime := range []testnet.Runtime{InProcess{}, testnet.Virtual{}} {
		if _, err := runtime.Run(t.Context(), p); err == nil || !strings.Contains(err.Error(), "use runtime: process") {
			t.Errorf("%T: %v", runtime, err)
		}
	}
}
