package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

const somePeer = "/ip4/127.0.0.1/tcp/1/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"

// initPrivateAgent is initAgent for a run with a key.
func initPrivateAgent(t *testing.T) string {
	t.Helper()
	return initAgent(t, "agent.yaml", "--key", filepath.Join(t.TempDir(), "run.key"))
}

func TestAnInvitedPeerTrainsWithItsInviter(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	local := []string{
		"--listen", "/ip4/127.0.0.1/tcp/0", "--set", "network.discovery.mdns=false", "--set", "worker.compute.step=5ms",
	}
	file := initPrivateAgent(t)
	_, _, lines := launch(t, append([]string{"up", "-f", file, "--recipe", "quorum"}, local...)...)
	await(t, lines, "listening")
	addr := strings.Fields(lines.Text())[1]
	await(t, lines, "status")
	args := []string{"invite", strings.Fields(lines.Text())[1], "-f", file, "--address", addr}
	expect(t, exitUsage, `the running agent has train.recipe "quorum", and the configuration "auto"`,
		append(args, "--set", "train.recipe=auto")...)
	line := expect(t, exitOK, "only machines in the same network", args...)

	_, _, joined := launch(t, append(strings.Fields(line)[1:], append(local, "--port", "0")...)...)
	await(t, joined, "private, run key")
	await(t, joined, "members    2")
}

func TestInviteWorksBeforeTheScriptHasLoadedItsModel(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	local := []string{"--listen", "/ip4/127.0.0.1/tcp/0", "--set", "network.discovery.mdns=false"}
	file, attach := initPrivateAgent(t), "--set=worker.kind=attach"
	_, _, lines := launch(t, append([]string{"up", "-f", file, attach, "--min-peers", "2"}, local...)...)
	await(t, lines, "trainer ")
	expect(t, exitUsage, `the running agent has run "lab"`, "invite", "-f", file, "--set", "run=other")
	line := expect(t, exitOK, "a joining peer keeps trying", "invite", "-f", file)

	args := append(append(strings.Fields(line)[1:], local...), "--port", "0", "--require-peers", "1h")
	joining, _, joined := launch(t, append(args, "--", "loop", "1000000000")...)
	await(t, joined, "recipe")
	if text := content(t, filepath.Join(joining.Dir, "agent.yaml")); !strings.Contains(text, "min_peers: 2") {
		t.Errorf("the joining peer lacks the inviter's flag:\n%s", text)
	}
	launch(t, "exec", "-f", file, attach, "--", "loop", "1000000000")
	await(t, joined, "members    2")
}

func TestInviteIgnoresTheRecordOfAKilledAgent(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	file := initPrivateAgent(t)
	agent, _ := start(t, "trainer ", "up", "-f", file, "--set=worker.kind=attach", "--listen", "/ip4/127.0.0.1/tcp/0")
	if err := agent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = agent.Wait() // that it was killed is an error
	expect(t, exitFailed, "start the agent first", "invite", "-f", file)
}

// Only its checkpoint shows that the inviter's run was started by starling exec.
func TestJoinAsksForAScript(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	from, args := scripted(t)
	if agent, _ := start(t, "recipe", append(args, "3")...); agent.Wait() != nil {
		t.Fatal(agent.ProcessState)
	}
	line := expect(t, exitOK, "-- COMMAND", "invite", "-f", filepath.Join(from, "a.yaml"), "--address", somePeer)
	file := filepath.Join(t.TempDir(), "agent.yaml")
	join := []string{
		"join", strings.Fields(line)[2], "-f", file, "--port", "0",
		"--listen", "/ip4/127.0.0.1/tcp/0", "--set", "network.discovery.mdns=false",
	}
	expect(t, exitUsage, "Repeat the command with:\n  -- COMMAND", join...)
	agent, out := start(t, "recipe", append(join, "--", "loop", "3")...)
	if err := agent.Wait(); err != nil || !strings.HasPrefix(out.String(), "begins at step 0") {
		t.Errorf("the script said %s, %v", out, err)
	}
	if text := content(t, file); !strings.Contains(text, `command: ["loop", "3"]`) {
		t.Errorf("starling up would not run the script:\n%s", text)
	}
}
