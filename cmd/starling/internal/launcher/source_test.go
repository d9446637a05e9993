package launcher

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestTheSourceHasTheFinalModelAndHasSeenMost(t *testing.T) {
	t.Parallel()
	agreed := &protocol.Final{Total: 200, Contributors: []protocol.Peer{"a", "b"}}
	var views []View
	for i, status := range []host.Status{ // the best one first
		{Role: host.Role{Exact: true}, Attendance: host.Attendance{Restarts: 1}},
		{Role: host.Role{Speaks: true}},
		{},
		{Role: host.Role{Speaks: true}, Attendance: host.Attendance{Restarts: 1}},
		{Attendance: host.Attendance{From: 50}},
		{Error: "it has failed after its training"},
		{Role: host.Role{Speaks: true}, Error: "OSError: [Errno 28] No space left on device"},
		{DiskFull: true, Attendance: host.Attendance{Restarts: 1}, Error: "unexpected pos 64 vs 0"},
		{Role: host.Role{Speaks: true}, Saved: host.Saved{Final: &protocol.Final{Total: 200}}},
	} {
		status.Phase = host.Finished
		status.Position = 200
		status.Saved = host.Saved{Steps: 100, Final: cmp.Or(status.Saved.Final, agreed)}
		views = slices.Insert(views, 0, View{Peer: Peer{Index: i}, Status: status})
	}
	for i, v := range rank(views) {
		if v.Peer.Index != i {
			t.Errorf("place %d has peer %d", i, v.Peer.Index)
		}
	}
}

func TestTheSourceOfAnUnfinishedRunHasTrainedToItsEnd(t *testing.T) {
	t.Parallel()
	saved, speaker := host.Saved{Steps: 100}, host.Role{Speaks: true}
	views := []View{{Status: host.Status{Phase: host.Failed}}} // it has not trained
	statuses := []host.Status{                                 // the best one first
		{Phase: host.Stopped, Saved: host.Saved{Steps: 99}, Role: speaker},
		{Phase: host.Stopped, Saved: saved},
		{Phase: host.Stopped, Saved: saved, Role: speaker, Attendance: host.Attendance{Restarts: 1}},
		{Phase: host.Failed, Saved: saved, Role: speaker},
		{Phase: host.Stopped, Saved: host.Saved{Steps: 50}, Role: speaker},
		{Phase: host.Failed, Attendance: host.Attendance{Trained: true}},
		{Phase: host.Stopped, Saved: saved, Role: speaker, DiskFull: true},
	}
	for i, status := range statuses {
		views = slices.Insert(views, 0, View{Peer: Peer{Index: i}, Status: status})
	}
	var got []int
	for _, v := range rankUnfinished(views) {
		got = append(got, v.Peer.Index)
	}
	if len(got) != len(statuses) || !slices.IsSorted(got) {
		t.Errorf("the order is %v", got)
	}
}

func TestAFailureShowsTheScriptThatHasEndedTheRun(t *testing.T) {
	t.Parallel()
	failed := func(steps uint64, text string) View {
		return View{Status: host.Status{Phase: host.Failed, Saved: host.Saved{Steps: steps}, Error: text}}
	}
	err := Failure([]View{
		failed(0, "the training script failed: no GPU"), failed(60, "it has found no other peer"),
		failed(50, "the training script failed: KeyError"),
	})
	if !strings.Contains(err.Error(), "KeyError") {
		t.Error(err)
	}
}
