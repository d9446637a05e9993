package report

import (
	"fmt"
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// meetings holds the linked neighbours whose models are not averaged with this peer's.
type meetings struct {
	apart map[consensus.Peer]protocol.Verdict
}

// Met explains why a link stays unused.
func (r *Reporter) Met(e consensus.Met) {
	if r.apart == nil {
		r.apart = map[consensus.Peer]protocol.Verdict{}
	}
	known := r.meetsUnrelated()
	r.apart[e.Peer] = e.Verdict
	delete(r.sharers, e.Peer)
	name := r.Members.Name(e.Peer)
	found := fmt.Sprintf("%s has %s steps of training and this peer has %s", name, withCommas(e.Theirs.Length),
		withCommas(e.Own.Length))
	switch {
	case e.Own.Untracked && e.Theirs.Untracked && e.Own.ID != e.Theirs.ID && e.Verdict != protocol.Unrelated:
		found += ", in a run that an earlier release began"
	case e.Own.ID != e.Theirs.ID:
		found += fmt.Sprintf(", in models that began apart (origin %08x, here %08x)", e.Theirs.ID>>32, e.Own.ID>>32)
	case e.Own.Solitary && e.Theirs.Solitary:
		found += ", mostly without each other"
	}
	switch e.Verdict {
	case protocol.Take:
		clear(r.sharers)
		r.Say("model      %s: this peer takes the model of %s", found, name)
	case protocol.Give:
		r.Say("model      %s: %s takes this peer's model", found, name)
	default:
		found += ". They are not averaged, and both train on"
		r.Meter.Warn(r.Now(), "W140", found) // the dashboard adds the next step from package warning
		r.sayWarning("W140", "warning", found+". To choose, stop all peers of the model that you give up, and start "+
			"each with --fresh, which puts its checkpoints aside")
		if r.Meter.ClearWarning("W103"); !known {
			r.Say("choose     to give up this peer's model: %s", r.Command("up", "--fresh"))
		}
	}
}

// Parted records the end of a link. It reports whether the neighbour closed it to take this peer's model.
func (r *Reporter) Parted(peer consensus.Peer) bool {
	verdict := r.apart[peer]
	delete(r.apart, peer)
	if !r.meetsUnrelated() {
		r.Meter.ClearWarning("W140")
		r.isolationWarned = r.isolationWarned && verdict != protocol.Unrelated // W103 may apply again
	}
	return verdict == protocol.Give
}

// meetsUnrelated reports whether a neighbour has another trained model.
func (m *meetings) meetsUnrelated() bool {
	return slices.Contains(slices.Collect(maps.Values(m.apart)), protocol.Unrelated)
}
