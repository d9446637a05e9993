package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/train/remote"
)

func TestFiguresHaveLimits(t *testing.T) {
	t.Parallel()
	var f figures
	for _, name := range []string{"", strings.Repeat("x", maxNameBytes+1), "a\nb 1", "\x00", "\ufffd"} {
		f.Record(map[string]float64{name: 1})
		if fresh, refused := f.drain(); len(fresh) > 0 || refused != name {
			t.Errorf("%q was taken in; refused is %q", name, refused)
		}
	}
	for i := range 2 * maxMetrics {
		f.Record(map[string]float64{fmt.Sprint(i): 1, "0": 2})
	}
	if fresh, refused := f.drain(); len(fresh) != maxMetrics || fresh["0"] != 2 || refused != fmt.Sprint(2*maxMetrics-1) {
		t.Errorf("%v were taken in; refused is %q", fresh, refused)
	}
	f.Record(map[string]float64{"new": 1, "3": 4})
	if fresh, _ := f.drain(); len(fresh) != 1 || fresh["3"] != 4 {
		t.Errorf("then came %v", fresh)
	}
}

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
