package manifest_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/manifest"
	"github.com/starling-ml/starling/testnet/plan"
)

const scripted = `version: 1
name: scripted
script:
  command: [python3, train.py, 10, "a b; $(c)"]
  flags: {width: 64, lr: 0.10}
  target: {figure: eval/f1, at_least: 0.9}
peers: {count: 3}
topology: {graph: full}
train: {stop: {time: 10s}}
`

func TestSweepsReachTheScript(t *testing.T) {
	t.Parallel()
	l := mustLoad(t, scripted+"sweep: {script.flags.lr: [0.5, 1e-3], script.env.MODE: [fast]}\n")
	plans, err := l.Plans()
	if err != nil || len(plans) != 2 {
		t.Fatalf("%d plans, error %v", len(plans), err)
	}
	p := plans[1]
	want := []string{"python3", "train.py", "10", "a b; $(c)", "--lr=1e-3", "--width=64"}
	if !slices.Equal(p.Script.Command, want) || !slices.Equal(p.Script.Env, []string{"MODE=fast"}) {
		t.Errorf("script %+v", p.Script)
	}
	if p.Runtime != plan.Processes || p.Stop.Metric != "figure/eval/f1" || p.Stop.Falls || !p.Members[0].Link.IsZero() {
		t.Errorf("runtime %s, stop %+v, link %+v", p.Runtime, p.Stop, p.Members[0].Link)
	}
}

func TestSettingsThatAScriptCannotHave(t *testing.T) {
	t.Parallel()
	for set, want := range map[string]string{
		"runtime=virtual":                    "runtime: runtime virtual cannot run a script; use runtime: process",
		"sweep={runtime: [process, inproc]}": "runtime inproc cannot run a script",
		"train.lr=0.1":                       "train.lr: applies to a built-in model",
		"train.task.batch=4":                 "train.task: applies to a built-in model",
		"sweep={train.momentum: [0.9]}":      "train.momentum: applies to a built-in model",
		"train.recipe=coded":                 "train.recipe: coded cannot train a script",
		"train.share=speed":                  "script.samples: missing",
		"peers.mixing=5%":                    "peers.mixing: runtime process has real mixing",
		"peers.defaults.data.partition=iid":  "peers.defaults.data: a script reads its own data",
		"peers.defaults.link.loss=1%":        "peers.defaults.link.loss: runtime process cannot drop",
		"peers.defaults.link.up=1kbit/s":     "peers.defaults.link.up: 1kbit is less than",
		"peers.defaults.link.latency=2s":     "peers.defaults.link.latency: 2s is longer than",
		"script.command=[]":                  "script.command: names no program",
		"script.flags={--lr: 1}":             "is not the name of a flag",
		"script.env.STARLING_RUN=x":          "is not a variable of the script",
		"script.target.at_most=1":            "script.target: needs one threshold",

		"train.stop.target={metric: eval/loss, at_most: 1}":       "script.target: {figure:",
		"peers.groups=[{name: a, select: 0, attack: label-flip}]": "peers.groups.a.attack: label-flip changes the data",
		"schedule=[{at: 1s, do: partition, groups: [0, 1]}]":      "only runtime virtual can, and that cannot run a script",
		"expect=[{metric: recall/7, at_least: 1}]":                "expect.0.metric",
		"expect=[{metric: figure/, at_least: 1}]":                 "names no figure",
	} {
		if _, err := load(t, scripted, set); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", set, err, want)
		}
	}
	_, err := load(t, small, "expect=[{metric: figure/f1, at_least: 1}]")
	if err == nil || !strings.Contains(err.Error(), "only a script logs figures") {
		t.Errorf("a figure of a built-in model: %v", err)
	}
}

// The copy of a manifest in a job's folder runs the same command in the same folder, and the job can be resumed.
func TestTheCopyOfAManifestFindsItsScript(t *testing.T) {
	t.Chdir(t.TempDir())
	read := func(name, text string) (*manifest.Loaded, *plan.Plan) {
		l, err := manifest.Load(settings.Sources{Files: []settings.File{{Name: name, Text: []byte(text)}}})
		if err != nil {
			t.Fatal(err)
		}
		plans, err := l.Plans()
		if err != nil {
			t.Fatal(err)
		}
		return l, plans[0]
	}
	l, want := read(filepath.Join("lab", "m.yaml"), scripted)
	text, err := l.CopyFor("job")
	if err != nil {
		t.Fatal(err)
	}
	stored := filepath.Join("job", "config.yaml")
	_, got := read(stored, text)
	if want.Script.Dir != "lab" || got.Script.Dir != "lab" || !slices.Equal(got.Script.Command, want.Script.Command) ||
		got.Members[0].Link != want.Members[0].Link {
		t.Errorf("script %+v, want %+v, from\n%s", got.Script, want.Script, text)
	}
	if err := errors.Join(os.Mkdir("job", 0o700), os.WriteFile(stored, []byte(text), 0o600), l.Resume("job")); err != nil {
		t.Error(err)
	}
}

func TestAnEditedScriptHasAnotherResultKey(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, text string) {
		t.Helper()
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range []struct {
		command, edited string
		repeats         bool
	}{
		{"[python3, train.py]", "train.py", true},
		{"[python3, train.py]", "model.py", true},
		{"[python3, src/train.py]", "src/model.py", true},
		{"[python3, -m, src.train]", "src/train.py", true},
		{"[./train.sh]", "train.sh", true},
		{"[./train.sh]", "train.py", true},
		{"[python3, train.py, out.csv]", "out.csv", false},
		{"[python3, src/train.py]", "plot.py", false},
	} {
		write(c.edited, "")
		key := func() string {
			_, key := outline(t, mustLoad(t, scripted, "script.command="+c.command))
			return key
		}
		before := key()
		write(c.edited, strconv.Itoa(i))
		if after := key(); (after != before) != c.repeats {
			t.Errorf("%s: an edit of %s changes the key from %s to %s", c.command, c.edited, before, after)
		}
	}
}
