package launcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/notice"
)

const (
	pollInterval = 250 * time.Millisecond
	// maxRedial bounds the pause between two attempts to reach a host.
	maxRedial = 15 * time.Second
)

// A View is what the launcher knows of a peer.
type View struct {
	Peer Peer
	host.Status
	Seen bool  // the launcher has tried to reach its host
	Err  error // why it cannot; the status is then empty

	// Answered says that the agent has answered since it started. It does not while its script loads, or at its end.
	Answered bool
	// LastLines holds the end of its script's output.
	LastLines []string

	asked     time.Time // when the launcher began the request that this view answers
	mayRejoin bool      // it was found interrupted on a new connection

	takesAllSteps bool // its loop cannot skip, so a slow one ends long after the others; see Run.CannotResume

	total     uint64          // the step at which its run ends, as last reported; 0: unknown
	loadTime  time.Duration   // for which the launcher has seen it load
	summary   []notice.Notice // what its agent has said of the run at its end
	ownEnd    notice.Notice   // what it has said of itself then
	refusal   string          // why it and another peer of the run refuse each other; empty once it trains or ends
	hadSolo   bool            // it has been seen in one, so the other peers may be far behind it
	wasEnding bool            // that was its activity when its agent last answered
}

// record stores the answer to a request that began at the given time.
func (v *View) record(status host.Status, asked time.Time) {
	if v.Activity() == loading {
		v.loadTime += asked.Sub(v.asked)
	}
	sameAgent := status.Phase == host.Running && status.Starts == v.Starts &&
		status.Attendance.Training == v.Attendance.Training
	v.Answered = status.State != nil || v.Answered && sameAgent
	if status.State != nil && status.State.Progress != nil {
		v.total = cmp.Or(status.State.Progress.Total, v.total)
		v.hadSolo = v.hadSolo || status.State.Progress.Solo
	}
	hasStepped := status.State != nil && status.State.StepTime > 0
	if hasStepped || status.Phase != host.Running {
		v.refusal = ""
	}
	v.takesAllSteps = v.takesAllSteps || status.Attendance.TakesAllSteps
	v.Status = status
	v.Seen = true
	v.Err = nil
	v.asked = asked
	if !v.Silent {
		v.wasEnding = v.Activity() == ending
	}
}

// Errors of Follow for a run that has ended without a final model.
var (
	ErrStopped = errors.New("the run was stopped")
	ErrFailed  = errors.New("no peer has finished")
)

// A follower holds the state of Follow.
type follower struct {
	*Launcher
	mu      sync.Mutex
	run     *Run
	views   []*View
	trained bool      // some peer has taken a step
	busy    bool      // another command was changing the run at the last snapshot
	settled time.Time // since when none is
	term    uint32    // of the takeover that was printed last

	// Only the goroutine of Follow uses these.
	waiting  waitList
	exported bool // it has tried to write the model before the last peer has ended
}

// Follow is the stage Following. It watches a run until it has no peer left to wait for, and returns the peers' last
// states. It calls show a few times a second. It starts a peer again that it finds interrupted when it reaches its
// host. If ctx ends, the run continues.
func (l *Launcher) Follow(ctx context.Context, r *Run, show func([]View)) ([]View, error) {
	f := &follower{Launcher: l, run: r}
	f.waiting.minPeers = r.minPeers()
	var watchers sync.WaitGroup
	defer watchers.Wait()
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	defer l.unattended.Store(false)
	watchers.Go(func() { f.carry(watching) })
	watchers.Go(func() { f.keepBackup(watching) })
	for {
		added, err := f.reload()
		if err != nil {
			return nil, err
		}
		for _, v := range added {
			watchers.Go(func() { f.watch(watching, r, v) })
		}
		views, stopped, trained := f.snapshot()
		show(views)
		l.noteLoop(r, views)
		l.unattended.CompareAndSwap(false, seen(views))
		switch {
		case !seen(views):
		case !trained && failedAtStart(views):
			cancel()
			watchers.Wait()
			return views, f.abandon(ctx, r, views)
		case mutualRefusal(r, views) != nil:
			cancel()
			watchers.Wait()
			_, err := l.Stop(ctx, r)
			return views, errors.Join(mutualRefusal(r, views), err)
		default:
			f.waiting.update(views, stopped)
			if f.waiting.over() && f.waiting.holdup != beginning {
				cancel()
				watchers.Wait()
				return views, f.conclude(ctx, r, views, stopped)
			}
			f.attend(ctx, r, views)
		}
		if !sleep(ctx, pollInterval) {
			return views, ctx.Err()
		}
	}
}

