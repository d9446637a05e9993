package report

import (
	"cmp"
	"fmt"

	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/internal/worker"
)

// minHeldPercent is the share of a peer's steps from which the summary names what has held back their gain.
const minHeldPercent = 5

// holdTexts explains each cause except the trainer, which gives its own reason.
var holdTexts = map[job.Cause]string{
	job.ByCurvature:  "the learning rate was near the highest stable one; peers that share batches need no higher rate",
	job.ByDivergence: "training had diverged, or the loss had jumped",
	job.ByCoverage:   "the run would have ended before every sample was trained",
	job.ByOwnData: "the peers' data or their order differ, so each had to read all of its own; if the script " +
		"shuffles or splits them, give that a seed",
	job.ByStart: "the gain rises gradually at the start of a run",
	job.BySimilarity: "the peers' updates were too similar, as early in a run or with a large batch, or their data " +
		"too different",
	job.ByInterval: "the peers' models drifted apart before they were averaged, as on slow links",
}

// scriptLimits holds what the script has last reported; see worker.Result.
type scriptLimits struct {
	hold     string
	saidHold string
	seen     uint64
	missed   uint64
}

// Limits is called for each block. Once the peers average their models, it prints why the script allows no gain. Peers
// that share batches need none.
func (r *Reporter) Limits(block worker.Result) {
	r.hold = cmp.Or(block.Hold, r.hold)
	r.missed = cmp.Or(block.Missed, r.missed)
	r.usage.adopt(block.Methods)
	r.seen = cmp.Or(block.Seen, r.seen)
	noGain := block.Course.MaxGain == 1
	usesGain := r.averaged && r.usage.averaged > 0 && !r.usage.followsScript()
	if usesGain && noGain && r.hold != r.saidHold {
		notice.News.Sayf(r.Say, "limit", "%s", r.hold)
		r.saidHold = r.hold
	}
}

// printSamples prints how much of the training set the run has trained, if the script reports that.
func (r *Reporter) printSamples(s job.Status) {
	c := s.Coverage
	trained := max(uint64(float64(c.Samples)*(1-c.MissingShare())), r.seen)
	switch {
	case r.missed > 0:
		notice.Summary.Sayf(r.Say, "samples",
			"%d were missing from their batches, because a peer was late and this loop cannot repeat its work", r.missed)
	case c.Samples == 0:
	case trained >= c.Samples:
		notice.Summary.Sayf(r.Say, "samples", "all %d were trained", c.Samples)
	default:
		text := fmt.Sprintf("at least %d of %d were trained (%d %%)", trained, c.Samples, 100*trained/c.Samples)
		if r.usage.sharedAll() { // the script itself reads no more
			text += ", as on one machine"
		}
		notice.Summary.Sayf(r.Say, "samples", "%s", text)
	}
}

// printHolds prints the reasons for which the run has given up speed.
func (r *Reporter) printHolds(s job.Status) {
	if !s.Follows && r.hold != "" {
		notice.Summary.Sayf(r.Say, "held back", "%s", r.hold)
	}
	for cause, steps := range s.Holds.By {
		if percent := 100 * steps / max(s.Holds.Steps, 1); percent >= minHeldPercent {
			text := cmp.Or(holdTexts[job.Cause(cause)], r.hold, "the script limits the gain")
			notice.Summary.Sayf(r.Say, "held back", "in %d %% of the steps: %s", percent, text)
		}
	}
}
