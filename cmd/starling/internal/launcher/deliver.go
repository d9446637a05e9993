package launcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/delivery"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/node/checkpoint"
)

// ErrAfterTraining is wrapped by the error of Deliver if the script has failed after its last step.
var ErrAfterTraining = errors.New("the script has failed after its training, and was not started again")

// Deliver is the stage Delivering. It fetches the script's files and the model, and the run is Done once both are here.
// For an unfinished run it fetches the interim files and a checkpoint, and for some peers or an average only the model.
func (l *Launcher) Deliver(ctx context.Context, r *Run, views []View, want Wanted) error {
	if err := cmp.Or(l.checkOutput(want.Output), l.completeDelivery(ctx)); err != nil {
		return err
	}
	finished := succeeded(views)
	if len(views) < len(r.Peers) || want.Average != "" {
		return l.Fetch(ctx, r, views, want)
	}
	if r.HasInterim { // the user may have deleted some of those files, or a better host may be back
		if err := l.update(r, func(r *Run) { r.HasInterim = false }); err != nil {
			return err
		}
	}
	if len(finished) == 0 {
		return errors.Join(l.ReturnInterim(ctx, r, views), l.Fetch(ctx, r, views, want))
	}
	from := finished[0]
	needsNewRun := from.Error != "" && from.Saved.Steps > 0 && r.CannotResume()
	files := func() error { return l.returnFiles(ctx, r, views, finished, needsNewRun) }
	model := func() error { return l.Fetch(ctx, r, views, want) }
	steps := []func() error{files, model} // the model takes a name that the files have left free
	var outcome error
	switch {
	case from.Saved.Steps == 0:
		steps = []func() error{files}
		outcome = noModel(views)
	case want.Base != "" || r.Began.IsZero():
		steps = []func() error{model}
	case cmp.Or(want.Output, r.Output) != "": // the user's name for the model takes precedence over the script's files
		steps = []func() error{model, files}
	}
	if outcome == nil && from.Error != "" {
		advice := "--resume runs a corrected one without training"
		if needsNewRun {
			advice = ContinueAdvice
		}
		outcome = fmt.Errorf("%w; %s; the last lines of %s:\n%s", ErrAfterTraining, advice, from.Peer.Name, from.Error)
	}
	err := l.beginDelivery(r)
	for _, step := range steps {
		err = errors.Join(err, step())
	}
	if err != nil || !r.isOver(views) {
		return errors.Join(err, outcome)
	}
	isComplete := outcome == nil && from.Complete() && !from.AtLimit && l.storedInputs(r).Run != ""
	err = l.update(r, func(r *Run) {
		r.Stage = Done
		r.Complete = isComplete
	})
	if err == nil {
		l.freeMemory(ctx, r, views)
	}
	return errors.Join(err, outcome)
}

// isOver reports whether the views show that no peer of the run is running.
func (r *Run) isOver(views []View) bool {
	return count(views, host.Running) == 0 && len(views) == len(r.Peers)
}

// Redeliver fetches the results of a run that is Done if some are missing here.
func (l *Launcher) Redeliver(ctx context.Context, r *Run) error {
	isMissing := r.Output != "" && l.stamp(r.Output) == ""
	for _, stamps := range []map[string]string{r.Produced, r.Written} {
		for name, stamp := range stamps {
			isMissing = isMissing || stamp != "" && l.stamp(name) == ""
		}
	}
	if !isMissing {
		return nil
	}
	return l.Deliver(ctx, r, l.Survey(ctx, r, r.Peers), Wanted{})
}

// returnKey is the peer's key in Run.Returned. Each training counts its own steps.
func (v View) returnKey() string {
	if v.Saved.Training == 0 {
		return v.Peer.Name
	}
	return fmt.Sprint(v.Peer.Name, "/", v.Saved.Training)
}

// returnFiles delivers the files of the first of the ranked peers, and what the others add to them.
func (l *Launcher) returnFiles(ctx context.Context, r *Run, views, ranked []View, isInterim bool) error {
	if from := ranked[0].Peer; from.Folder != "" {
		l.Say("files", "those of the script are in %s on %s", from.Folder, from.Name)
		return nil
	}
	unlock, err := l.lockOutput(ctx, r)
	if err != nil {
		return err
	}
	defer unlock()
	if err := l.applyJournal(r); err != nil { // of another command, which has ended meanwhile
		return err
	}
	if isInterim && r.HasInterim {
		return nil
	}
	if err := l.commitFiles(ctx, r, views, ranked, isInterim); err != nil {
		return fmt.Errorf("%w\nthe script's files stay on the hosts, and none here has changed: %s continues",
			err, hint.Command("run", "fetch"))
	}
	return l.applyJournal(r)
}

