package node

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
)

// A peer that has finished and left stays in its neighbour's table, without a link that is down.
func TestAFinishedPeerIsShownAsFinished(t *testing.T) {
	t.Parallel()
	for _, recipe := range []settings.Recipe{"auto", "trickle"} {
		t.Run(string(recipe), func(t *testing.T) {
			t.Parallel()
			var said console
			ca := attachConfig(t, "a")
			ca.Train.Recipe = recipe
			a := resumeWithoutTrainer(t, ca, &said)
			cb := attachConfig(t, "b", a.Addrs()...)
			cb.Train.Recipe, cb.Train.Stop.Steps = recipe, 50
			var saidB console
			b := resumeWithoutTrainer(t, cb, &saidB)
			said.eventually(t, "joined     b")
			saidB.eventually(t, "joined     a")
			waitA := newCounter(t, attachTo(t, ca), 0, vector()).runOn()
			newCounter(t, attachTo(t, cb), 0, vector()).runOn()()
			<-b.done
			testkit.Eventually(t, "the departure", func() bool { return a.State().Degree == 0 })
			s := a.State()
			if row := s.Row(string(b.ID())); row.Status != observe.Finished || row.Name != "b" || row.Step != b.result.Steps {
				t.Errorf("the row is %+v", row)
			}
			if links := a.Row().Links; len(links) > 0 {
				t.Errorf("the links are %+v", links)
			}
			a.stop(t)
			if waitA(); !strings.Contains(saidB.text(), "model      in ") {
				t.Errorf("b said\n%s", saidB.text())
			}
		})
	}
}
