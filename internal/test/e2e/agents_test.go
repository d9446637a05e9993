package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/wire"
)

// agentProcess is an agent on loopback with a folder of its own.
type agentProcess struct {
	tb   testing.TB
	dir  string
	cmd  *exec.Cmd
	done chan struct{}
}

// newAgentProcess writes the configuration of an agent, with some more sections in YAML.
func newAgentProcess(tb testing.TB, sections string, args ...any) *agentProcess {
	tb.Helper()
	a := &agentProcess{tb: tb, dir: tb.TempDir()}
	const common = "version: 1\nrun: test\nnetwork: {listen: [/ip4/127.0.0.1/tcp/0], discovery: {mdns: false}}\n"
	text := fmt.Appendf(nil, common+sections, args...)
	if err := os.WriteFile(filepath.Join(a.dir, "agent.yaml"), text, 0o600); err != nil {
		tb.Fatal(err)
	}
	return a
}

// up starts the agent, or starts it again, and returns its address.
func (a *agentProcess) up(args ...string) string {
	a.tb.Helper()
	log, err := os.Create(filepath.Join(a.dir, "log"))
	if err != nil {
		a.tb.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command("starling", append([]string{"up", "-f", "agent.yaml", "--http", "127.0.0.1:0"}, args...)...)
	cmd.Dir, cmd.Stderr = a.dir, log
	if err := cmd.Start(); err != nil {
		a.tb.Fatal(err)
	}
	done := make(chan struct{})
	a.cmd, a.done = cmd, done
	go func() {
		_ = cmd.Wait() // tests read ProcessState
		close(done)
	}()
	a.tb.Cleanup(a.kill)
	return a.find(`listening +(\S+)`)
}

func (a *agentProcess) kill() {
	_ = a.cmd.Process.Kill() // it may have ended
	<-a.done
}

func (a *agentProcess) log() string {
	text, err := os.ReadFile(filepath.Join(a.dir, "log"))
	if err != nil {
		a.tb.Fatal(err)
	}
	return string(text)
}

// until polls a condition that must hold by the time the agent ends.
func (a *agentProcess) until(what string, met func() bool) {
	a.tb.Helper()
	held := false
	defer func() {
		if !held {
			a.tb.Logf("the agent printed:\n%s", a.log())
		}
	}()
	testkit.Eventually(a.tb, what, func() bool {
		ended := a.ended()
		if held = met(); ended && !held {
			a.tb.Fatalf("the agent ended without %s", what)
		}
		return held
	})
}

func (a *agentProcess) ended() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// succeeds waits for the agent to end with exit code 0.
func (a *agentProcess) succeeds() {
	a.tb.Helper()
	a.until("its end", a.ended)
	if !a.cmd.ProcessState.Success() {
		a.tb.Fatalf("%v\n%s", a.cmd.ProcessState, a.log())
	}
}

// exportedHash exports the model of the agent's newest checkpoint, and returns the hash of its parameters.
func (a *agentProcess) exportedHash() wire.Hash {
	a.tb.Helper()
	a.run("model", "export", "checkpoints", "model.safetensors")
	return wire.ParamsHash(readParams(a.tb, filepath.Join(a.dir, "model.safetensors")))
}

// readParams returns the parameters of a model file or a folder of checkpoints.
func readParams(tb testing.TB, path string) (params []float32) {
	tb.Helper()
	tensors, _, err := checkpoint.ReadModel(path)
	if err != nil {
		tb.Fatal(err)
	}
	for _, tensor := range tensors {
		params = append(params, tensor.Values...)
	}
	return params
}

// find waits for a match in the log and returns its first group.
func (a *agentProcess) find(pattern string) string {
	a.tb.Helper()
	re := regexp.MustCompile(pattern)
	a.until(pattern, func() bool { return re.MatchString(a.log()) })
	return re.FindStringSubmatch(a.log())[1]
}

// run runs a command in the folder of the agent and returns its output.
func (a *agentProcess) run(args ...string) string {
	a.tb.Helper()
	cmd := exec.Command("starling", args...)
	cmd.Dir = a.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		a.tb.Fatalf("starling %v: %v\n%s", args, err, out)
	}
	return string(out)
}
