package settings_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/starling-ml/starling/settings"
)

const head = "version: 1\nrun: r\n"

// outcome returns the problems of some sources, or else their values as "path=value" lines.
func outcome(s settings.Sources) (text string, ok bool) {
	s.Version = 1
	d := settings.Load(defaults(), s)
	if err := d.Err(); err != nil {
		return err.Error(), false
	}
	for _, v := range d.Values() {
		text += "\n" + v.Path + "=" + v.Value
	}
	return text + "\n", true
}

func TestAcceptedForms(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"train: {lr: 1E-3}":                         "train.lr=0.001",
		"train: {lr: .5}":                           "train.lr=0.5",
		"train: {lr: '1e-3'}":                       "train.lr=0.001",
		"train: {local_steps: 5e4}":                 "train.local_steps=50000",
		"train: {local_steps: 2.5e+1}":              "train.local_steps=25",
		"train: {local_steps: +1_000}":              "train.local_steps=1000",
		"topology: {seed: 9007199254740993.0}":      "topology.seed=9007199254740993",
		"topology: {edges: [[0,1], [1,2,5e-1]]}":    "topology.edges=[[0 1] [1 2 0.5]]",
		"network: {mdns: True}":                     "network.mdns=true",
		"network: {mdns: OFF}":                      "network.mdns=false",
		"train: {task: {label: 1e3}}":               "train.task.label=1e3",
		"train: {task: {classes: [01, 1.10, no]}}":  "train.task.classes=[01 1.10 no]",
		"network: {listen: [--lr, 0.10, True]}":     "network.listen=[--lr 0.10 True]",
		"topology: {graph: Small_World}":            "topology.graph=small-world",
		"train: {stop: {time: 90 s}}":               "train.stop.time=1m30s",
		"env:\n  A: “x y”":                          "env.A=x y",
		"env:\n  A: “x” and “y”":                    "env.A=“x” and “y”",
		"env:\n  A: \u00a0x\u00a0y\u200b":           "env.A=x\u00a0y",
		"env:\n  A: x\ty":                           "env.A=x\ty",
		`env: {A: "x\ty", B: 'C:\new', C: "C:\\n"}`: "env.A=x\ty\nenv.B=C:\\new\nenv.C=C:\\n",
		"# caf\xe9\nenv: {A: b} # \x93":             "env.A=b",
		"train: {lr_schedule: Cosine}":              "train.lr_schedule.kind=cosine",
		"env:\n\t\n\t# c\n  A: x":                   "env.A=x",
		"network: {listen: [a.b:1, /ip6/::/tcp/1]}": "network.listen=[a.b:1 /ip6/::/tcp/1]",
		`train.task.label: "Results:\nreport.html"`: "report.html",
		`train.task.label: "\u65e5\u672c\n1"`:       "日本\n1",
		"topology: ring":                            "topology.graph=ring",
		"topology: Lab.EDGES":                       "topology.graph=file\ntopology.file=Lab.EDGES",
		"train: {task: a/b.csv}":                    "train.task.dataset=csv\ntrain.task.path=a/b.csv",
		"train: {codec: INT8, stop: 5s}":            "train.codec.kind=int8\ntrain.stop.time=5s",
		"peers: [{select: 1, compute: 2x}]":         "peers.0.compute.step=2x",
		"train.codec: slim\ntrain: {codec.keep: 1}": "train.codec.kind=slim\ntrain.codec.keep=1",
	} {
		if got, ok := outcome(settings.Sources{Files: file("a.yaml", head+text)}); !ok || !strings.Contains(got, want+"\n") {
			t.Errorf("%q: want %q in %s", text, want, got)
		}
	}
}

