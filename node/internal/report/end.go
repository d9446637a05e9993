package report

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train"
)

// End describes how a run ended.
type End struct {
	Reason  string
	Steps   uint64          // local steps in the estimate
	Score   *train.Score    // nil if it was not measured
	Scores  *observe.Scores // of all sites, or nil
	Job     *job.Status     // nil unless the run has a clock
	Resumed bool            // the model is that of the checkpoint from which the peer started
	// StoppedAt is the step at which the speaker has ended the run early, or 0. The clock is then at its total.
	StoppedAt uint64
}

// endings has the words for the values of End.Reason that do not explain themselves.
var endings = map[string]string{
	"time":           "reached the time limit (train.stop.time)",
	"steps":          "reached the step limit (train.stop.steps)",
	"target":         "reached the target (train.stop.target)",
	"trainer done":   "the script finished",
	"trainer failed": "the script failed",
}

// Done prints what the run achieved and where its model is.
func (r *Reporter) Done(e End) {
	if e.Job != nil && e.StoppedAt > 0 {
		e.Job = new(*e.Job)
		e.Job.Position = float64(e.StoppedAt)
	}
	state := r.Meter.State(r.Now())
	ownRun := r.Agent.Testnet == nil && e.Steps > 0 // a testnet prints its own results
	if ownRun {
		r.printAchievement(e, state.Peers)
		r.printLayers(notice.OwnEnd)
		r.printModel(e.Resumed || state.CheckpointStep == e.Steps)
	}
	r.Scores(e.Scores)
	score := ""
	switch {
	case e.Score == nil:
	case r.Task.Classes() != nil:
		score = fmt.Sprintf("   accuracy %.3f", e.Score.Accuracy)
	default:
		score = "   rmse " + observe.Figure(e.Score.RMSE, 4)
	}
	if e.Scores != nil && len(e.Scores.Sites) > 1 {
		score += " at this site"
	}
	step := e.Steps
	if e.Job != nil {
		step = Progress(*e.Job).Step
	}
	r.Say("done       %s at step %d%s", cmp.Or(endings[e.Reason], e.Reason), step, score)
	if ownRun && r.Task != nil && r.Agent.Checkpoint.Dir != "" {
		r.Say("predict    %s ROWS.csv", r.Command("model", "predict", string(r.Agent.Checkpoint.Dir)))
		if e.Job == nil || !e.Job.Done() {
			r.Say("resume     %s", r.Command("up"))
		}
	}
}

// printAchievement prints the speed-up and the steps of each peer, or that this peer trained alone.
func (r *Reporter) printAchievement(e End, rows []observe.PeerState) {
	switch {
	case r.ownSteps == 0:
		return
	case r.averaged || e.Job != nil && e.Job.Averaged:
	case e.Job == nil && r.ownSteps < e.Steps: // only the clock records the averages of earlier steps
		notice.Summary.Sayf(r.Say, "result",
			"this peer trained its last %d steps alone: it never averaged them with another peer", r.ownSteps)
		return
	default:
		notice.Summary.Sayf(r.Say, "result", "this peer trained alone: it never averaged with another peer")
		return
	}
	if j := e.Job; j != nil && j.Speedup > 0 {
		p := Progress(*j)
		notice.Summary.Sayf(r.Say, "result", "%s, speed-up %s over the fastest peer alone", p.Position(), p.Factor())
	}
	r.Say("steps      %s", r.stepsPerPeer(e, rows))
	if e.Job != nil {
		r.printUsage()
		r.printSamples(*e.Job)
		r.printHolds(*e.Job)
	}
}

// maxListed is the number of other peers whose steps the last lines list.
const maxListed = 15

// stepsPerPeer lists the steps of this peer and the last known steps of the others, by name.
func (r *Reporter) stepsPerPeer(e End, rows []observe.PeerState) string {
	own, steps := e.Steps, map[string]uint64{}
	exact := map[string]bool{} // the other counts are from summaries, which may be seconds old
	names, uses := map[string]string{}, map[string]int{r.Agent.Name: 1}
	for _, row := range rows {
		if row.Name != row.Peer { // a row has the ID until the name is known
			names[row.Peer] = row.Name
		}
		if row.Step > 0 {
			steps[row.Peer], exact[row.Peer] = row.Step, e.Job == nil && row.Status == observe.Finished
		}
	}
	if e.Job != nil {
		own = e.Job.Steps
		for _, n := range e.Job.Neighbours {
			peer := string(n.Peer)
			exact[peer] = n.Finished
			steps[peer], names[peer] = n.Steps, cmp.Or(names[peer], r.Members.GivenName(n.Peer))
		}
	}
	for peer := range steps {
		uses[names[peer]]++
	}
	var others []string
	for peer, n := range steps {
		name := names[peer]
		if name == "" || uses[name] > 1 {
			name = strings.TrimPrefix(name+"/"+observe.ShortID(peer), "/")
		}
		if !exact[peer] {
			name += " at least"
		}
		others = append(others, fmt.Sprintf("%s %d", name, n))
	}
	slices.Sort(others)
	if more := len(others) - maxListed; more > 0 {
		others = append(others[:maxListed], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(slices.Insert(others, 0, fmt.Sprintf("%s %d (this peer)", r.Agent.Name, own)), ", ")
}

// printModel prints where the final model is saved, and how to export it.
func (r *Reporter) printModel(saved bool) {
	switch dir := string(r.Agent.Checkpoint.Dir); {
	case dir == "":
		r.Say("model      in no checkpoint, because checkpoint.dir is empty")
	case saved:
		to := "model.safetensors"
		if described, _ := fs.Glob(os.DirFS(dir), "*/"+checkpoint.ExportFile); described != nil { // the pattern is valid
			to = "model/" // for from_pretrained
		}
		r.Say("model      in %s; to export it: %s", dir, hint.Command("model", "export", dir, to))
	}
}
