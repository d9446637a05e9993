package dashboard

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-ml/starling/observe"
)

// maxEvents is the number of events that a board keeps.
const maxEvents = 500

type event struct {
	Time float64 `json:"t"`
	Kind string  `json:"kind"`
	Peer string  `json:"peer"` // its label
	Text string  `json:"text"`
}

// eventLog holds the latest events of a run.
type eventLog struct {
	latest []event
	count  int // including those that were dropped
}

func (l *eventLog) add(at float64, kind, peer, text string) {
	l.latest = append(l.latest[max(0, len(l.latest)+1-maxEvents):], event{at, kind, peer, text})
	l.count++
}

// since returns the events that follow the first count.
func (l *eventLog) since(count int) []event {
	return append([]event{}, l.latest[max(0, len(l.latest)-(l.count-count)):]...)
}

// compare adds the events that lead from one sample to the next.
func (l *eventLog) compare(at float64, before, after []row) {
	if len(before) == 0 && len(after) > 0 {
		l.add(at, "run.start", "", fmt.Sprintf("following the run; peers: %d", len(after)))
	}
	old, current := indexOf(before), indexOf(after)
	for _, r := range after {
		was := row{MeshRow: observe.MeshRow{PeerState: &observe.PeerState{}, State: observe.Gone}}
		if i, known := old[r.Peer]; known {
			was = before[i]
		}
		if kind, text := stateChange(was.State, r.State); kind != "" && len(before) > 0 {
			l.add(at, kind, r.label, text)
		}
		for _, link := range r.Links {
			to, listed := current[link.Peer]
			previous, known := was.linkTo(link.Peer)
			if !listed || !known || after[to].Absent() || linkState(previous) == linkState(link) {
				continue
			}
			// Both ends report a link, so only the one with the smaller ID adds the event, if it can.
			if _, reports := after[to].linkTo(r.Peer); r.Peer < link.Peer || !reports || !after[to].active() {
				l.add(at, "link", r.label, "link to "+after[to].label+" is "+linkState(link))
			}
		}
		for _, w := range r.Warnings {
			if !slices.ContainsFunc(was.Warnings, func(old observe.Warn) bool { return old.ID == w.ID }) {
				l.add(at, "warn", r.label, w.ID+": "+cmp.Or(w.Text, explain(w.ID).Cause))
			}
		}
	}
}

// compareRoles adds the events for a new speaker, and for the beginning and the end of shared batches.
func (l *eventLog) compareRoles(before, after Sample) {
	if before.Speaker != "" && after.Speaker != before.Speaker {
		l.add(after.Time, "speaker", after.Speaker, "is now the speaker")
	}
	switch shares := after.sharesBatches(); {
	case shares == before.sharesBatches():
	case shares:
		l.add(after.Time, "batches", "", "the peers share each batch")
	case after.Progress != nil && after.Progress.Solo:
		l.add(after.Time, "batches", "", "the fastest peer trains alone")
	default:
		l.add(after.Time, "batches", "", "each peer takes whole batches")
	}
}

// stateChange returns the event for a change of a peer's state, if it has one.
func stateChange(before, after string) (kind, text string) {
	switch {
	case before == after:
	case after == observe.Finished:
		return "member.finish", "has finished"
	case before == observe.Gone, before == observe.Finished && after != observe.Gone:
		return "member.join", "joined"
	case after == observe.Gone:
		return "member.leave", "is gone"
	case after == "straggling":
		return "straggler.enter", "is a straggler"
	case before == "straggling" && after == "training":
		return "straggler.leave", "is no longer a straggler"
	}
	return "", ""
}

func linkState(l observe.LinkState) string {
	if !l.Up {
		return "down"
	}
	return cmp.Or(l.Path, "up")
}