// commitFiles downloads the script's files, and commits their journal.
func (l *Launcher) commitFiles(ctx context.Context, r *Run, views, ranked []View, isInterim bool) error {
	sources := l.sources(ctx, r, views, ranked)
	items, err := l.listResults(ctx, r, sources)
	if err != nil {
		return err
	}
	in := l.storedInputs(r)
	folder := delivery.Folder{Root: l.Root, Run: r.Name, Links: in.Links}
	t, err := delivery.Begin(folder, r.rules(ranked[0], in, isInterim), items)
	if err != nil {
		return l.unwritable(err)
	}
	if size := t.Bytes(); isInterim && size >= noticeableCopy {
		l.Say("copying", "the script's files (%s) from %s; Ctrl-C skips that, and %s continues", checkpoint.Size(size),
			ranked[0].Peer.Name, hint.Command("run", "fetch"))
	}
	for _, v := range sources {
		if err := l.with(ctx, r, v.Peer, func(s *session) error { return t.Download(v.Peer.Name, s.Client) }); err != nil {
			return l.unwritable(err)
		}
	}
	if isInterim { // the final results replace these files, even without a further step
		return t.Commit(r.Returned)
	}
	returned := map[string]uint64{}
	for _, v := range ranked {
		returned[v.returnKey()] = v.Saved.Steps
	}
	return t.Commit(returned)
}

// rules returns the rules for a delivery from a peer.
func (r *Run) rules(from View, in inputs, isInterim bool) delivery.Rules {
	steps, hasReturned := r.Returned[from.returnKey()]
	isUntrained := hasReturned && from.Saved.Steps <= steps
	wasDelivered := r.Stage == Done && len(r.Returned) > 0
	rules := delivery.Rules{
		Began: r.Began, Produced: r.Produced, Unseen: in.unseenBy(from.Peer), MaxFile: r.MaxReturn,
		Exported: r.Written, KeepsExported: r.Output != "", AddsOnly: isUntrained || wasDelivered,
		Interim: r.Interim, IsInterim: isInterim, Continues: isInterim && r.CannotResume(),
	}
	if rules.Continues { // all peers of the next run need the same checkpoint, whatever its size
		rules.MaxFile = math.MaxInt64
	}
	return rules
}

// completeDelivery waits for another command's delivery, and completes one that was interrupted after its commit.
func (l *Launcher) completeDelivery(ctx context.Context) error {
	r, err := l.Load()
	if err != nil || l.Scratch != "" {
		return nil // the caller reads the record too
	}
	unlock, err := l.lockOutput(ctx, r)
	if err != nil {
		return err
	}
	defer unlock()
	return l.applyJournal(r)
}

// applyJournal applies, reports and records the pending journal, if any. The caller holds the lock of lockOutput.
func (l *Launcher) applyJournal(r *Run) error {
	j, err := delivery.Pending(l.Root)
	if j == nil {
		return err
	}
	if err := j.Apply(); err != nil {
		return fmt.Errorf("%w\nthe script's files are in %s, and yours in %s: %s continues", l.unwritable(err),
			delivery.IncomingDir, j.Backups(), hint.Command("run", "fetch"))
	}
	l.reportFiles(j)
	produced := map[string]string{}
	maps.Copy(produced, r.Produced)
	for _, fate := range []delivery.Fate{delivery.Stored, delivery.Replaced, delivery.Deleted, delivery.Superseded} {
		for _, name := range j.Report.Paths[fate] {
			produced[name] = l.stamp(name)
		}
	}
	interim := l.interimAfter(r, j)
	if err := l.update(r, func(r *Run) {
		r.Produced = produced
		r.Returned = j.Memo
		r.Interim = interim
		r.HasInterim = j.IsInterim
		r.noteLeft(j.Report.Left)
	}); err != nil {
		return err
	}
	return j.Close()
}
