//go:build linux || darwin

package e2e

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestAPeerJoinsARunByInvitation(t *testing.T) {
	testkit.Long(t)
	w := newWorkplace(t)
	run := w.rented("--hosts gpu1,gpu2 --set train.min_peers=3").await(`^\S+ +waiting for peers$`)
	shell := func(dir, line string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", "PATH="+w.bin+":$PATH; "+line)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	advice, _ := shell(w.root, "starling invite") // it fails, and names the command that does not
	_, command, _ := strings.Cut(strings.TrimSpace(advice), "\n")
	printed, err := shell(w.root, command+" 2>/dev/null")
	if err != nil {
		t.Fatalf("%s: %v", advice, err)
	}

	other := t.TempDir()
	w.write(filepath.Join(other, "train.py"), lineScript+`print("speaks:", starling.speaks())`)
	out, err := shell(other, "export HOLD=none; starling join "+strings.Fields(printed)[2]+
		" --port 0 --listen /ip4/127.0.0.1/tcp/0 --set network.discovery.mdns=false -- "+w.python+" train.py")
	if err != nil || !strings.Contains(out, "speaks: False") {
		t.Fatalf("%v:\n%s", err, out)
	}
	run.finish(0, `^result +step 1200 of 1200`)
	var invited seenByScript
	if err := json.Unmarshal([]byte(content(t, filepath.Join(other, "seen.json"))), &invited); err != nil {
		t.Fatal(err)
	}
	first := w.seen("gpu1")
	for _, name := range []string{"STARLING_ATTACH", "STARLING_SEED", "PYTHONHASHSEED"} {
		if got, want := invited.Env[name], first.Env[name]; got != want || want == "" {
			t.Errorf("the invited peer has %s=%q, and the first peer %q", name, got, want)
		}
	}
}
