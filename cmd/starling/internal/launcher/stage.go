package launcher

import (
	"slices"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/disk"
)

// A Stage says how far the launcher has brought a run. The record has each stage before its work begins, so a command
// that is repeated after any interruption continues there.
type Stage string

// The stages, in their order. A stopped or failed run that resumes passes through the first two again.
const (
	Connecting Stage = "connecting" // Start reaches and prepares the hosts
	Starting   Stage = "starting"   // Start starts the peers
	Following  Stage = "following"  // Follow waits for the peers
	Delivering Stage = "delivering" // Deliver fetches the results of the finished peers
	Done       Stage = "done"       // the results are here, or the run has ended without any
)

const (
	recordFile = "run.json"
	// nextFile has the record of a run that has started no peer. It must not replace the last run yet.
	nextFile = "next.json"
)

func (s Stage) file() string {
	if s == Connecting {
		return nextFile
	}
	return recordFile
}

// next returns the record in nextFile, or nil. It ignores that of a project that was copied or moved.
func (l *Launcher) next() *Run {
	r := &Run{}
	if host.ReadJSON(l.path(nextFile), r) != nil || r.checkNames() != nil || !disk.Same(r.Root, l.Root) {
		return nil
	}
	return r
}

// startedBefore reports whether a peer had run before the last start.
func (r *Run) startedBefore() bool {
	return slices.ContainsFunc(r.Peers, func(p Peer) bool { return p.Starts > 0 })
}

// beginDelivery records that the run has a result.
func (l *Launcher) beginDelivery(r *Run) error {
	if r.Stage == Delivering {
		return nil
	}
	return l.update(r, func(r *Run) {
		if r.Stage != Done {
			r.Stage = Delivering
		}
	})
}
