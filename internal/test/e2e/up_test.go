package e2e

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestInterruptedRunExitsWith130(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	name := filepath.Join(t.TempDir(), "long.yaml")
	expect(t, exitOK, "", "testnet", "init", name)
	cmd, _ := start(t, "long", "testnet", "run", name, "--set", "train.stop.time=10h")
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != exitInterrupted {
		t.Errorf("got %v", err)
	}
}

func TestInterruptedAgentLeavesInGoodOrder(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	t.Run("interrupt", func(t *testing.T) { leavesInGoodOrder(t, os.Interrupt) })
	t.Run("its terminal is closed", func(t *testing.T) { leavesInGoodOrder(t, syscall.SIGHUP) })
}

func leavesInGoodOrder(t *testing.T, sent os.Signal) {
	t.Parallel()
	name := initAgent(t, "a.yaml")
	cmd, out := start(t, "recipe", "up", "-f", name, "--json",
		"--http", "", "--listen", "/ip4/127.0.0.1/tcp/0", "--set", "network.discovery.mdns=false")
	for range 2 { // a terminal and a program around this one may each send theirs
		if err := cmd.Process.Signal(sent); err != nil {
			t.Fatal(err)
		}
	}
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	var result struct{ Reason string }
	if err := json.Unmarshal(out.Bytes(), &result); err != nil || result.Reason != "stopped" {
		t.Errorf("got %s, %v", out, err)
	}
}

func TestStatusOfAnAgentThatRuns(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	name := initAgent(t, "a.yaml")
	secret := filepath.Join(filepath.Dir(name), "secret")
	text := strings.Replace(content(t, name), "observe:", "observe:\n  password_file: secret", 1)
	if err := errors.Join(os.WriteFile(name, []byte(text), 0o600), os.WriteFile(secret, []byte("s3"), 0o600)); err != nil {
		t.Fatal(err)
	}
	_, _, lines := launch(t, "up", "-f", name, "--listen", "/ip4/127.0.0.1/tcp/0", "--set", "network.discovery.mdns=false")
	await(t, lines, "status ")
	url := strings.Fields(lines.Text())[1]
	await(t, lines, "eval ")
	out := expect(t, exitOK, "", "status", url, "-f", name)
	for _, want := range []string{
		"run        lab   recipe auto", "progress   step ", "training   local step ", "   accuracy 0.", "(this agent)",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%s\nwant %q", out, want)
		}
	}
	if out := expect(t, exitOK, "", "status", url, "-f", name, "--json"); !strings.HasPrefix(out, `{"v":1,"run":"lab"`) {
		t.Errorf("as JSON: %s", out)
	}
	out = expect(t, exitOK, "", "doctor", url, "-f", name)
	if !strings.Contains(out, "\nreachable  at its own addresses") {
		t.Errorf("doctor: %s", out)
	}
	expect(t, exitFailed, "requires a password", "status", url)
	if out := expect(t, exitOK, "", "status", "-f", name); !strings.Contains(out, "(this agent)") {
		t.Errorf("at port 0: %s", out)
	}
}
