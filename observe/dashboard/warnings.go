package dashboard

import (
	"slices"

	"github.com/starling-ml/starling/observe"
)

// advice explains a warning. Other members publish only a warning's ID, so it must be enough by itself.
type advice struct{ what, next string }

// leftOut is the warning about a peer whose neighbours do not average with it. Only a view of the whole mesh shows it.
const leftOut = "W126"

var allAdvice = map[string]advice{
	"W101": {"The topology does not fit the number of members.", "Start the missing members, or change topology.graph."},
	"W102": {"The evaluation failed.", "Check the held-out data of train.task."},
	"W103": {
		"The peer has no neighbour and trains alone.",
		"Start another agent with the same run name. If one is running, run starling doctor.",
	},
	"W104": {
		"Training stalled or diverged.",
		"After a divergence, lower the learning rate. To restart a stalled script, set worker.timeout.",
	},
	"W105": {"A neighbour has different settings.", "Give all peers the same train section, unless this is intended."},
	"W106": {"Two agents use the same identity key.", "Delete the copy of the key, and start that agent again."},
	"W107": {"The robust rule has too few neighbours, so none is mixed.", "Raise the degree, or lower train.attackers."},
	"W108": {"A figure of mesh.log was dropped.", "Log fewer figures, or give them shorter names."},
	"W109": {"Announced members are unreachable.", "Run starling doctor. If they are forged, set access.key_file."},
	"W110": {"The last checkpoint failed.", "Free some disk space, or change checkpoint.dir."},
	"W115": {"A neighbour's estimates are outliers.", "Check that neighbour's data and settings, or set train.robust."},
	"W120": {"Neighbours have left, and their data no longer count.", "Start them again, or stop this peer."},
	"W121": {"Two peers train on the same batches.", "Use starling.shard(dataset), or seed the script with mesh.peer."},
	"W122": {"Peers split their data differently.", "Use the same seed for the split on all peers."},
	"W123": {"The script trains in bursts, and recipe auto loses progress.", "Start all peers with --recipe dpsgd."},
	"W124": {"A link to a neighbour cannot be opened.", "Run starling doctor on that peer."},
	"W125": {"The table may have a problem.", "Read the peer's output at start-up, and check the table."},
	leftOut: {
		"The neighbours leave the peer out of most mixes, so its data hardly count.",
		"If the peer is only slow, use a recipe that also averages with slow peers, such as auto.",
	},
	"W127": {"The script's loss is NaN or infinite.", "Check the script's data, or lower its learning rate."},
	"W130": {
		"Peers train for different numbers of steps.",
		"Give all peers the same number of steps, or the same epochs, rows and batch size.",
	},
	"W131": {"The peers' learning rates differ widely.", "Give all peers the same rate, and a schedule by steps."},
	"W132": {"A neighbour reports an implausible step.", "If its report is true, restart the peer that warns."},
	"W133": {"The peers have not confirmed one final model.", "Export the model on one of them."},
}

func adviceFor(id string) advice {
	if a, known := allAdvice[id]; known {
		return a
	}
	return advice{"This version does not know the warning.", "Read the peer's own output."}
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
		if _, known := allAdvice[w.ID]; at < 0 && (known || len(views) < maxWarnings) {
			a := adviceFor(w.ID)
			views, at = append(views, warningView{ID: w.ID, What: a.what, Next: a.next}), len(views)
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
