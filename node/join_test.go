package node

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// The joining peer's steps are too slow for it to learn anything itself.
func TestJoiningPeerFetchesState(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		var sa, sb console
		a := startWithConsole(t, sim.config(t, "lab-pc"), &sa)
		testkit.Eventually(t, "a good estimate", func() bool {
			score, err := a.task.Evaluate(a.Estimate().Params)
			// Earlier, the accuracy can fall by a tenth before the joining peer fetches the state.
			return err == nil && score.Accuracy > 0.85 && a.Estimate().Steps > 300
		})
		before := a.Estimate()
		config := sim.config(t, "home-gpu", a.Addrs()...)
		if err := config.Worker.Compute.Step.UnmarshalText([]byte("1m")); err != nil {
			t.Fatal(err)
		}
		b := startWithConsole(t, config, &sb)
		sb.eventually(t, "state      fetched the model of step ")
		sb.eventually(t, "joined     lab-pc")
		if got := b.Estimate(); got.Steps < before.Steps || got.Round < before.Round {
			t.Errorf("the joiner is at step %d, round %d; the run was at %d, %d",
				got.Steps, got.Round, before.Steps, before.Round)
		}
		if score, err := b.task.Evaluate(b.Estimate().Params); err != nil || score.Accuracy < 0.8 {
			t.Errorf("the joiner has accuracy %.3f, error %v", score.Accuracy, err)
		}
		line := regexp.MustCompile(`state      fetched the model of step [0-9,]+ from lab-pc \(14\.4 KB in [0-9.]+ s\)`)
		if !line.MatchString(sb.text()) {
			t.Errorf("output:\n%s", sb.text())
		}
		sa.eventually(t, " to home-gpu (14.4 KB in ")
		for r, kind := range map[*running]string{a: "state.serve", b: "state.fetch"} {
			r.stop(t)
			if n := countEvents(t, r.config)[kind]; n != 1 {
				t.Errorf("%s has %d lines of %s", r.config.Name, n, kind)
			}
		}
	})
}

func TestCancelWhileJoining(t *testing.T) {
	t.Parallel()
	c := agentConfig(t, "a", "/ip4/127.0.0.1/tcp/1/p2p/12D3KooWLZw7zeopmDEML7TojkvTpiZaeZJdT4bPmn33VjdYkJxr")
	n := open(t, c)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	result, err := n.Run(ctx)
	if err != nil || result.Steps != 0 || result.Reason != "stopped" {
		t.Errorf("ended with %+v, %v", result, err)
	}
}

func TestStateTransferBetweenScripts(t *testing.T) {
	t.Parallel()
	var s console
	first := attachConfig(t, "a")
	loop := trainLoop(t, first, 10)
	a := start(t, open(t, first))
	testkit.Eventually(t, "the loop learns", func() bool { return a.Estimate().Params[0] > 9 })
	second := attachConfig(t, "b", a.Addrs()...)
	other := trainLoop(t, second, 10)
	b := startWithConsole(t, second, &s)
	s.eventually(t, "state      fetched the model of step ")
	if x := b.Estimate().Params[0]; x < 9 {
		t.Errorf("the joiner begins with %g", x)
	}
	for _, r := range []*running{b, a} {
		r.stop(t)
	}
	for _, over := range []<-chan loopResult{loop, other} {
		if l := <-over; l.err != nil || l.last[0] < 9 {
			t.Errorf("a loop ended with %v, %v", l.last, l.err)
		}
	}
}
