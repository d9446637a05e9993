package launcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/delivery"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/hint"
)

// ErrUndelivered is wrapped by the error of Clean if it would delete the only copy of a result.
var ErrUndelivered = errors.New("nothing was deleted")

// Clean deletes the project's runs from the hosts and from the launcher's folder. It keeps the files that deliveries
// have put aside. With force it also deletes results that are not here, and forgets the hosts that do not answer.
func (l *Launcher) Clean(ctx context.Context, force bool) error {
	last, err := l.Load()
	if err != nil && (l.next() == nil || !errors.Is(err, ErrNoRun)) {
		return err
	}
	if err := l.completeDelivery(ctx); err != nil {
		return err
	}
	if last != nil && force {
		_, _ = l.stopPeers(ctx, last, last.Peers) // a host refuses to delete a peer that runs
	}
	unlock, err := l.lock()
	if err != nil {
		return err
	}
	defer unlock()
	last, _ = l.Load() // another command may have changed it
	if err := last.checkDelivered(); err != nil && !force {
		return err
	}
	// rest keeps what the next run must know, and the hosts that are yet to be cleaned.
	rest := &Run{V: recordVersion, Name: l.uniqueName(), Stage: Connecting}
	next := l.next()
	rest.SSHConfig = cmp.Or(next, last, rest).SSHConfig
	l.inherit(rest, next)
	l.inherit(rest, last)
	rest.Left = nil
	for _, name := range []string{inputsFile, backupDir, "logs", "paths.txt", path.Base(delivery.IncomingDir)} {
		err = errors.Join(err, os.RemoveAll(l.path(name))) // first, because the disk may be too full for a record
	}
	if err := cmp.Or(l.unwritable(err), l.save(rest)); err != nil {
		return err
	}
	if err := os.RemoveAll(l.path(recordFile)); err != nil {
		return err
	}
	err = l.deletePeers(ctx, rest, force)
	for _, dir := range []string{delivery.BackupDir, delivery.AsideDir} {
		if disk.Exists(l.resolve(dir)) {
			l.Say("kept", "%s/, whose files may exist nowhere else: delete it when you no longer need them", dir)
		}
	}
	return errors.Join(err, l.save(rest))
}

// checkDelivered returns an error if the hosts have the only copy of a result. r may be nil.
func (r *Run) checkDelivered() error {
	const anyway = "--force deletes it anyway"
	switch {
	case r == nil:
	case r.Stage != Done:
		return fmt.Errorf("%w, because run %s has not been delivered: the command that started it completes it; %s",
			ErrUndelivered, r.Name, anyway)
	case len(r.Left) > 0:
		left := r.Left[len(r.Left)-1]
		next := hint.Command("run", "fetch", left.Peer, "--file", left.Path) + " copies it"
		if left.Run != r.Name {
			next = "it is from an earlier run, and in the peer's folder there"
		}
		return fmt.Errorf("%w, because only %s has %s: %s; %s", ErrUndelivered, left.Peer, left.Path, next, anyway)
	}
	return nil
}

// deletePeers deletes the folders of r.Former, and leaves the peers in that list for which it has failed.
func (l *Launcher) deletePeers(ctx context.Context, r *Run, forget bool) error {
	have, err := l.findAgents(ctx, nil)
	if err != nil {
		return err
	}
	var all []*member
	for _, p := range r.Former {
		all = append(all, &member{Peer: &p})
	}
	err = each(byHost(all), func(group []*member) (err error) {
		p := *group[0].Peer
		err = named(p.Name, l.install(ctx, r, &p, have)) // an agent of an earlier release cannot delete
		for _, m := range group {
			if m.Program = p.Program; err == nil {
				err = l.with(ctx, r, *m.Peer, func(s *session) error { return s.Delete() })
			}
			m.err = err
		}
		return err
	})
	var deleted []string
	r.Former = nil
	for _, m := range all {
		if m.err == nil {
			deleted = append(deleted, m.Name)
		} else if !forget || ctx.Err() != nil {
			r.Former = append(r.Former, *m.Peer)
		}
	}
	if len(all) == 0 {
		l.Say("note", "no host has files of this project")
	}
	if len(deleted) > 0 {
		l.Say("deleted", "the copies of the project, the checkpoints and the logs of %s", abridge(deleted))
	}
	if len(r.Former) > 0 {
		return fmt.Errorf("%w\nrepeat the command when these hosts answer, or add --force to forget them", err)
	}
	if err != nil {
		l.Say("warning", "files may remain on %v", err)
	}
	return nil
}
