package launcher

// This file selects what the launcher prints of a peer's output and notices.

import (
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/notice"
)

// keptLines is the length of View.LastLines.
const keptLines = 4

// print shows the output of the first running peer, and the trouble of every peer.
func (w *watcher) print(status host.Status) {
	name := w.view.Peer.Name
	shown := w.view == w.views[max(0, slices.IndexFunc(w.views, func(v *View) bool {
		return !v.Seen || v.Phase == host.Running || v.Phase == host.Finished
	}))]
	for _, line := range w.printed.add(status.Printed) {
		if w.Printed != nil {
			w.Printed(name, line)
		}
		if last := w.view.LastLines; strings.TrimSpace(line) != "" {
			w.view.LastLines = slices.Concat(last[max(len(last)+1-keptLines, 0):], []string{line})
		}
		if shown && status.Phase != host.Failed {
			w.Say(name, "| %s", line)
		}
	}
	for _, n := range status.Notices {
		if w.isMismatch(n) {
			w.view.refusal = n.Text
		}
		switch {
		case n.Kind == notice.Summary:
			w.view.summary = append(w.view.summary, n)
		case n.Kind == notice.OwnEnd:
			w.view.ownEnd = n
		case n.Kind == notice.Takeover:
			// The first answer of each peer has its past takeovers, and the peers answer in any order.
			if isOutdated := !w.view.Seen && n.Term < w.term; !isOutdated {
				w.term = n.Term
				w.Say(n.Label, "%s", n.Text)
			}
		case n.Kind == notice.Own, n.Kind == notice.News && shown:
			w.Say(n.Label, "%s", n.Text)
		case n.Kind != notice.News:
			w.report(name, n)
		}
	}
	if status.Phase == host.Failed {
		w.report(name, notice.Notice{Kind: notice.Warning, Text: "it has failed", Cause: notice.CauseIn(status.Error)})
	}
	if status.DiskFull {
		w.report(name, notice.Notice{
			Kind: notice.Storage, Text: "its disk is full, so it cannot save checkpoints or output: " + host.DiskAdvice,
		})
	}
	// Neither a peer with a full disk nor an agent of an earlier release writes notices.
	if s := status.State; s != nil && s.Warning != "" && (status.DiskFull || status.Next.Notices == 0) {
		w.report(name, notice.Notice{Kind: notice.Warning, Text: s.Warning})
	}
}
