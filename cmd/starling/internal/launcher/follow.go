package launcher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/hint"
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

	asked     time.Time // when the launcher began the request that this view answers
	mayRejoin bool      // it was found interrupted on a new connection
}

// Errors of Follow for a run that has ended without a final model.
var (
	ErrStopped = errors.New("the run was stopped")
	ErrFailed  = errors.New("no peer has finished")
)

// A follower holds the state of Follow.
type follower struct {
	*Launcher
	mu       sync.Mutex
	run      *Run
	views    []*View
	trained  bool            // some peer has taken a step
	warnings map[string]bool // those that were printed
	busy     bool            // another command was changing the run at the last snapshot
	settled  time.Time       // since when none is
}

// Follow watches a run until no peer trains any more, and returns the peers' last states. It calls show a few times a
// second. It starts a peer again that it finds interrupted when it reaches its host. If ctx ends, the run continues.
func (l *Launcher) Follow(ctx context.Context, r *Run, show func([]View)) ([]View, error) {
	f := &follower{Launcher: l, run: r, warnings: map[string]bool{}}
	var watchers sync.WaitGroup
	defer watchers.Wait()
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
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
		switch {
		case !trained && cannotBegin(views):
			cancel()
			watchers.Wait()
			return views, errors.Join(failure(views), l.Stop(ctx, r))
		case over(views, stopped):
			return views, l.conclude(ctx, r, views, stopped)
		}
		select {
		case <-ctx.Done():
			return views, ctx.Err()
		case <-time.After(pollInterval):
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
			added = append(added, &View{Peer: p})
		}
	}
	f.views = append(f.views, added...)
	return added, nil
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

// cannotBegin reports whether a peer has failed, for which the others would wait forever. A host or an agent that does
// not answer may have begun.
func cannotBegin(views []View) bool {
	return seen(views) && count(views, host.Failed) > 0 &&
		!slices.ContainsFunc(views, func(v View) bool { return v.Err != nil || v.Silent })
}

// over reports whether there is nothing left to wait for. A host that does not answer may still train, and matters
// until another peer has finished.
func over(views []View, stopped bool) bool {
	finished := count(views, host.Finished) > 0
	return seen(views) && !slices.ContainsFunc(views, func(v View) bool {
		return v.More || v.mayRejoin || v.Phase == host.Running && (!finished || !v.tooLate()) ||
			v.Err != nil && !finished && !stopped
	})
}

// tooLate reports whether a peer is alone, and has either returned or not yet begun.
func (v View) tooLate() bool {
	if v.State == nil || v.State.Progress != nil && v.State.Progress.Done() {
		return false
	}
	return len(v.State.Peers) <= 1 && (v.Returned || v.State.Step == 0)
}

// conclude stops the peers that have come too late, and returns the error of a run without a final model.
func (l *Launcher) conclude(ctx context.Context, r *Run, views []View, stopped bool) error {
	switch {
	case count(views, host.Finished) > 0:
		for i, v := range views {
			if v.Phase == host.Running || v.Phase == host.Interrupted {
				views[i].Status, views[i].Err = l.stopPeer(ctx, r, v.Peer)
			}
		}
		return nil
	case count(views, host.Failed) > 0 && !stopped:
		return fmt.Errorf("%w\n%s exports the last checkpoint, and the same command resumes from it", failure(views),
			hint.Command("run", "fetch"))
	}
	return ErrStopped
}

// failure gives the reasons of the failed peers. It gives the output of only one, because scripts tend to fail alike.
func failure(views []View) error {
	var names []string
	var first View
	for _, v := range slices.Backward(views) {
		if v.Phase == host.Failed {
			names, first = slices.Insert(names, 0, v.Peer.Name), v
		}
	}
	return fmt.Errorf("%w; failed: %s\n%s: %s\n%s prints all its output", ErrFailed, abridge(names), first.Peer.Name,
		first.Error, hint.Command("run", "logs", first.Peer.Name))
}
