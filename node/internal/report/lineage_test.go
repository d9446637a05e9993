package report

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/internal/worker"
)

func TestOnlyNeighboursWithTheSameModelAreMissed(t *testing.T) {
	t.Parallel()
	for _, verdict := range []protocol.Verdict{protocol.Take, protocol.Give, protocol.Unrelated} {
		r, out := newReporter(0)
		r.Block(worker.Result{Trained: consensus.Trained{Steps: 1}})
		r.LinkUp(gossip.Up{Peer: "b"})
		r.Met(consensus.Met{Peer: "b", Verdict: verdict})
		if r.checkRetention(Status{Steps: 1}); strings.Contains(out.String(), "W120") {
			t.Errorf("%v: printed\n%s", verdict, out)
		}
		r.Parted("b")
		r.LinkUp(gossip.Up{Peer: "b"})
		if r.checkRetention(Status{Steps: 1}); !strings.Contains(out.String(), "to include their data (W120)") {
			t.Errorf("%v: printed, after a second link\n%s", verdict, out)
		}
	}
}

func TestAPeerThatSharedBatchesLacksNoData(t *testing.T) {
	t.Parallel()
	r, out := newReporter(0)
	r.LinkUp(gossip.Up{Peer: "b"})
	r.Block(worker.Result{Trained: consensus.Trained{Steps: 1, Step: 1}})
	if r.checkRetention(Status{Steps: 1}); strings.Contains(out.String(), "W120") {
		t.Errorf("printed\n%s", out)
	}
}

func TestAPeerThatMeetsAnotherModelIsNotToldToFindNeighbours(t *testing.T) {
	t.Parallel()
	r, out := newReporter(0)
	expect := func(want string) {
		t.Helper()
		r.checkIsolation(Status{})
		if got := r.Meter.State(0).Warning; !strings.Contains(got, want) {
			t.Errorf("the warning is %q, want %q", got, want)
		}
	}
	expect("alone")
	for _, peer := range []consensus.Peer{"b", "c"} {
		r.Met(consensus.Met{Peer: peer, Verdict: protocol.Unrelated})
		expect("not averaged")
	}
	r.Parted("b")
	r.Parted("c")
	if expect("alone"); strings.Count(out.String(), "up --fresh") != 1 {
		t.Errorf("printed\n%s", out)
	}
}

// The dashboard adds the next step to the text of a warning.
func TestOnlyTheConsoleLineOfW140HasTheNextStep(t *testing.T) {
	t.Parallel()
	r, out := newReporter(0)
	r.Met(consensus.Met{Peer: "b", Verdict: protocol.Unrelated})
	if text := r.Meter.State(0).Warning; !strings.Contains(text, "not averaged") || strings.Contains(text, "--fresh") {
		t.Errorf("the warning is %q", text)
	}
	if !strings.Contains(out.String(), "both train on. To choose, stop all peers of the model that you give up") {
		t.Errorf("printed\n%s", out)
	}
}

func TestAPeerThatWaitsForItsFirstStepDoesNotTrainAlone(t *testing.T) {
	t.Parallel()
	r, out := newReporter(0)
	r.LinkUp(gossip.Up{Peer: "b"})
	for _, resumed := range []uint64{0, 300} { // the steps of its checkpoint
		if r.checkRetention(Status{Steps: resumed}); strings.Contains(out.String(), "W120") {
			t.Errorf("at step %d, printed\n%s", resumed, out)
		}
	}
}
