package dashboard

import (
	"slices"

	"github.com/starling-ml/starling/internal/warning"
	"github.com/starling-ml/starling/observe"
)

// leftOut is the warning about a peer whose neighbours do not average with it. Only a view of the whole mesh shows it.
const leftOut = "W126"

// explain returns the entry for a warning, which a member with a later version may have raised.
func explain(id string) warning.Entry {
	if e, known := warning.Find(id); known {
		return e
	}
	return warning.Entry{Key: id, Cause: "This version does not know the warning.", Next: "Read the peer's own output."}
}

// warningView is a warning with all peers that have it.
type warningView struct {
	ID    string   `json:"id"`
	What  string   `json:"what"`
	Next  string   `json:"next"`
	Text  string   `json:"text,omitempty"` // the first text that any peer reported
	Peers []string `json:"peers"`          // their labels
}

// maxWarnings limits what hostile members can add to the page.
const maxWarnings = 32

func warningsOf(rows []row) []warningView {
	views := []warningView{}
	add := func(r row, w observe.Warn) {
		at := slices.IndexFunc(views, func(v warningView) bool { return v.ID == w.ID })
		if _, known := warning.Find(w.ID); at < 0 && (known || len(views) < maxWarnings) {
			e := explain(w.ID)
			views, at = append(views, warningView{ID: w.ID, What: e.Cause, Next: e.Next}), len(views)
		}
		if at >= 0 {
			if views[at].Peers = append(views[at].Peers, r.label); views[at].Text == "" {
				views[at].Text = w.Text
			}
		}
	}
	excluded := excludedPeers(rows)
	for _, r := range rows {
		for _, w := range r.Warnings {
			add(r, w)
		}
		if excluded[r.Peer] && r.active() && r.StepRate > 0 { // before its first step, it has nothing to mix
			add(r, observe.Warn{ID: leftOut})
		}
	}
	return views
}

// excludedPeers returns the peers that are in fewer than a quarter of their neighbours' mixes.
func excludedPeers(rows []row) map[string]bool {
	surplus := map[string]observe.Number{}
	for _, r := range rows {
		for _, l := range r.Links {
			if role := l.Role(); r.active() && (role == "averaged" || role == "backup") {
				surplus[l.Peer] += l.Averaged - 0.25
			}
		}
	}
	excluded := map[string]bool{}
	for peer, s := range surplus {
		excluded[peer] = s < 0
	}
	return excluded
}
