package launcher

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// A watcher polls one peer.
type watcher struct {
	*follower
	view            *View
	log             *log
	output, printed lines
	inWarning       bool
	asked           time.Time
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
		*v = View{Peer: peer, Seen: true, Err: err, asked: time.Now()}
		f.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

func (w *watcher) poll(ctx context.Context, s *session) error {
	for first := true; ctx.Err() == nil; first = false {
		w.asked = time.Now()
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
	v.Status, v.Seen, v.Err, v.asked = status, true, nil, w.asked
	v.Answered = status.State != nil || v.Answered && status.Phase == host.Running
	v.mayRejoin = (first || v.mayRejoin) && status.Phase == host.Interrupted && !w.run.Stopped
	w.trained = w.trained || status.Saved.Steps > 0 || status.State != nil && status.State.Step > 0
	if !v.mayRejoin {
		return false, w.run.Stopped && (status.Phase == host.Running || status.Phase == host.Interrupted) && !w.starting()
	}
	var views []View
	for _, other := range w.views {
		views = append(views, *other)
	}
	if !seen(views) {
		return false, false
	}
	v.mayRejoin = count(views, host.Finished) == 0
	return v.mayRejoin, false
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
