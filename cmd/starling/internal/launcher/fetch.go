package launcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/hint"
)

// Survey asks every peer for its state once.
func (l *Launcher) Survey(ctx context.Context, r *Run, peers []Peer) []View {
	views := make([]View, len(peers))
	_ = each(peers, func(p Peer) error {
		v := &views[slices.IndexFunc(peers, p.hasFolderOf)]
		v.Peer, v.Seen = p, true
		v.Err = l.with(ctx, r, p, func(s *session) (err error) {
			v.Status, err = s.Status(host.NoOutput)
			return err
		})
		return nil
	})
	return views
}

// Wanted describes an export. Its zero value asks for the run's result.
type Wanted struct {
	Output  string // in place of the run's output
	Base    string // of the name if there is no output; the default is "model"
	Average string // as for starling model export
	OnePeer bool   // the user has chosen the peer
}

// outputName returns the name for the model of a peer. Any model but the run's result gets a name of its own.
func (l *Launcher) outputName(r *Run, from View, want Wanted, d host.Delivery) string {
	base := cmp.Or(want.Base, "model")
	isOlder := from.Phase != host.Finished && from.Saved.Step() < r.WrittenStep
	if want.OnePeer || isOlder || r.Final != "" && r.Final != from.Saved.Hash {
		base += "-" + from.Peer.Name
	}
	if want.Average != "" {
		base += "-" + plainName(want.Average)
	}
	if base == "model" {
		want.Output = cmp.Or(want.Output, r.Output)
	}
	return cmp.Or(want.Output, l.freeName(r, base, d))
}

// Fetch exports the best model of the peers in views.
func (l *Launcher) Fetch(ctx context.Context, r *Run, views []View, want Wanted) error {
	kind, err := outputKind(cmp.Or(want.Output, r.Output))
	if err = cmp.Or(err, l.checkOutput(want.Output)); err != nil {
		return err
	}
	if !want.OnePeer && count(views, host.Finished) == 0 {
		l.backUp(ctx, r, views)
	}
	ranked := rank(views)
	isUnfinished := count(views, host.Finished) == 0 || len(ranked) == 0
	if kept := l.backupView(ctx, r); !want.OnePeer && isUnfinished && kept.Saved.Compare(furthest(views).Saved) > 0 {
		ranked = slices.Insert(ranked, 0, kept)
	}
	if len(ranked) == 0 {
		return noModel(views)
	}
	unlock, err := l.lockOutput(ctx, r)
	if err != nil {
		return err
	}
	defer unlock()
	var errs []error
	for _, v := range ranked {
		if v.Phase != host.Finished && ranked[0].Phase == host.Finished {
			break
		}
		written, model, err := l.export(ctx, r, v, want, kind)
		if errs = append(errs, err); err == nil {
			l.reportModel(r, views, v, written, model.Report)
			return l.update(r, func(r *Run) {
				if v.Phase == host.Finished && r.isOver(views) {
					r.Final = cmp.Or(r.Final, v.Saved.Hash)
				}
				if !want.OnePeer {
					r.WrittenStep = max(r.WrittenStep, v.Saved.Step())
				}
			})
		}
	}
	return fmt.Errorf("%w\nthe model stays on the hosts: %s tries again",
		errors.Join(errs...), hint.Command("run", "fetch"))
}

// export writes the model of a peer, and returns its name. It works on this machine if the checkpoint is here already,
// or if the host has no room.
func (l *Launcher) export(
	ctx context.Context, r *Run, from View, want Wanted, kind string,
) (written string, model host.Delivery, err error) {
	exportAt := func(s *session) error {
		return s.Export(host.Format{Kind: kind, Average: want.Average}, func(d host.Delivery, content io.Reader) error {
			written, model = l.outputName(r, from, want, d), d
			return l.unwritable(l.storeModel(r, written, d, content))
		})
	}
	if kept := l.backupView(ctx, r).Saved; kept.Hash != from.Saved.Hash || kept.Steps != from.Saved.Steps {
		if !from.Saved.InMemory {
			if err = l.with(ctx, r, from.Peer, exportAt); !hostLacksRoom(err) {
				return written, model, err
			}
		}
		kept, copyErr := l.copyCheckpoint(ctx, r, from.Peer, backup)
		if copyErr != nil || kept.Hash != from.Saved.Hash {
			return "", model, cmp.Or(err, copyErr, named(from.Peer.Name, errors.New("its disk is full: "+host.DiskAdvice)))
		}
	}
	err = l.with(ctx, r, backup, exportAt)
	return written, model, err
}

