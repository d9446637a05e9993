package launcher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/launcher/host"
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

	mayRejoin bool // it was found interrupted on a new connection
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
		case !trained && count(views, host.Failed) > 0 && seen(views): // the others would wait for that peer forever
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
	for _, v := range f.views {
		if f.run.find(v.Peer) >= 0 {
			views = append(views, *v)
		}
	}
	if f.starting() { // its peers are not yet what the record says
		for i := range views {
			views[i].Seen = false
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

// A watcher polls one peer.
type watcher struct {
	*follower
	view            *View
	log             *log
	output, printed lines
	inWarning       bool
}

func (f *follower) watch(ctx context.Context, r *Run, v *View) {
	w, peer := &watcher{follower: f, view: v, log: f.openLog(v.Peer.Name)}, v.Peer
	if w.log.next.Output == 0 {
		w.log.next.Printed = 0
	}
	for pause := time.Second; ctx.Err() == nil; pause = min(2*pause, maxRedial) {
		s, err := f.connect(ctx, r, peer)
		if err == nil {
			pause, err = time.Second, s.cause(w.poll(ctx, s))
			s.close()
		}
		if ctx.Err() != nil {
			return
		}
		f.mu.Lock()
		*v = View{Peer: peer, Seen: true, Err: err}
		f.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

func (w *watcher) poll(ctx context.Context, s *session) error {
	for first := true; ctx.Err() == nil; first = false {
		status, err := w.log.poll(s)
		if err != nil {
			return err
		}
		rejoin, stop := w.update(status, first)
		switch {
		case stop:
			err = s.Stop()
		case rejoin:
			err = s.Rejoin()
		}
		if err != nil {
			return err
		}
		if !status.More {
			time.Sleep(pollInterval)
		}
	}
	return nil
}

// update prints the peer's news, stores its status, and decides whether to start or stop it.
func (w *watcher) update(status host.Status, first bool) (rejoin, stop bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.print(status)
	v := w.view
	v.Status, v.Seen, v.Err = status, true, nil
	v.Answered = status.State != nil || v.Answered && status.Phase == host.Running
	v.mayRejoin = (first || v.mayRejoin) && status.Phase == host.Interrupted && !w.run.Stopped
	w.trained = w.trained || status.Saved.Steps > 0 || status.State != nil && status.State.Step > 0
	var views []View
	for _, other := range w.views {
		views = append(views, *other)
	}
	if v.mayRejoin && seen(views) {
		v.mayRejoin = count(views, host.Finished) == 0
		return v.mayRejoin, false
	}
	return false, w.run.Stopped && !w.starting() && (status.Phase == host.Running || status.Phase == host.Interrupted)
}

// print shows the output and the result of the first running peer, and each warning of an agent once.
func (w *watcher) print(status host.Status) {
	name := w.view.Peer.Name
	shown := w.views[max(0, slices.IndexFunc(w.views, func(v *View) bool {
		return !v.Seen || v.Phase == host.Running || v.Phase == host.Finished
	}))]
	for _, line := range w.printed.add(status.Printed) {
		if shown == w.view && status.Phase != host.Failed {
			w.Say(name, "| %s", line)
		}
	}
	for _, line := range w.output.add(status.Output) {
		if text, ok := strings.CutPrefix(line, "result     "); ok && shown == w.view {
			w.Say("result", "%s", text)
		}
		text, begins := strings.CutPrefix(line, "warning    ")
		if begins {
			w.inWarning, w.warnings[text] = !w.warnings[text], true
		}
		switch w.inWarning = w.inWarning && (begins || strings.HasPrefix(line, "           ")); {
		case w.inWarning && begins:
			w.Say("warning", "%s: %s", name, text)
		case w.inWarning:
			w.Say("", "%s", strings.TrimSpace(line))
		}
	}
}