// reload reads the record, which other commands change, and returns the views of new peers.
func (f *follower) reload() (added []*View, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if stored, err := f.Load(); err == nil && stored.Name != f.run.Name {
		return nil, fmt.Errorf("%w, and run %s has replaced it", ErrStopped, stored.Name)
	} else if err == nil {
		f.run = stored
	}
	for _, p := range f.run.Peers {
		if !slices.ContainsFunc(f.views, func(v *View) bool { return v.Peer.Name == p.Name }) {
			added = append(added, &View{Peer: p, takesAllSteps: f.run.CannotResume()})
		}
	}
	f.views = append(f.views, added...)
	return added, nil
}

// current returns the latest record.
func (f *follower) current() *Run {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.run
}

func (f *follower) snapshot() (views []View, stopped, trained bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	busy := f.starting()
	if busy || f.busy {
		f.settled = time.Now()
	}
	f.busy = busy
	for _, v := range f.views {
		if view := *v; f.run.find(v.Peer) >= 0 {
			view.Seen = v.Seen && !v.asked.Before(f.settled) // the other command may have stopped a peer for a moment
			views = append(views, view)
		}
	}
	return views, f.run.Stopped, f.trained
}

func count(views []View, phase host.Phase) (n int) {
	for _, v := range views {
		if v.Seen && v.Err == nil && v.Phase == phase {
			n++
		}
	}
	return n
}

func seen(views []View) bool {
	return !slices.ContainsFunc(views, func(v View) bool { return !v.Seen })
}

// failedAtStart reports whether a peer has failed in a run in which no step was seen. That is most likely a mistake
// in the script. A host or an agent that does not answer may have begun.
func failedAtStart(views []View) bool {
	return count(views, host.Failed) > 0 && len(doing(views, unreachable, silent)) == 0
}

// abandon stops a run that has failed at its start. It returns nil if a script has files to deliver.
func (f *follower) abandon(ctx context.Context, r *Run, views []View) error {
	_, err := f.Stop(ctx, r)
	if slices.ContainsFunc(views, func(v View) bool { return v.Unattached }) {
		copy(views, f.Survey(ctx, r, r.Peers))
		return err
	}
	return errors.Join(Failure(views), f.adviseOnUnseen(r, views), err)
}

// attend says for whom the launcher waits, and does what need not wait for them any longer.
func (f *follower) attend(ctx context.Context, r *Run, views []View) {
	f.releaseLonely(ctx, r, views)
	for _, w := range f.waiting.news() {
		switch {
		case len(doing(views, unreachable)) == len(views):
			f.Say("waiting", "for %s (%s); if all hosts are lost, repeat the command with others and --resume", w.Peer.Name,
				w.Activity())
		case w.limit == noLimit:
			f.Say("waiting", "for %s (%s); %s ends the run", w.Peer.Name, w.Activity(), hint.Command("run", "stop"))
		default:
			f.Say("waiting", "for %s (%s), for up to %s", w.Peer.Name, w.Activity(), w.limit.Round(time.Second))
		}
	}
	switch {
	case f.waiting.over():
		f.begin(ctx, r, doing(views, ready))
	case f.waiting.modelDue() && !f.exported:
		f.exported = true
		finished := doing(views, Activity(host.Finished))
		if len(rank(finished)) > 0 {
			_ = f.Fetch(ctx, r, finished, Wanted{}) // the export at the end reports a failure
		}
	}
}

// begin lets the ready peers train without the others. If it fails, it runs again after another wait.
func (f *follower) begin(ctx context.Context, r *Run, present []View) {
	for _, w := range f.waiting.waits {
		f.Say("warning", "the run begins without %s (%s), which may join later; the ready peers start again",
			w.Peer.Name, w.Activity())
	}
	f.waiting.waits = nil
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	err := each(present, func(v View) error {
		return f.with(ctx, r, v.Peer, func(s *session) error { return s.SetMinPeers(len(present)) })
	})
	if err != nil {
		f.Say("warning", "the run cannot begin: %v: stop it, and start it on the hosts that work", err)
	}
}

