package doctest

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
)

const (
	tutorial       = "docs/TUTORIAL.md"
	tutorialScript = "python/examples/docstrings.py"
)

var (
	variable = regexp.MustCompile(`tutorial-\w+|(Python|torch) \S.*|[\d.]+(e-\d+)?`)
	heldOut  = regexp.MustCompile(`held-out loss [\d.]+, accuracy [\d.]+`)
)

// killOwnScript stands for pkill, which could hit any process of this machine. Like the reader, it first waits for a
// loss. It then kills the newest script that runs below the current folder.
const killOwnScript = `#!/bin/sh
until starling run logs peer-1 | grep -q "'loss'"; do sleep 1; done
newest=$(for process in $(pgrep -f '^[^ ]*python[^ ]* docstrings.py'); do
  case $(readlink /proc/$process/cwd) in "$(pwd -P)"/*) echo $process ;; esac
done | tail -1)
kill -9 $newest
`

// TestTutorial follows the page as a reader does, and runs every command. Its hosts are folders of this machine.
func TestTutorial(t *testing.T) {
	testkit.Long(t)
	r, bin := newReader(t), t.TempDir()
	r.dir = filepath.Join(t.TempDir(), "tutorial")
	r.installed = install(t)
	r.patience = 8 * time.Minute
	script := filepath.Join(r.dir, filepath.Base(tutorialScript))
	if err := cmp.Or(os.Mkdir(r.dir, 0o700), os.WriteFile(script, []byte(read(t, tutorialScript)), 0o600)); err != nil {
		t.Fatal(err)
	}
	testkit.LocalSSH(t, bin)
	python := testkit.CurrentPython(t, root())
	testkit.WriteProgram(t, filepath.Join(bin, "python3"), "#!/bin/sh\nexec '"+python+"' \"$@\"\n")
	testkit.WriteProgram(t, filepath.Join(bin, "pkill"), killOwnScript)
	setting := "export PATH='" + bin + "':$PATH; "

	commands, _ := page{tutorial, read(t, tutorial)}.commands()
	var scores []string
	for _, c := range commands {
		out, err := r.output(setting + c.text)
		if t.Logf("$ %s\n%s", c.text, out); err != nil {
			_ = r.run(setting + "starling run stop")
			t.Fatal(err)
		}
		checkSample(t, c, out)
		scores = append(scores, heldOut.FindAllString(out, 1)...)
	}
	if len(scores) != 4 || len(slices.Compact(slices.Clone(scores))) != 1 {
		t.Errorf("the four runs must end with the same score: %q", scores)
	}
}

// checkSample checks that the output has the lines of the page, with any numbers.
func checkSample(t *testing.T, c command, out string) {
	t.Helper()
	general := "\n" + variable.ReplaceAllString(out, "N")
	for _, line := range c.sample {
		if line != "..." && !strings.Contains(general, "\n"+variable.ReplaceAllString(line, "N")+"\n") {
			t.Errorf("%s does not print a line like %q", c.text, line)
		}
	}
}
