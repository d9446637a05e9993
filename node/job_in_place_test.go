package node

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
)

// A script that is trained in place holds its peer's only model.
func TestAScriptThatIsDownAtTheEndOfTheRun(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		mode           string
		neighbourStays bool
	}{
		"shared":       {remote.Shared, true},
		"copied":       {remote.Copied, true},
		"no neighbour": {remote.Copied, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const total = 30 // a peer without a timed step follows one neighbour only that far
			attach := func(config *Config) *remote.Client {
				client, err := remote.Attach(awaitSocket(t, config), c.mode, counterModel)
				check(t, err)
				client.Total = total
				return client
			}
			var scripts sync.WaitGroup
			var model []float32
			dropped := make(chan struct{})
			first := attachConfig(t, "a")
			opened, steady := startInPlace(t, oneJob(first, "trickle", 2), nil), attach(first)
			scripts.Go(func() {
				s := newCounter(t, steady, 1, counterModel)
				<-dropped
				s.follow(1, time.Millisecond)
				model = s.params()
			})
			a := opened()
			config := attachConfig(t, "b", a.Addrs()...)
			config.Train.Stop.Steps, config.Checkpoint.Every = total, settings.Duration(time.Hour)
			opened = startInPlace(t, oneJob(config, "trickle", 2), nil)
			second := attach(config)
			s := newCounter(t, second, 2, counterModel)
			s.step()
			s.step()
			check(t, second.Drop())
			close(dropped)
			b := opened()
			testkit.Eventually(t, "the end of the run", func() bool { return b.Estimate().Position == total })
			if !c.neighbourStays {
				socket := awaitSocket(t, config)
				a.stop(t)
				if late, err := remote.Attach(socket, c.mode, counterModel); err == nil { // else the agent has failed already
					if answer, err := late.Turn(0, 1); err == nil {
						t.Errorf("a script without the model is told %v", answer)
					}
				}
				if <-b.done; !errors.Is(b.err, errModelLost) {
					t.Errorf("the agent ends with %v", b.err)
				}
				if _, err := checkpoint.Find(string(config.Checkpoint.Dir)); !errors.Is(err, checkpoint.ErrNone) {
					t.Errorf("the agent has saved a checkpoint of a finished run: %v", err)
				}
				scripts.Wait()
				return
			}
			again := newCounter(t, attach(config), 7, counterModel)
			if scripts.Wait(); !slices.Equal(again.params(), model) || *again.Place.Clock != total {
				t.Errorf("the script has %v at %v, and the other one %v", again.params()[0], *again.Place.Clock, model[0])
			}
			a.stop(t)
			b.stop(t)
		})
	}
}