// conclude stops the peers that can add nothing, and returns the error of a run without a final model.
func (f *follower) conclude(ctx context.Context, r *Run, views []View, stopped bool) error {
	interrupted := doing(views, Activity(host.Interrupted))
	switch {
	case count(views, host.Finished) > 0:
		if err := f.beginDelivery(r); err != nil {
			return err
		}
		f.stopRemaining(ctx, r, views)
		if ranked := rank(views); len(ranked) > 0 {
			f.summarise(ranked[0], views)
		}
		f.repeatTroubles()
		return ctx.Err()
	case stopped:
	case f.waiting.holdup == lacking:
		return f.leaveRunning(fmt.Sprintf("the run has waited %s for the %d peers of train.min_peers", longLimit,
			f.waiting.minPeers), "start the missing peers, or stop the run and lower train.min_peers")
	case f.waiting.holdup == hanging:
		return f.leaveRunning(fmt.Sprintf("no peer has finished a step for %s", longLimit),
			"if the script hangs, stop the run and set worker.timeout")
	case count(views, host.Failed) > 0 && r.CannotResume():
		return fmt.Errorf("%w\n%s", Failure(views), ContinueAdvice)
	case count(views, host.Failed) > 0:
		return fmt.Errorf("%w\n%s exports the last checkpoint, and the same command resumes from it", Failure(views),
			hint.Command("run", "fetch"))
	case len(interrupted) > 0:
		return fmt.Errorf("%w: %s was interrupted, and no other peer runs", ErrStopped, interrupted[0].Peer.Name)
	}
	return ErrStopped
}

// summarise prints what a peer's agent has said of the run, and what all have said of themselves.
func (f *follower) summarise(v View, views []View) {
	for _, line := range v.summary {
		f.Say(line.Label, "%s", line.Text)
	}
	for _, each := range views {
		if line := each.ownEnd; line.Text != "" {
			f.Say(line.Label, "%s", line.Text)
		}
	}
	if v.absence() != sawAll {
		f.Say("note", "the summary and the files are those of %s, which has restarted or joined late; no finished peer "+
			"has seen the whole run", v.Peer.Name)
	}
}

// leaveRunning returns the error of a launcher that gives up waiting. It stops no peer, because a script may be
// evaluating, and peers from outside may yet join.
func (f *follower) leaveRunning(problem, advice string) error {
	var peers []string
	for _, w := range f.waiting.waits {
		peers = append(peers, fmt.Sprintf("%s (%s)", w.Peer.Name, w.Activity()))
	}
	return fmt.Errorf("%s: %s\n%s\nthe run continues: %s shows it again, and %s ends it", problem, abridge(peers), advice,
		hint.Command("run", "attach"), hint.Command("run", "stop"))
}

// stopRemaining stops the superseded and the interrupted peers of a finished run, and updates their views. A peer that
// may be doing useful work keeps running.
func (f *follower) stopRemaining(ctx context.Context, r *Run, views []View) {
	var remaining []*View
	for i, v := range views {
		superseded := v.Phase == host.Running && limitAtEnd(v, views) <= shortLimit
		if superseded && !slices.ContainsFunc(views, v.stoodByFor) {
			f.Say("stopping", "%s (%s), because the run has finished without it", v.Peer.Name, v.Activity())
		}
		if superseded || v.Phase == host.Interrupted {
			remaining = append(remaining, &views[i])
		}
	}
	ctx, cancel := context.WithTimeout(ctx, shortLimit) // the request to stop stays on the host
	defer cancel()
	_ = each(remaining, func(v *View) error { // the summary names a peer that has not stopped
		status, err := f.stopPeer(ctx, r, v.Peer)
		if err == nil {
			v.Status = status
		}
		return err
	})
}

// scriptFailed begins the error of an agent whose script has failed.
const scriptFailed = "the training script failed"

// Failure gives the reasons of the failed peers. It gives the output of only one, because scripts tend to fail alike.
// That is the most trained of those whose scripts have failed, since the others may have failed for lack of it.
func Failure(views []View) error {
	var names []string
	var shown View
	hasScriptFailed := func(v View) bool { return strings.Contains(v.Error, scriptFailed) }
	for _, v := range views {
		if v.Phase != host.Failed {
			continue
		}
		isBetter := cmp.Or(prefer(hasScriptFailed(v), hasScriptFailed(shown)), shown.Saved.Compare(v.Saved)) < 0
		if len(names) == 0 || isBetter {
			shown = v
		}
		names = append(names, v.Peer.Name)
	}
	return fmt.Errorf("%w; failed: %s\n%s: %s\n%s prints all its output", ErrFailed, abridge(names), shown.Peer.Name,
		shown.Error, hint.Command("run", "logs", shown.Peer.Name))
}
