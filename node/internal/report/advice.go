package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
)

// scalingPeers is the size of a run from which a larger learning rate is advised.
const scalingPeers = 4

// advice records what has been reported about the quality of training.
type advice struct {
	suspects         int       // number of peers in the last warning about outliers
	peers            int       // size of the run at the last advice on the learning rate
	retentionWarning string    // the active warning about departed neighbours
	belowQuorum      debouncer // train.robust has too few estimates
}

// advise suggests a robust rule when there are new suspects, and a higher learning rate when the run has grown.
func (r *Reporter) advise(suspects []consensus.Peer) {
	if len(suspects) > r.suspects {
		r.suspects = len(suspects)
		names := make([]string, len(suspects))
		for i, peer := range suspects {
			names[i] = r.Members.Name(peer)
		}
		text := fmt.Sprintf("the weights of %s differ more than training explains, and damage the model: %s",
			strings.Join(names, ", "), consensus.RobustAdvice(len(names), r.Options.Fragmented()))
		r.warn("W115", "suspect", text)
	}
	// Under goal sooner, the gain scales the learning rate.
	if peers := len(r.Members.List()); peers >= max(scalingPeers, 2*r.peers) && !r.Agent.Train.Clocked() {
		r.peers = peers
		r.Say("advice     %s", consensus.ScalingAdvice(1, peers))
	}
}

// checkRetention warns when the peer keeps training after neighbours have left.
func (r *Reporter) checkRetention(s Status) {
	text, remedy := "", "start the others again to include their data"
	if s.Outlasted {
		remedy = "the others have finished: with the same train.stop.time, all peers end together"
		if r.Agent.Train.Clocked() {
			remedy = "the others have finished: peers end together if all loop over starling.steps with the same number"
		}
	}
	switch {
	case s.SavingShared || s.AnchorDue || r.isCommon:
	case s.Anchored && s.Alone:
		text = "training alone, close to the common model so as not to forget the data of the others; " + remedy
	case s.Anchored:
		text = "some peers have left; training stays close to the common model so as not to forget their data"
	case s.Partners == 0 && s.Training == 0 && len(r.sharers) > 0 && r.ownSteps > 0:
		text = "training alone, on this peer's data only; " + remedy
	}
	if text != "" && s.Shared != "" && s.Partners == 0 {
		text += "; the common model is kept in " + s.Shared
	}
	if text == r.retentionWarning {
		return
	}
	if r.retentionWarning = text; text == "" {
		r.Meter.ClearWarning("W120")
		return
	}
	r.warn("W120", "warning", text)
}

// checkRobustQuorum warns while train.robust has too few estimates to filter. The rule then discards all of them,
// which is otherwise hard to tell from normal training.
func (r *Reporter) checkRobustQuorum(links int) {
	mixed := len(r.lastMix.Used)
	if r.Options.Fragmented() { // a turn involves only some of the neighbours
		mixed = links
	}
	if mixed == 0 || !r.belowQuorum.update(mixed < r.Options.Least(), time.Now()) { // checkIsolation covers 0
		return
	}
	if !r.belowQuorum.active {
		r.Meter.ClearWarning("W107")
		r.Say("robust     enough neighbours for %s again: %d", r.Agent.Train.Robust, mixed)
		return
	}
	text := fmt.Sprintf("too few neighbours for %s, %d of the %d that it needs: none is mixed; use a topology of larger "+
		"degree, or fewer train.attackers", r.Agent.Train.Robust, mixed, r.Options.Least())
	r.warn("W107", "robust", text)
}
