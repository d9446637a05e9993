package testnet_test

import (
	"fmt"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// trickleBed is eight peers on a 2 x 4 torus, which is a cube. Sending the model in float32 takes ten steps.
const trickleBed = `version: 1
name: trickle
seed: 5
seeds: 2
peers:
  count: 8
  defaults: {compute: {step: 20ms, jitter: 10%}, link: {up: 578kbit/s, latency: 1ms}}
topology: {graph: torus}
train:
  task: {dataset: digits, model: mlp-48, batch: 8}
  recipe: trickle
  lr: 0.2
  stop: {time: 8s, target: {metric: eval/loss, at_most: 10}}
output: {events: none, keep: none}
`

func onBed(t *testing.T, metric string, set ...string) float64 {
	t.Helper()
	s, _ := run(t, mustLoad(t, trickleBed, set...))
	sum := 0.0
	for _, r := range s.Runs {
		value, ok := r.Metric(metric)
		if !ok {
			t.Fatalf("no metric %s with %q", metric, set)
		}
		sum += value
	}
	t.Logf("%s %.3f with %q", metric, sum/float64(len(s.Runs)), set)
	return sum / float64(len(s.Runs))
}

const (
	freeLinks = "peers.defaults.link.up=100Gbit/s"
	straggler = "peers.groups=[{name: g, select: 3, compute: {step: 10x}}]"
)

func TestTrickleLosesLittleToFaults(t *testing.T) {
	testkit.Study(t)
	base := onBed(t, "loss")
	const target = "train.stop.target.at_most=0.2"
	exact := onBed(t, "time_to_target_s", target, freeLinks, "topology.graph=full", "train.recipe=dpsgd",
		"train.local_steps=16")
	if got := onBed(t, "time_to_target_s", target); got > 1.1*exact {
		t.Errorf("%.2f s to the target, and %.2f s with exact averages on free links", got, exact)
	}
	if waiting := onBed(t, "loss", freeLinks, straggler, "train.recipe=dpsgd"); waiting < 2*base {
		t.Errorf("waiting for the straggler gives %.3f, so the task is too easy", waiting)
	}
	for _, c := range []struct {
		set  string
		cost float64
	}{
		{straggler, 0.04},
		{"peers.defaults.link.up=116kbit/s", 0.03}, // 0.012 to 0.024 over seeds
		{"peers.defaults.link.loss=20%", 0.05},
		{"peers.groups=[{name: g, select: 3, link: {up: 58kbit/s}}]", 0.02},
		{"schedule=[{at: 4s, do: kill, peers: 3}]", 0.02},
		{"schedule=[{at: 4s, do: join, peers: 3}]", 0.02},
		{"schedule=[{at: 200ms, do: pause, peers: 3, for: 7s}]", 0.02},
		{"schedule=[{at: 1500ms, do: kill, peers: 3, restart_after: 5s}]", 0.02},
	} {
		if got := onBed(t, "loss", c.set); got > base+c.cost {
			t.Errorf("%s: loss %.3f, want at most %.3f + %v", c.set, got, base, c.cost)
		}
	}
}

// Only one peer has the digit 7, so without its data the recall of that class is 0. If that peer is ten times slower,
// the model learns the class later, but nearly as well.
func TestTrickleKeepsTheDataOfASlowPeer(t *testing.T) {
	testkit.Study(t)
	recall := func(step string, set ...string) float64 {
		owner := fmt.Sprintf("peers.groups=[{name: g, select: 3, compute: {step: %s}, data: {only_classes: [7]}}]", step)
		return onBed(t, "recall/7", append(set, owner)...)
	}
	long := []string{"train.stop.time=24s", "seeds=4"}
	if fast, got := recall("1x", long...), recall("10x", long...); got < 0.85*fast || fast < 0.95 {
		t.Errorf("after 120 steps of a slow owner the recall is %.3f, and with a fast one %.3f", got, fast)
	}

	// After 40 steps the slow owner is half way, and only because rate_cap scales up its updates.
	fast := recall("1x")
	if got := recall("10x"); got < 0.5*fast {
		t.Errorf("after 40 steps of a slow owner the recall is %.3f, and with a fast one %.3f", got, fast)
	}
	if got := recall("10x", "train.rate_cap=1"); got > 0.25*fast {
		t.Errorf("recall %.3f without a gain, so the task does not need one", got)
	}
}

func TestTrickleUnderAttack(t *testing.T) {
	testkit.Study(t)
	attacked := func(kind string, set ...string) float64 {
		liar := fmt.Sprintf("peers.groups=[{name: g, select: 3, attack: %s}]", kind)
		return onBed(t, "accuracy", append(set, liar, "topology.graph=full", "seeds=1")...)
	}
	for _, kind := range []string{"sign-flip", "noise", "equivocate", "stale", "alie"} {
		if got := attacked(kind, "train.robust=clip"); got < 0.9 {
			t.Errorf("%s with robust clip: accuracy %.3f", kind, got)
		}
	}
	for _, kind := range []string{"explode", "silence", "slow-loris", "flood", "boast"} {
		if got := attacked(kind); got < 0.93 {
			t.Errorf("%s: accuracy %.3f", kind, got)
		}
	}
	if got := attacked("stale"); got > 0.85 {
		t.Errorf("accuracy %.3f without a rule, so the attack has no effect", got)
	}
}
