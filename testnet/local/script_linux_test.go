package local

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet"
)

// awaitState waits until every process is in one of the states of /proc/PID/stat. One that is gone counts as Z.
func awaitState(t *testing.T, pids []string, states string) {
	t.Helper()
	testkit.Eventually(t, "state "+states, func() bool {
		return !slices.ContainsFunc(pids, func(pid string) bool {
			stat, _ := os.ReadFile(filepath.Join("/proc", pid, "stat")) // empty if it is gone
			_, state, _ := strings.Cut(string(stat), ") ")
			return !strings.ContainsAny((state + "Z")[:1], states)
		})
	})
}

// Every fault reaches the agent, the script, and a worker of the script that has a session of its own.
func TestFaultsReachTheScript(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	plan := scriptPlan(t, "train.recipe=auto", "schedule=[{at: 1m, do: kill, peers: 1, restart_after: 1s}]")
	plan.Script.Command = append(plan.Script.Command, "--worker")
	d, err := newDeployment(t.Context(), plan, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	net, err := startProcesses(t.Context(), os.Args[0], d)
	if err != nil {
		t.Fatal(err)
	}
	p := net.(*processes)
	defer p.stop()
	pids := func(v int) []string {
		worker, err := os.ReadFile(filepath.Join(d.folder(v), "worker"))
		if err != nil {
			t.Fatal(err)
		}
		agent, script := p.peers[v].Pid(), p.peers[v].script.Pid()
		return []string{strconv.Itoa(agent), strconv.Itoa(script), strings.TrimSpace(string(worker))}
	}
	act := func(do testnet.ActionKind) {
		if err := p.act(t.Context(), testnet.Action{Do: do, Peer: 1}); err != nil {
			t.Fatalf("%s: %v", do, err)
		}
	}
	testkit.Eventually(t, "a checkpoint", func() bool {
		saved, _ := filepath.Glob(filepath.Join(d.folder(1), checkpointDir, "[^.]*", "manifest.json"))
		return len(saved) > 0
	})
	slow, stale := testnet.Action{Do: testnet.Slow, Factor: 2}, testnet.Action{Do: testnet.Attack, Kind: "stale"}
	if err := p.client.sendWithRetry(t.Context(), 1, controls{controlOf(slow), controlOf(stale)}); err != nil {
		t.Error(err)
	}
	first := pids(1)
	act(testnet.Pause)
	awaitState(t, first, "T")
	act(testnet.Resume)
	awaitState(t, first, "RS")
	act(testnet.Kill)
	awaitState(t, first, "Z")
	act(testnet.Restart)
	testkit.Eventually(t, "the script to resume from the checkpoint", func() bool {
		status := p.statuses(t.Context())[1]
		return status != nil && status.Figures["resumed"] > 0 && status.Trained > 0
	})
	all := slices.Concat(pids(0), pids(1))
	act(testnet.Leave)
	if err := p.stop(); err != nil {
		t.Error(err)
	}
	awaitState(t, all, "Z")
	select {
	case err := <-p.failed():
		t.Errorf("a fault counts as a failure: %v", err)
	default:
	}
}
