package node

import (
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
)

// TestEndings ends one of two peers in each way. It checks what that peer says and saves, and how its neighbour, which
// keeps training, sees it leave.
func TestEndings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		recipe settings.Recipe
		reason string
		final  string // the peer's line on the final average, if any
	}{
		{"dpsgd", reasonSteps, "final      no neighbour has finished, so there is no final average; training"},
		{"dpsgd", reasonStopped, ""},
		{"dpsgd", reasonKilled, ""},
		{"trickle", reasonSteps, "final      averaging the model with 1 neighbour; Ctrl-C skips this"},
		{"trickle", reasonStopped, ""},
		{"trickle", reasonKilled, ""},
	} {
		t.Run(string(c.recipe)+" "+c.reason, func(t *testing.T) {
			t.Parallel()
			var saidA, saidB console
			ca := attachConfig(t, "a")
			ca.Train.Recipe = c.recipe
			a := resumeWithoutTrainer(t, ca, &saidA)
			cb := attachConfig(t, "b", a.Addrs()...)
			if cb.Train.Recipe = c.recipe; c.reason == reasonSteps {
				cb.Train.Stop.Steps = 200
			}
			b := resumeWithoutTrainer(t, cb, &saidB)
			saidA.eventually(t, "joined     b")
			saidB.eventually(t, "joined     a")
			scriptA := newCounter(t, attachTo(t, ca), 0, vector())
			scriptB := newCounter(t, attachTo(t, cb), 0, vector())
			waitA := scriptA.runOn()
			scriptB.stepUntil("a mix", func() bool { return scriptB.steps > 20 && hasMixed(b) })
			waitB := scriptB.runOn()
			switch c.reason {
			case reasonStopped:
				b.kill(nil)
			case reasonKilled:
				b.kill(ErrKilled)
			}
			<-b.done
			waitB()

			text := saidB.text()
			if b.err != nil || b.result.Reason != c.reason || !strings.Contains(text, c.final) ||
				c.final == "" && strings.Contains(text, "final  ") {
				t.Errorf("ended with %q, %v, and said\n%s", b.result.Reason, b.err, text)
			}
			if saved := strings.Contains(text, "saved in"); saved == (c.reason == reasonKilled) {
				t.Errorf("a final checkpoint is %t:\n%s", saved, text)
			} else if saved {
				tensors, _, err := checkpoint.ReadModel(string(cb.Checkpoint.Dir))
				if check(t, err); !slices.Equal(tensors[0].Values, b.result.Params) {
					t.Errorf("the checkpoint has %v, the result %v", tensors[0].Values, b.result.Params)
				}
			}
			if c.reason == reasonSteps {
				saidA.eventually(t, "left       b has finished")
			} else if saidA.eventually(t, "training alone"); strings.Contains(saidA.text(), "finished") {
				t.Errorf("the neighbour said\n%s", saidA.text())
			}
			a.stop(t)
			waitA()
		})
	}
}

// resumeWithoutTrainer starts a peer that knows its model from a checkpoint and trains when a script attaches.
func resumeWithoutTrainer(t *testing.T, c *Config, s *console) *running {
	first := *c
	first.Network.Peers, first.Train.Initial = nil, sharedInitial(t)
	stepOnce(t, &first)
	return startWithConsole(t, c, s)
}

// sharedInitial returns a train.initial for vector() with the same values at every call, so that peers have one
// lineage.
func sharedInitial(t *testing.T) settings.Path {
	c := attachConfig(t, "initial")
	stepOnce(t, c)
	return c.Checkpoint.Dir
}

func stepOnce(t *testing.T, c *Config) {
	c.Train.Stop.Steps = 1
	loop := trainLoop(t, c, 1)
	<-start(t, open(t, c)).done
	<-loop
}

func attachTo(t *testing.T, c *Config) *remote.Client {
	client, err := remote.Attach(awaitSocket(t, c), remote.Shared, vector())
	check(t, err)
	return client
}
