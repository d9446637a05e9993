package launcher

import (
	"context"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/notice"
)

// A watcher polls one peer.
type watcher struct {
	*follower
	view    *View
	log     *log
	printed lines
	asked   time.Time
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
		if v.Err == nil { // the terminal shows it as the peer's state
			f.troubles.add(peer.Name, notice.Notice{Kind: notice.Warning, Text: err.Error()})
		}
		*v = View{Peer: peer, Seen: true, Err: err, asked: time.Now(), total: v.total}
		f.mu.Unlock()
		sleep(ctx, pause)
	}
}

// sleep reports whether the time has passed before ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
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
	v.record(status, w.asked)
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
