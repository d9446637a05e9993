package launcher

import (
	"cmp"
	"slices"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestTheSourceHasTheFinalModelAndHasSeenMost(t *testing.T) {
	t.Parallel()
	agreed := &protocol.Final{Total: 200, Contributors: []protocol.Peer{"a", "b"}}
	var views []View
	for i, status := range []host.Status{ // the best one first
		{Role: host.Role{Speaks: true}},
		{},
		{Role: host.Role{Speaks: true}, Attendance: host.Attendance{Restarts: 1}},
		{Attendance: host.Attendance{From: 50}},
		{Error: "it has failed after its training"},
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
