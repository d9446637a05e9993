package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// The example of a testnet with a script trains, and its report plots the script's figures.
func TestTestnetTrainsTheExampleScript(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	program, out := testkit.Python(t, "numpy", "torch"), t.TempDir()
	run := func(args ...string) string {
		printed, err := exec.Command("starling", args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, printed)
		}
		return string(printed)
	}
	table := run("testnet", "run", "../../../python/examples/spirals.yaml", "--only", "auto", "-o", out,
		"--set", "script.command.0="+program, "--set", "script.flags.steps=30", "--set", "train.stop.time=3m",
		"--set", "peers.count=2", "--set", "peers.groups=[]", "--set", "schedule=[]", "--set", "output.events=always",
		"--set", "peers.defaults.compute.step=80ms", "--set", "expect=[{metric: figure/eval/loss, at_most: 1.7}]")
	if !strings.Contains(table, "eval/accuracy") || !strings.Contains(table, "1 ok, 0 failed") {
		t.Errorf("it prints\n%s", table)
	}
	page := t.TempDir()
	run("report", out, "-o", page)
	if plots, _ := filepath.Glob(filepath.Join(page, "plots", "*-figure-*.svg")); len(plots) != 3 {
		t.Errorf("plots of figures: %v", plots)
	}
}

// Neither a script nor its child outlives a testnet that is interrupted or killed.
func TestNoScriptOutlivesATestnet(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for _, sent := range []os.Signal{os.Interrupt, os.Kill} {
		dir := t.TempDir()
		t.Run(sent.String(), func(t *testing.T) {
			t.Parallel()
			const text = "version: 1\nname: sleeps\npeers: {count: 2}\ntopology: {graph: full}\ntrain: {stop: {time: 1h}}\n" +
				"script: {command: [sh, sleep.sh]}\n"
			const script = "sleep 1000 &\necho $$ $! >>pids\nwait\n"
			for name, content := range map[string]string{"m.yaml": text, "sleep.sh": script} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			cmd := exec.Command("starling", "testnet", "run", "m.yaml")
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "TMPDIR="+dir)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer cmd.Process.Kill()
			var pids []string
			testkit.Eventually(t, "the scripts to start", func() bool {
				written, _ := os.ReadFile(filepath.Join(dir, "pids")) // retried until the file exists
				pids = strings.Fields(string(written))
				return len(pids) == 4
			})
			if err := cmd.Process.Signal(sent); err != nil {
				t.Fatal(err)
			}
			if err := cmd.Wait(); sent == os.Interrupt && cmd.ProcessState.ExitCode() != exitInterrupted {
				t.Errorf("it ended with %v", err)
			}
			for _, pid := range pids {
				testkit.Eventually(t, "process "+pid+" to end", func() bool {
					stat, err := os.ReadFile("/proc/" + pid + "/stat")
					return err != nil || strings.Contains(string(stat), ") Z ")
				})
			}
		})
	}
}
