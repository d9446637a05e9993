package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestInviteWorksBeforeTheScriptHasLoadedItsModel(t *testing.T) {
	t.Parallel()
	local := []string{"--listen", "/ip4/127.0.0.1/tcp/0", "--set", "network.discovery.mdns=false"}
	dir, _ := inviter(t)
	file, attach := filepath.Join(dir, "agent.yaml"), "--set=worker.kind=attach"
	_, _, lines := launch(t, append([]string{"up", "-f", file, attach, "--min-peers", "2"}, local...)...)
	await(t, lines, "trainer ")
	expect(t, exitUsage, `the running agent has run "lab"`, "", "invite", "-f", file, "--set", "run=other")
	line := expect(t, exitOK, "a joining peer keeps trying", "", "invite", "-f", file)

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
	t.Parallel()
	dir, _ := inviter(t)
	file := filepath.Join(dir, "agent.yaml")
	agent, _ := start(t, "trainer ", "up", "-f", file, "--set=worker.kind=attach", "--listen", "/ip4/127.0.0.1/tcp/0")
	if err := agent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = agent.Wait() // that it was killed is an error
	expect(t, exitFailed, "start the agent first", "", "invite", "-f", file)
}

func TestJoinWritesTheInvitersGoal(t *testing.T) {
	t.Parallel()
	dir, invite := inviter(t)
	old := filepath.Join(dir, "old.yaml")
	if err := writeNew(old, "version: 1\nrun: lab\n"); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		`goal: "sooner"`: invite,
		`goal: "better"`: append(slices.Clone(invite), "--set", "train.goal=better"),
		"":               {"invite", "-f", old, "--address", somePeer},
	} {
		to, join := joiner(t)
		expect(t, exitOK, "wrote", expect(t, exitOK, "", "", args...), join...)
		text := content(t, filepath.Join(to, "agent.yaml"))
		if !strings.Contains(text, want) || want == "" && strings.Contains(text, "goal") {
			t.Errorf("want the setting %q in\n%s", want, text)
		}
	}
}
