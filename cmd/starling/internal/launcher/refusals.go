package launcher

// This file ends the wait of peers that can never meet the others.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/wire"
)

// isMismatch reports whether a notice says that another peer of the run has another model or other settings.
func (w *watcher) isMismatch(n notice.Notice) bool {
	who, rest, _ := strings.Cut(n.Text, ": ")
	return n.Kind == notice.Refusal && strings.HasPrefix(rest, string(wire.Schema)+": ") &&
		slices.ContainsFunc(w.run.Peers, func(p Peer) bool { return who == p.Name || who == p.Endpoint.ID })
}

// mutualRefusal returns an error if the run cannot begin because its peers refuse each other.
func mutualRefusal(r *Run, views []View) error {
	at := slices.IndexFunc(views, func(v View) bool { return v.refusal != "" })
	if at < 0 || len(doing(views, ready)) < len(views) {
		return nil
	}
	if needsAll := cmp.Or(views[at].MinPeers, r.minPeers(), len(views)) >= len(views); !needsAll {
		return nil
	}
	return fmt.Errorf("%w, because they refuse each other\n%s: %s", ErrFailed, views[at].Peer.Name, views[at].refusal)
}

// releaseLonely ends the wait of a ready peer that the training ones refuse, or that they have left behind in an
// earlier training of the command. After a failure, the next poll tries again.
func (f *follower) releaseLonely(ctx context.Context, r *Run, views []View) {
	for _, v := range doing(views, ready) {
		stop := func(cause string) {
			f.report(v.Peer.Name, notice.Notice{Kind: notice.Warning, Text: "the run continues without it", Cause: cause})
			_ = f.with(ctx, r, v.Peer, func(s *session) error { return s.Stop() })
		}
		current := v.Attendance.Training
		isBehind := slices.ContainsFunc(views, func(other View) bool { return other.Attendance.Training > current })
		hasModel := v.Saved.Final != nil && v.Saved.Training == current
		switch {
		case v.refusal != "" && !v.hasNeighbour() && len(doing(views, training)) > 0:
			stop(v.refusal)
		case isBehind && !hasModel: // alone it would train another model, and publish that
			stop("the others have finished a model of the command that it lacks")
		case isBehind && v.MinPeers != 1:
			_ = f.with(ctx, r, v.Peer, func(s *session) error { return s.SetMinPeers(1) })
		}
	}
}

// checkJoinable refuses a new peer once the command is past its first training, whose files only the others have.
func (s *startup) checkJoinable() error {
	isPastFirst := slices.ContainsFunc(s.all, func(m *member) bool { return m.status.Attendance.Training > 0 })
	at := slices.IndexFunc(s.idle, func(m *member) bool { return m.Endpoint.ID == "" && m.status.Phase == host.Absent })
	if !isPastFirst || at < 0 {
		return nil
	}
	return fmt.Errorf("%s cannot join, because the command has finished its first model: leave it out until the next run",
		s.idle[at].Name)
}
