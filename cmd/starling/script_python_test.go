package main

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/sequence"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/config"
)

// agreedVariables are those on which the scripts of a run must agree, with values as from starling run.
var agreedVariables = map[string]string{
	host.AttachVariable: "python3 train.py", host.LossVariable: "sum", host.SeedVariable: "77", hashSeedVariable: "0",
}

func TestEveryVariableOfAScriptIsClassified(t *testing.T) {
	t.Parallel()
	own := []string{
		"STARLING_SOCKET", "STARLING_BOARD", node.RunKeyVariable, startVariable, joinVariable, sequence.Variable,
		host.SlowVariable, host.CopyVariable, host.RecordsVariable, host.VerifyVariable, host.GPUVariable,
		host.WeightLimitVariable, host.LayerCacheVariable, host.HostPeersVariable,
	}
	for _, name := range reserved {
		if _, agreed := agreedVariables[name]; agreed == slices.Contains(own, name) {
			t.Errorf("%s: add it to worker.python and agreedVariables if peers must agree on it, or else to own", name)
		}
	}
}

func loadFile(t *testing.T, file string, set ...string) *node.Config {
	t.Helper()
	c, _, err := (&inputs{files: []string{file}, set: set}).loadAgent("")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestAnInvitedPeerGetsWhatTheRunningAgentWasStartedWith(t *testing.T) {
	t.Parallel()
	from, invite := inviter(t)
	hostname, _ := os.Hostname()
	running := loadFile(t, filepath.Join(from, "agent.yaml"), "run=flagged", "train.goal=sooner", "train.compress=false",
		"train.batches=shared", "train.min_bits=32", "train.stop.steps=9", "train.seed=9007199254740993",
		"train.tune=false", "topology.graph=full", "network.listen=[/ip4/127.0.0.1/tcp/0]")
	running.Worker.Kind, running.Worker.Env = config.KindExec, agreedVariables
	running.Worker.Speakers = []string{hostname, "other"}
	defer recordLaunch(running)()

	line := expect(t, exitcode.OK, "any variable that --env", "", append(invite, "--set", "train.stop.steps=5")...)
	to, join := joiner(t)
	expect(t, exitcode.OK, "because worker.speakers lists", line, append(join, "--", "python3", "train.py")...)
	got := loadFile(t, filepath.Join(to, "agent.yaml"))
	running.Train.Stop.Steps = 5
	if got.Run != running.Run || !reflect.DeepEqual(got.Train, running.Train) || got.Topology.Graph != "full" {
		t.Errorf("the joining peer has\n%s", content(t, filepath.Join(to, "agent.yaml")))
	}
	if !slices.Equal(got.Worker.Speakers, running.Worker.Speakers) || slices.Contains(got.Worker.Speakers, got.Name) {
		t.Errorf("the peer %s has the speakers %q", got.Name, got.Worker.Speakers)
	}

	if err := preparePython(got); err != nil {
		t.Fatal(err)
	}
	for name, want := range agreedVariables {
		if got.Worker.Env[name] != want {
			t.Errorf("its script has %s=%q, want %q", name, got.Worker.Env[name], want)
		}
	}
	startup := filepath.SplitList(got.Worker.Env["PYTHONPATH"])[0]
	if _, err := os.Stat(filepath.Join(startup, "sitecustomize.py")); err != nil || !strings.HasPrefix(startup, to) {
		t.Errorf("its PYTHONPATH begins with %s: %v", startup, err)
	}
}

func TestOnlyARunningPeerOfStarlingRunInvites(t *testing.T) {
	t.Parallel()
	dir, invite := inviter(t)
	for _, step := range [][3]string{
		{"command.json", "{}", "only a running peer"},
		{"attendance.json", `{"training": 1}`, "trains its model 2"},
	} {
		if err := writeNew(filepath.Join(dir, step[0]), step[1]); err != nil {
			t.Fatal(err)
		}
		expect(t, exitcode.Usage, step[2], "", invite...)
	}
}

func TestADeclaredLossNeedsPeersThatCanShare(t *testing.T) {
	t.Parallel()
	for peers, refused := range map[int]bool{0: false, 16: false, 17: true} {
		c := config.Default()
		c.Worker.Python.Loss = "mean"
		c.Train.Goal = "sooner"
		c.Train.Batches = "shared"
		c.Train.MinPeers = peers
		c.Topology.Graph = "auto"
		if err := checkDeclaredLoss(c); (err != nil) != refused {
			t.Errorf("%d peers: got %v", peers, err)
		}
	}
}
