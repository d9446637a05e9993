package launcher

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/hint"
)

// ErrAfterTraining is wrapped by the error of Deliver if the script has failed after its last step.
var ErrAfterTraining = errors.New("the script has failed after its training, and was not started again")

// Deliver fetches the model of a run and, if that has finished, the files that the script has written.
func (l *Launcher) Deliver(ctx context.Context, r *Run, views []View) error {
	ranked := rank(views)
	if len(ranked) == 0 || ranked[0].Phase != host.Finished || r.Began.IsZero() {
		return l.Fetch(ctx, r, views, Wanted{})
	}
	from := ranked[0]
	var err error
	switch {
	case from.Peer.Folder != "":
		l.Say("files", "those of the script are in %s on %s", from.Peer.Folder, from.Peer.Name)
		err = l.Fetch(ctx, r, views, Wanted{})
	case r.Output != "": // the user's name for the model takes precedence over the script's files
		err = errors.Join(l.Fetch(ctx, r, views, Wanted{}), l.returnFiles(ctx, r, from))
	default: // the model takes a name that they have left free
		err = errors.Join(l.returnFiles(ctx, r, from), l.Fetch(ctx, r, views, Wanted{}))
	}
	if err == nil && r.Ended {
		l.freeMemory(ctx, r, views)
	}
	if from.Error != "" {
		return errors.Join(err, fmt.Errorf("%w; the last lines of %s:\n%s", ErrAfterTraining, from.Peer.Name, from.Error))
	}
	return err
}

func (l *Launcher) returnFiles(ctx context.Context, r *Run, from View) error {
	unlock, err := l.lockOutput(ctx, r)
	if err != nil {
		return err
	}
	defer unlock()
	root, err := os.OpenRoot(l.Root)
	if err != nil {
		return err
	}
	defer root.Close()
	in := &inbox{Launcher: l, run: r, root: root, peer: from.Peer.Name, stamps: l.unchanged(r.Produced)}
	in.repeats = from.Saved.Steps <= r.Returned[in.peer]
	err = l.with(ctx, r, from.Peer, func(s *session) error {
		results, err := s.Results()
		if err != nil {
			return err
		}
		files := in.choose(results)
		defer in.createLinks()
		return s.Send(files, func(d host.Delivery, content io.Reader) error { return in.receive(files, d, content) })
	})
	in.report()
	if err != nil {
		err = fmt.Errorf("%w\nthe script's files stay on the hosts: %s tries again", err, hint.Command("run", "fetch"))
	}
	return errors.Join(err, l.update(r, func(r *Run) {
		r.Produced = in.stamps
		if err == nil {
			r.Returned = map[string]uint64{in.peer: from.Saved.Steps}
		}
	}))
}
