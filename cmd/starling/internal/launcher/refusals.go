package launcher

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/wire"
)

// This file ends the wait of peers that can never meet the others.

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

// releaseLonely stops a ready peer that the training ones refuse. It lets one train alone if the others have gone on to
// the command's next training. After a failure, the next poll tries again.
func (f *follower) releaseLonely(ctx context.Context, r *Run, views []View) {
	for _, v := range doing(views, ready) {
		isAhead := func(other View) bool { return other.Attendance.Training > v.Attendance.Training }
		switch {
		case v.refusal != "" && !v.hasNeighbour() && len(doing(views, training)) > 0:
			f.report(v.Peer.Name, notice.Notice{Kind: notice.Warning, Text: "the run continues without it", Cause: v.refusal})
			_ = f.with(ctx, r, v.Peer, func(s *session) error { return s.Stop() })
		case v.MinPeers != 1 && slices.ContainsFunc(views, isAhead):
			_ = f.with(ctx, r, v.Peer, func(s *session) error { return s.SetMinPeers(1) })
		}
	}
}
