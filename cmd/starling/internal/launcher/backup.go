package launcher

// This file keeps a checkpoint on the launcher's machine, and resumes a run on hosts that lack one.

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/notice"
)

const backupDir = "backup"

// backup is a peer that never starts. Its folder holds the launcher's checkpoint.
var backup = Peer{Name: "launcher", Host: Host{Destination: Local, Dir: StateDir + "/" + backupDir}}

// backupShare is the most of the time that an attached launcher spends on copying checkpoints.
const backupShare = 0.05

// backsUp is false for a run of release 0.3.0, whose hosts may be unable to send a checkpoint.
func (r *Run) backsUp() bool { return !r.NoBackup && r.hasRemote() && !r.Began.IsZero() }

// backupView returns the view of the launcher's checkpoint, which is empty if there is none.
func (l *Launcher) backupView(ctx context.Context, r *Run) View {
	if !disk.Exists(l.path(backupDir)) {
		return View{}
	}
	return l.Survey(ctx, r, []Peer{backup})[0]
}

// copyCheckpoint copies the newest checkpoint of a peer to another, and returns the one that the other then has.
func (l *Launcher) copyCheckpoint(ctx context.Context, r *Run, from, to Peer) (saved host.Saved, err error) {
	err = l.with(ctx, r, from, func(source *session) error {
		return source.Checkpoint(func(d host.Delivery, content io.Reader) error {
			return l.with(ctx, r, to, func(target *session) (err error) {
				saved, err = target.Restore(d, content)
				return err
			})
		})
	})
	return saved, err
}

// furthest returns the view with the most trained checkpoint.
func furthest(views []View) View {
	return slices.MaxFunc(append([]View{{}}, views...), func(a, b View) int { return a.Saved.Compare(b.Saved) })
}

// backUp copies the most trained checkpoint of an unfinished run to this machine, unless it is here already.
func (l *Launcher) backUp(ctx context.Context, r *Run, views []View) {
	from := furthest(views)
	if !r.backsUp() || from.Complete() || from.Saved.Compare(l.backupView(ctx, r).Saved) <= 0 {
		return
	}
	l.Say("copying", "the checkpoint of step %d from %s, to resume on any hosts; Ctrl-C skips that", from.Saved.Step(),
		from.Peer.Name)
	if _, err := l.copyCheckpoint(ctx, r, from.Peer, backup); err != nil && ctx.Err() == nil {
		l.Say("warning", "the checkpoint is only on the hosts: %v; %s tries again", err, hint.Command("run", "fetch"))
	}
}

// keepBackup copies new checkpoints until ctx ends. Of several launchers, one does so.
func (f *follower) keepBackup(ctx context.Context) {
	unlock, ok := f.tryLock("backup.lock", 0)
	for !ok { // the other launcher may detach
		if !sleep(ctx, time.Second) {
			return
		}
		unlock, ok = f.tryLock("backup.lock", 0)
	}
	defer unlock()
	l := f.separate()
	defer l.Close()
	kept := l.backupView(ctx, f.current()).Saved
	failures := 0 // in a row; a single one may mean that the host has died, or has replaced the checkpoint
	for pause := pollInterval; sleep(ctx, pause); {
		r := f.current()
		views, stopped, _ := f.snapshot()
		from := furthest(doing(views, training, stalled))
		if pause = time.Second; stopped || !r.backsUp() || from.Saved.Compare(kept) <= 0 {
			continue
		}
		began := time.Now()
		saved, err := l.copyCheckpoint(ctx, r, from.Peer, backup)
		if failures++; err == nil {
			if kept.Steps == 0 {
				f.Say("backup", "this machine now keeps a recent checkpoint, from which --resume continues on any hosts")
			}
			kept = saved
			failures = 0
		} else if failures == 2 && ctx.Err() == nil {
			f.report(backup.Name, notice.Notice{Kind: notice.Storage, Text: "cannot copy a checkpoint: " + err.Error()})
		}
		if failures != 1 {
			pause = max(pause, time.Duration(float64(time.Since(began))/backupShare))
		}
	}
}

// adopt lets each peer without a folder take one that its host has under another name.
func (s *startup) adopt() {
	var taken []string
	for _, m := range s.all {
		if m.err != nil || m.status.Phase != host.Absent || m.status.Saved.Steps > 0 {
			taken = append(taken, m.Name)
		}
	}
	for _, m := range s.all {
		if slices.Contains(taken, m.Name) {
			continue
		}
		former, err := m.Adopt(taken)
		if err == nil && former != "" {
			s.Say("found", "the files of %s on %s, which takes its place", former, m.Name)
			_ = os.Rename(s.openLog(former).path, s.openLog(m.Name).path) // or else the output is copied again
			taken = append(taken, m.Name)
			s.renamed = append(s.renamed, former)
			m.moved = slices.Contains(names(s.last.Peers), former)
			m.status, err = m.Status(host.NoOutput)
		}
		m.err = m.cause(err)
	}
}

// restore gives the launcher's checkpoint to a peer if no host has one as trained. The others fetch the model from it.
func (s *startup) restore(ctx context.Context) error {
	if !s.resumes() || len(s.idle) < len(s.all) {
		return nil
	}
	best := slices.MaxFunc(s.all, func(a, b *member) int { return a.status.Saved.Compare(b.status.Saved) })
	from := furthest(append([]View{s.backupView(ctx, s.run)}, s.retired...))
	if from.Saved.Compare(best.status.Saved) > 0 {
		to := s.all[0]
		s.Say("restoring", "the checkpoint of step %d from %s to %s", from.Saved.Step(), from.Peer.Name, to.Name)
		saved, err := s.copyCheckpoint(ctx, s.run, from.Peer, *to.Peer)
		s.run.saved = saved
		return err
	}
	isEmpty := !slices.ContainsFunc(s.all, func(m *member) bool { return m.status.Phase != host.Absent })
	neverTrained := s.last.Stage == Done && s.last.Final == "" || s.last.Stage == Starting && !s.last.startedBefore()
	if isEmpty && best.status.Saved.Steps == 0 && !neverTrained {
		return fmt.Errorf("neither these hosts nor this machine has a checkpoint of run %s: name a host that has one, or "+
			"begin a new run with --fresh", s.run.Name)
	}
	return nil
}

// freeMemory releases the checkpoints that hosts hold in memory for a run that is over.
func (l *Launcher) freeMemory(ctx context.Context, r *Run, views []View) {
	_ = each(views, func(v View) error { // a host that does not answer frees it when it restarts
		if v.Phase == host.Absent || v.Phase == host.Running {
			return nil
		}
		return l.with(ctx, r, v.Peer, func(s *session) error { return s.FreeMemory() })
	})
}
