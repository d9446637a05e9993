package node

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/train/remote"
)

// What a script reports is in metrics, events and the state, whatever its name.
func TestFiguresOfAScript(t *testing.T) {
	t.Parallel()
	c := attachConfig(t, "a")
	c.Observe.HTTP = "127.0.0.1:0"
	c.Observe.Events.File = settings.Path(t.TempDir() + "/events.jsonl")
	hostile := `f1"} 9 # "macro" \` + "`é"
	over := make(chan error, 1)
	go func() {
		client, err := remote.Attach(awaitSocket(t, c), remote.Shared, vector())
		for answer := remote.Go; err == nil && answer != remote.Stop; {
			if err = client.Log(map[string]float64{hostile: 0.5, "eval/accuracy": 0.75, "step": 7}); err == nil {
				answer, err = client.Turn(1, 1)
			}
		}
		over <- err
	}()
	n := open(t, c)
	a := start(n)
	eventually(t, "they are in the metrics", func() bool {
		_, metrics := fetch(t, n, "/metrics")
		return strings.Contains(metrics, `starling_figure{name="f1\"} 9 # \"macro\" \\`+"`é\"} 0.5\n") &&
			strings.Contains(metrics, "starling_figure{name=\"step\"} 7\n") &&
			strings.Contains(metrics, "starling_accuracy_ratio{split=\"eval\"} 0.75\n")
	})
	if got := n.State().Figures; got[hostile] != 0.5 || len(got) != 3 {
		t.Errorf("the state has %v", got)
	}
	a.stop(t)
	if err := <-over; err != nil {
		t.Error(err)
	}
	if countEvents(t, c)["figures"] == 0 {
		t.Error("no event has them")
	}
}