// lacksRoom matches the system's words for a full disk in the error of a host.
var lacksRoom = regexp.MustCompile(`(?i)no space left|quota exceeded`)

// hostLacksRoom tells a host's full disk, whose error arrives as text, from that of this machine.
func hostLacksRoom(err error) bool {
	return err != nil && !disk.Full(err) && lacksRoom.MatchString(err.Error())
}

func noModel(views []View) error {
	var errs []error
	for _, v := range views {
		errs = append(errs, v.Err)
	}
	if slices.ContainsFunc(views, func(v View) bool { return v.Unattached }) {
		return Failure(views)
	}
	if count(views, host.Finished) == 0 {
		return errors.Join(append(errs, errors.New("no peer that answers has saved a checkpoint yet"))...)
	}
	return errors.New("the script has ended without a training step, so there is no model: " +
		hint.Command("run", "logs") + " prints its output")
}

func (l *Launcher) reportModel(r *Run, views []View, from View, written, report string) {
	report, notes, _ := strings.Cut(report, "\n")
	same := sharing(views, from)
	switch {
	case from.Phase != host.Finished:
		l.Say("model", "%s (%s), a checkpoint of %s from before the end of the run", written, report, from.Peer.Name)
	case len(same) == len(r.Peers) && len(same) > 1:
		l.Say("model", "%s (%s), the same on all peers", written, report)
	default:
		l.Say("model", "%s (%s), from %s", written, report, abridge(same))
	}
	if from.StepsLeft > 0 {
		l.Say("note", "%s has ended with %d of the run's steps left", from.Peer.Name, from.StepsLeft)
	}
	for note := range strings.Lines(notes) {
		l.Say("note", "%s", strings.TrimSpace(strings.TrimPrefix(note, "note")))
	}
	for _, v := range views {
		if text := caveat(v, from, len(views)); text != "" {
			l.Say("warning", "%s", text)
		}
	}
	if r.saved.Steps > 0 && !slices.ContainsFunc(views, func(v View) bool { return v.Saved.Compare(r.saved) > 0 }) {
		l.Say("note", "the run had finished before, and has trained nothing more: --fresh begins a new one")
	}
}

// caveat returns what the user must know about the peer v if the model is that of from, or "".
func caveat(v, from View, peers int) string {
	name := v.Peer.Name
	switch {
	case from.Phase != host.Finished && v.Err != nil:
		return fmt.Sprintf("a later model may be on %v", v.Err)
	case from.Phase != host.Finished:
		return ""
	case v.Phase == host.Running:
		return fmt.Sprintf("%s has not finished, and still runs (%s): %s waits for it, and %s ends it", name, v.Activity(),
			hint.Command("run", "attach"), hint.Command("run", "stop"))
	case v.Phase == host.Stopped && v.stoodByFor(from):
		return ""
	case v.Phase != host.Finished:
		return name + " has not finished, so the run has ended without it"
	case v.lacksRoom() && !from.lacksRoom():
		return fmt.Sprintf("the disk of %s is full, so the results are those of %s", name, from.Peer.Name)
	case v.Error != "" && from.Error == "":
		return fmt.Sprintf("the script of %s has failed after its training, which the result does not depend on: %s "+
			"prints the error", name, hint.Command("run", "logs", name))
	case v.Saved.Hash == from.Saved.Hash && v.Complete() == from.Complete():
		return ""
	case from.Role.Agreed == peers: // each script has changed the agreed model, as to its best one
		return ""
	case !v.Complete():
		return fmt.Sprintf("%s has ended with %d of the run's steps left, so the run has ended without it: %s prints "+
			"its output", name, v.StepsLeft, hint.Command("run", "logs", name))
	}
	return fmt.Sprintf("%s has finished with a different model: %s exports it", name, hint.Command("run", "fetch", name))
}
