package doctest

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

const tutorial = "docs/TUTORIAL.md"

var (
	block    = regexp.MustCompile("(?ms)^```(python|diff|console)\n(.*?)^```$")
	variable = regexp.MustCompile(`spirals-\w+|gpu\d|localhost|(Python|torch) \S.*|[\d.]+`)
)

// TestTutorial follows the page as a reader does: it saves the scripts, makes the changes and runs every command. Its
// hosts are folders of this machine.
func TestTutorial(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	r, bin := newReader(t), t.TempDir()
	r.dir, r.installed = filepath.Join(t.TempDir(), "spirals"), install(t)
	source, err := filepath.Abs(filepath.Join(root(), "python"))
	if err := cmp.Or(err, os.Mkdir(r.dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	testkit.LocalSSH(t, bin)
	python := testkit.Python(t, "numpy", "torch")
	testkit.WriteProgram(t, filepath.Join(bin, "python3"), "#!/bin/sh\nexec '"+python+"' \"$@\"\n")
	setting := "export PATH='" + bin + "':$PATH OMP_NUM_THREADS=1; "
	for _, m := range block.FindAllStringSubmatch(read(t, tutorial), -1) {
		if m[1] != "console" {
			edit(t, r.dir, m[1], m[2])
			continue
		}
		commands, _ := page{tutorial, m[0]}.commands()
		for _, c := range commands {
			if strings.HasPrefix(c.text, "python3 ") { // the launcher must bring the package itself
				c.text = "PYTHONDONTWRITEBYTECODE=1 PYTHONPATH='" + source + "' " + c.text
			}
			out, err := r.output(setting + c.text)
			if t.Logf("$ %s\n%s", c.text, out); err != nil {
				_ = r.run(setting + "starling run stop")
				t.Fatal(err)
			}
			checkSample(t, c, out)
		}
	}
}

// edit saves a script under the name in its first line, or applies a diff to train.py.
func edit(t *testing.T, dir, language, text string) {
	t.Helper()
	name, _, _ := strings.Cut(strings.TrimPrefix(text, "# "), "\n")
	if language == "diff" {
		var before, after strings.Builder
		for line := range strings.Lines(text) {
			if line[0] != '+' {
				before.WriteString(line[1:])
			}
			if line[0] != '-' {
				after.WriteString(line[1:])
			}
		}
		name = "train.py"
		script, _ := os.ReadFile(filepath.Join(dir, name))
		if strings.Count(string(script), before.String()) != 1 {
			t.Fatalf("this change does not fit the script:\n%s", text)
		}
		text = strings.Replace(string(script), before.String(), after.String(), 1)
	}
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// checkSample checks that the output has the lines of the page, with any numbers, and that the model has learned.
func checkSample(t *testing.T, c command, out string) {
	t.Helper()
	general := "\n" + variable.ReplaceAllString(out, "N")
	for _, line := range c.sample {
		if line != "..." && !strings.Contains(general, "\n"+variable.ReplaceAllString(line, "N")+"\n") {
			t.Errorf("%s does not print a line like %q", c.text, line)
		}
	}
	if strings.HasSuffix(c.text, "score.py") {
		if accuracy, _ := strconv.ParseFloat(strings.TrimSpace(strings.TrimPrefix(out, "accuracy")), 64); accuracy < 0.9 {
			t.Errorf("the exported model has %s", out)
		}
	}
}
