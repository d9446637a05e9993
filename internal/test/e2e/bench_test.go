package e2e

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/task"
)

// BenchmarkAddingASlowPeer reports the time that an agent needs to a held-out loss of 0.18 beside one that is five
// times slower, divided by the time it needs alone. Each iteration is another seed. Alone it has all the data; in a
// pair each has a random half.
func BenchmarkAddingASlowPeer(b *testing.B) {
	compareTimes(b, [][]string{nil}, [][]string{nil, {"--set", "worker.compute.step=100ms"}})
}

// BenchmarkAddingASlowLink reports the same ratio for one of four equal agents, with and without a limit on the
// bandwidth of another.
func BenchmarkAddingASlowLink(b *testing.B) {
	slow := []string{"--set", "network.download_limit=800kbit", "--set", "network.upload_limit=800kbit"}
	compareTimes(b, make([][]string, 4), [][]string{3: slow})
}

// compareTimes measures two networks, each given by the flags of its agents.
func compareTimes(b *testing.B, base, changed [][]string) {
	var before, after time.Duration
	seed := 0
	for b.Loop() {
		seed++
		one, two := timeToTarget(b, seed, base), timeToTarget(b, seed, changed)
		b.Logf("seed %d: %.2f s without the slow peer or link, %.2f s with it", seed, one.Seconds(), two.Seconds())
		before, after = before+one, after+two
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(before.Seconds()/float64(seed), "s-without")
	b.ReportMetric(after.Seconds()/float64(seed), "s-with")
	b.ReportMetric(after.Seconds()/before.Seconds(), "with/without")
}

const pacedAgent = `
name: p%d
train: {seed: %d, lr: 0.8, eval_every: 0, stop: {time: 1m}}
data: {index: %[1]d, partitions: [%[3]s]}
worker: {compute: {step: 20ms, jitter: 10%%}}
checkpoint: {dir: ""}
testnet: {start_at: %q, control: true}
`

// timeToTarget starts one agent for each list of flags and measures the model of the first. All begin to train at one
// instant, so that starting processes and connecting them is not measured.
func timeToTarget(b *testing.B, seed int, flags [][]string) time.Duration {
	begin := time.Now().Add(3 * time.Second)
	var agents []*agentProcess
	var peers []string
	for i, own := range flags {
		a := newAgentProcess(b, pacedAgent, i, seed, strings.Repeat("{}, ", len(flags)), begin.Format(time.RFC3339Nano))
		agents, peers = append(agents, a), append(peers, "--peer", a.up(slices.Concat(peers, own)...))
		defer a.kill()
	}
	for _, a := range agents[1:] {
		a.find(`(joined)`)
	}
	loss := heldOutLoss(b, agents[0])
	if time.Now().After(begin) {
		b.Fatal("the agents were not ready in time: run this on an idle machine")
	}
	time.Sleep(time.Until(begin))
	for loss() > 0.18 {
		time.Sleep(20 * time.Millisecond)
	}
	return time.Since(begin)
}

// heldOutLoss returns a function that evaluates the current estimate of an agent.
func heldOutLoss(b *testing.B, a *agentProcess) func() float64 {
	check := func(err error) {
		if err != nil {
			b.Fatalf("%v\n%s", err, a.log())
		}
	}
	digits, err := task.Load(b.Context(), settings.DefaultTrain().Spec())
	check(err)
	url, params := a.find(`status +(http\S+)`)+node.StandingPath, len(digits.Initial(0))
	return func() float64 {
		response, err := http.Get(url)
		check(err)
		defer response.Body.Close()
		standing, err := node.ReadStanding(response.Body, params)
		check(err)
		score, err := digits.Evaluate(standing.Params)
		check(err)
		return score.Loss
	}
}
