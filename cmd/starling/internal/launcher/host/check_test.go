//go:build linux || darwin

package host

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestCheckOfAScript(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	python := testkit.Python(t, "numpy")
	bin := t.TempDir()
	testkit.WriteProgram(t, bin+"/torchrun", "#!"+python+"\nraise SystemExit('the check has run the program')\n")
	testkit.WriteProgram(t, bin+"/accelerate", "#!/bin/sh\n'''exec' \""+python+`" "$0" "$@"`+"\n' '''\n")
	testkit.WriteProgram(t, bin+"/python2", "#!/bin/sh\necho SyntaxError >&2; exit 1\n")
	const passes, uses = `^\[\] <nil>$`, "import starling\n"
	for name, c := range map[string]struct {
		command, want string
		files         []string
	}{
		"nothing runs": {"PY -u a.py --config b.py", passes, []string{"a.py", uses + "import json, numpy\nexit(1)"}},
		"optional imports": {"PY a.py", passes, []string{
			"a.py", uses + "try:\n import no1\nexcept ImportError: pass\ndef f():\n import no2\nif 0:\n import no3",
		}},
		"missing": {"PY a.py", `cannot import no1 \(for a.py\), no2 \(for a.py\)`, []string{
			"a.py", "from no2.x import y\nif __name__ == \"__main__\":\n import no1",
		}},
		"through the project": {"PY src/a.py", `cannot import no1 \(for \S*lib/deep.py\):`, []string{
			"src/a.py", "import lib.top", "src/lib/top.py", "from . import deep", "src/lib/deep.py", "import a, no1",
		}},
		"module":          {"PY -m lib.a", `cannot import no1`, []string{"lib/a.py", "import no1"}},
		"launcher":        {"torchrun --nproc_per_node 2 a.py", `cannot import no1`, []string{"a.py", "import no1"}},
		"long path":       {"accelerate launch a.py", `cannot import no1`, []string{"a.py", "import no1"}},
		"changed path":    {"PY a.py", `^\[.*no1 .*, unless .*\] <nil>`, []string{"a.py", uses + "import no1 # sys.path"}},
		"no script":       {"PY b.py", `it has no file b.py`, nil},
		"syntax":          {"PY a.py", `cannot read a.py: .*line 2`, []string{"a.py", "\nif:"}},
		"no starling":     {"PY a.py", `^\[a.py does not mention starling.*<nil>`, []string{"a.py", ""}},
		"late PyTorch":    {"PY a.py", passes, []string{"a.py", "import b", "b.py", "def f():\n from torch import nn"}},
		"late module":     {"PY a.py", passes, []string{"a.py", "def f():\n import b", "b.py", uses}},
		"late and broken": {"PY a.py", passes, []string{"a.py", uses + "if 0:\n import b", "b.py", "if:"}},
		"shell script":    {"sh a.sh", `^\[sh is not Python.*<nil>`, nil},
		"ancient Python":  {"python2 a.py", `does not work as Python 3.9 or later .*SyntaxError`, nil},
		"shadowed module": {"PY src/a.py", passes, []string{"src/a.py", uses, "json.py", "exit(1)"}},
	} {
		client, place := connect(t)
		write(t, filepath.Join(place.Dir, "project"), append(c.files, "README", "")...)
		command := strings.Fields(c.command)
		command[0] = strings.Replace(command[0], "PY", python, 1)
		env := []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "STARLING_ATTACH=a"}
		report, err := client.Check(Script{Command: command, Env: env})
		if got := fmt.Sprint(report.Notes, err); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
