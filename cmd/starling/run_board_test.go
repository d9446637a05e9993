package main

import (
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/observe"
)

func TestTableOfLaunchedPeers(t *testing.T) {
	t.Parallel()
	running := func(name string, s *observe.State) launcher.View {
		return launcher.View{Peer: launcher.Peer{Name: name}, Seen: true, Status: host.Status{Phase: host.Running, State: s}}
	}
	views := []launcher.View{
		running("gpu1", &observe.State{
			Status: "training", Step: 300, StepTime: 0.01234, Loss: 0.123456,
			Progress: &observe.Progress{Step: 500, Total: 2000, Remaining: 75, Speedup: 1.66},
			Peers:    []observe.PeerState{{Self: true}, {Neighbour: true}},
		}),
		running("gpu2", &observe.State{Status: "training", Loss: observe.Number(math.NaN())}),
		running("gpu3", nil),
		{Peer: launcher.Peer{Name: "laptop"}, Seen: true, Err: errors.New("no route")},
		{Peer: launcher.Peer{Name: "new"}},
	}
	const want = `PEER     STATE               STEP TIME   LOSS     CONNECTIONS
gpu1     training            12.3 ms     0.1235   1
gpu2     waiting for peers   -           -        0
gpu3     loading
laptop   unreachable
new      connecting
progress   step 500 of 2000 (25 %)   loss 0.1235   1 min 15 s left   speed-up 1.7x`
	var got strings.Builder
	for _, line := range peerTable(views) {
		got.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	if got.WriteString(runProgress(views)); got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &got, want)
	}
	views[0].State.Progress.Solo = true
	views[1].Status = host.Status{Phase: host.Finished}
	if line := runProgress(views); line != "" {
		t.Errorf("after another peer has finished, a standby shows %q", line)
	}
}

func TestAHostCannotControlTheTerminal(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	newRunBoard(&out).say("gpu1", "%s", "\x1b[31mred\x1b[0m \x1b]0;title\a\u009b2J\r é")
	if want := "gpu1       red ]0;title2J é\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

func TestAPeerWithStepsLeftHasNotFinished(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	newRunBoard(&out).end([]launcher.View{
		{Peer: launcher.Peer{Name: "a"}, Status: host.Status{Phase: host.Finished}},
		{Peer: launcher.Peer{Name: "b"}, Status: host.Status{Phase: host.Finished, StepsLeft: 1}},
	})
	if want := "finished   a\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
