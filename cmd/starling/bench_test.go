//go:build !race

package main

import (
	"net/http"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/train/task"
)

// BenchmarkAddingASlowPeer reports the time that an agent needs to a held-out loss of 0.18 beside one that is five
// times slower, divided by the time it needs alone. Each iteration is another seed. Alone it has all the data; in a
// pair each has a random half.
func BenchmarkAddingASlowPeer(b *testing.B) {
	var alone, pair time.Duration
	seed := 0
	for b.Loop() {
		seed++
		one, two := timeToTarget(b, seed, "{}", "20ms"), timeToTarget(b, seed, "{}, {}", "20ms", "100ms")
		b.Logf("seed %d: alone %.2f s, pair %.2f s", seed, one.Seconds(), two.Seconds())
		alone, pair = alone+one, pair+two
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(alone.Seconds()/float64(seed), "s-alone")
	b.ReportMetric(pair.Seconds()/float64(seed), "s-pair")
	b.ReportMetric(pair.Seconds()/alone.Seconds(), "pair/alone")
}

const pacedAgent = `
name: p%d
train: {seed: %d, lr: 0.8, eval_every: 0, stop: {time: 1m}}
data: {index: %[1]d, partitions: [%[3]s]}
worker: {compute: {step: %s, jitter: 10%%}}
checkpoint: {dir: ""}
testnet: {start_at: %q, control: true}
`

// timeToTarget starts one agent for each step time and measures the model of the first. All begin to train at one
// instant, so that starting processes and connecting them is not measured.
func timeToTarget(b *testing.B, seed int, partitions string, steps ...string) time.Duration {
	begin := time.Now().Add(3 * time.Second)
	var agents []*agentProcess
	var peers []string
	for i, step := range steps {
		a := newAgentProcess(b, pacedAgent, i, seed, partitions, step, begin.Format(time.RFC3339Nano))
		agents, peers = append(agents, a), append(peers, "--peer", a.up(peers...))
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
