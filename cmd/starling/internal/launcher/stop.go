package launcher

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/hint"
)

// Stop stops all peers of a run, waits until they have saved, and returns their last states. Its error names the hosts
// that it could not reach.
func (l *Launcher) Stop(ctx context.Context, r *Run) ([]View, error) {
	if err := l.update(r, func(r *Run) { r.Stopped = true }); err != nil {
		return nil, fmt.Errorf("no peer was stopped: %w", err)
	}
	if stored, err := l.Load(); err == nil && stored.Name == r.Name {
		r.Peers = stored.Peers // another command may have added some
	}
	views, err := l.stopPeers(ctx, r, r.Peers)
	l.backUp(ctx, r, views)
	if err != nil {
		return views, fmt.Errorf("%w\nthe other peers have stopped; repeat %s when these answer", err,
			hint.Command("run", "stop"))
	}
	if furthest(append(views, l.backupView(ctx, r))).Saved.Steps > 0 || len(succeeded(views)) > 0 {
		return views, nil
	}
	return views, l.update(r, func(r *Run) { r.Stage = Done })
}

// stopPeers returns the last states of the peers.
func (l *Launcher) stopPeers(ctx context.Context, r *Run, peers []Peer) ([]View, error) {
	views := make([]View, len(peers))
	return views, each(peers, func(p Peer) error {
		status, err := l.stopPeer(ctx, r, p)
		views[slices.Index(names(peers), p.Name)] = View{Peer: p, Status: status, Seen: true, Err: err}
		return err
	})
}

// stopPeer stops a peer, and waits until it has ended or its keeper should have killed it.
func (l *Launcher) stopPeer(ctx context.Context, r *Run, p Peer) (status host.Status, err error) {
	const limit = host.SaveGrace + shortLimit
	notice := time.AfterFunc(noticeAfter, func() { l.Say("waiting", "for %s to stop", p.Name) })
	defer notice.Stop()
	err = l.with(ctx, r, p, func(s *session) error {
		if err := s.Stop(); err != nil {
			return err
		}
		log := l.openLog(p.Name)
		for began := time.Now(); time.Since(began) < limit; time.Sleep(pollInterval / 5) {
			status, err = log.poll(s)
			ended := status.Phase != host.Running && !status.More
			if err != nil || ended {
				return err
			}
		}
		return fmt.Errorf("it has not stopped within %s: end its processes on the host", limit)
	})
	return status, err
}