func TestRefusedFormsNameTheCause(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"train:\n  task:\n  lr:4":               "no space after the colon",
		"train:\n  lr: 0,001":                   "0,001 has a comma: write numbers with a decimal point",
		"train: {lr: 0,001, momentum: 0.5}":     "the comma in 0,001 ends the value",
		"train: {stop: {time: 1,5s}}":           "the comma in 1,5s ends the value",
		"sweep: {a: [1,000, 2]}":                "1,000 has a comma",
		"train: {local_steps: 50.000}":          "50 with a decimal point and 50000 with a thousands separator",
		"train: {local_steps: 1 000}":           "leave the thousands separators out",
		"train: {local_steps: 010}":             "octal",
		"train: {local_steps: 0_10}":            "octal",
		"train: {local_steps: 1e-1}":            "expected a whole number",
		"train: {local_steps: 1e-999999999}":    "expected a whole number",
		"train: {local_steps: 1e30}":            "out of range",
		"train: {momentum: 90%}":                "write 0.9",
		"train: {lr: 1e–3}":                     "a typographic dash",
		"train: {recipe: ｑuorum}":               "a full-width character",
		"train: {task: {classes: [a, null]}}":   `write "null" for that text`,
		"train: {task: {classes: [“a, b”]}}":    "typographic quotes",
		"network:\n  listen:\n  – a":            "a typographic dash",
		`network: {token_file: "C:\new\table"}`: "a backslash in double quotes",
		`network: {token_file: "C:\Users\x"}`:   "a backslash in double quotes",
		`network: {token_file: "keys\token"}`:   "a backslash in double quotes",
		`network: {listen: ["bin\train.py"]}`:   "a backslash in double quotes",
		"network: {token_file: false}":          `write "" for no value`,
		"env: {A: caf\xe9}":                     "Windows-1252",
		"env:\n  A: b\u00a0# c":                 "type a plain space before the #",
		"env:\n\u00a0\u00a0A: b":                "no-break",
		"train:\n  lr:\u00a00.1":                "no-break",
		"train:\n  lr:0.1\n  momentum: 0.5":     "4:3: no space after the colon",
		"train:\n  codec:\n    kind:int8":       "no space after the colon",
		"topology:\n  file:lab.edges":           "no space after the colon",
		"train:\n  lr = 0.1":                    "write lr: 0.1",
		"train:\n  lr: 1\n    momentum: 0":      "5:13: this key continues the text of line 4",
		"train:\n    lr: 1\n  momentum: 0":      "indent the keys of one section equally",
		"env:\n  A: b: c":                       "put the value in quotes",
		"train: {lr: ${RATE}}":                  "needs quotes",
		"network:\n  listen:\n  - a\n  -b":      "no space after the dash",
		"train: {topology: ring}":               `did you mean "topology" at the top level?`,
		"topology: {type: ring}":                `did you mean "graph"?`,
		"```":                                   "code fence",
		"train.lr: 1\ntrain: {lr: 2}":           `key "lr" is there twice, first in line 3`,
		"train: {learning_rate: 1}":             `did you mean "lr"?`,
		"train: {weightDecay: 1}":               `did you mean "weight_decay"?`,
		"train: {num_train_epochs: 1}":          `did you mean "train.stop.steps"? It counts steps`,
		"batch-size: 1":                         `did you mean "train.task.batch"?`,
		"topology: {lr: 1}":                     `did you mean "train.lr"?`,
		"peers: [{select: 1, latency: 1s}]":     `did you mean "peers[].link.latency"?`,
	} {
		if got, ok := outcome(settings.Sources{Files: file("a.yaml", head+text)}); ok || !strings.Contains(got, want) {
			t.Errorf("%q: want %q in %s", text, want, got)
		}
	}
}

func TestShortFormsMergeAcrossLayers(t *testing.T) {
	t.Parallel()
	short := settings.Sources{
		Files: append(file("a.yaml", good+"topology: circulant\ntrain: {codec: {keep: 0.5}, stop: 1s}"),
			file("b.yaml", "train: {stop: {steps: 1e3}}")...),
		Environ: []string{"STARLING_TRAIN__CODEC=top-k"},
		Set:     []string{"topology.degree=4", "peers.slow.compute=3x", "sweep.train.local_steps=1e1,2"},
	}
	long := settings.Sources{Files: file("a.yaml", strings.Replace(good, "10x", "3x", 1)+
		"topology: {graph: circulant, degree: 4}\nsweep: {train.local_steps: [10, 2]}\n"+
		"train: {codec: {kind: top-k, keep: 0.5}, stop: {time: 1s, steps: 1000}}")}
	got, _ := outcome(short)
	if want, ok := outcome(long); !ok || got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestWithLeavesItsDocumentUnchanged(t *testing.T) {
	t.Parallel()
	_, d := load(settings.Sources{Files: file("a.yaml", good)})
	changed, same := defaults(), defaults()
	d.With(changed, []settings.Override{{Path: "peers.slow.compute", Value: "2x"}, {Path: "run", Value: "x"}})
	d.With(same, nil)
	if changed.Peers[0].Compute.Step.Factor != 2 || same.Peers[0].Compute.Step.Factor != 10 || same.Run != "digits" {
		t.Errorf("changed %+v\nsame %+v", changed, same)
	}
}

func TestWriteProtectsUnusualText(t *testing.T) {
	t.Parallel()
	for _, value := range []string{
		"“a”", "„a", "a\u00a0", "a\u00a0#b", `C:\new`, "1e3", "01", "? x", "Results:\nreport.html",
	} {
		c, again := defaults(), defaults()
		c.Run = value
		var out bytes.Buffer
		if err := settings.Write(&out, c, defaults()); err != nil {
			t.Fatal(err)
		}
		err := settings.Load(again, settings.Sources{Files: file("a.yaml", out.String())}).Err()
		if err != nil || again.Run != value {
			t.Errorf("%q became %q: %v", value, again.Run, err)
		}
	}
}

func TestOpenReadsWhatWindowsSaves(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "a.yaml")
	text := head + "env: {A: Zürich}\n" + strings.Repeat("# over the limit only in UTF-16\n", 5000)
	var saved []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))) {
		saved = append(saved, byte(unit), byte(unit>>8))
	}
	if err := os.WriteFile(name+".txt", saved, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := settings.Open(name); err == nil || !strings.Contains(err.Error(), "a.yaml.txt exists") {
		t.Errorf("got %v", err)
	}
	files, err := settings.Open(name + ".txt")
	if got, _ := outcome(settings.Sources{Files: files}); err != nil || !strings.Contains(got, "env.A=Zürich\n") {
		t.Errorf("got %s, %v", got, err)
	}
}
