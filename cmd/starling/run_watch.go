package main

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/observe"
)

// watchFlags are the flags of the commands that show a launched run.
type watchFlags struct{ http string }

func (f *watchFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.http, "http", dashboardAddr, `address of the dashboard, or "" for none`)
}

// listen opens the dashboard's port, or a free one if the default is in use. It returns nil if there is no dashboard.
func (f *watchFlags) listen(cmd *cobra.Command) (net.Listener, error) {
	if f.http == "" {
		return nil, nil
	}
	if observe.CheckAddress(f.http, "") != nil {
		return nil, usage("--http %s: give a port of this machine alone, as in %s", f.http, dashboardAddr)
	}
	listener, err := listenOrMove(f.http, cmd.Flags().Changed("http"), func(addr string) (net.Listener, error) {
		return new(net.ListenConfig).Listen(cmd.Context(), "tcp", addr)
	})
	if err != nil {
		return nil, usage("--http: %w; choose another port, or --http \"\" for none", err)
	}
	return listener, nil
}

func closeListener(listener net.Listener) {
	if listener != nil {
		_ = listener.Close() // Forward may have closed it
	}
}

// watch shows a run until it ends, and then fetches its model. advice says what Ctrl-C does.
func (l launched) watch(ctx context.Context, listener net.Listener, advice string) error {
	board, run := l.board, l.run
	var forwarding sync.WaitGroup
	defer forwarding.Wait()
	serving, cancel := context.WithCancel(ctx)
	defer cancel()
	if listener != nil {
		board.say("dashboard", "http://%s", listener.Addr())
		forwarding.Go(func() { l.Forward(serving, run, listener, board.answering) })
	}
	board.say("logs", "%s%c", filepath.Join(launcher.StateDir, "logs"), filepath.Separator)
	board.say("note", "%s", advice)
	if run.NeedsLauncher() {
		board.say("note", "this machine must stay on and attached, because the traffic between hosts passes through it")
	}
	views, err := l.Follow(ctx, run, func(views []launcher.View) {
		board.show(views)
		if l.trial != nil {
			l.trial.observe(time.Now(), views)
		}
	})
	board.end(views)
	if errors.Is(err, launcher.ErrFailed) || errors.Is(err, launcher.ErrStopped) {
		l.returnInterim(ctx, views)
	}
	switch {
	case errors.Is(err, launcher.ErrFailed):
		return exit{exitcode.Worker, errors.New(printable(err.Error()))}
	case errors.Is(err, launcher.ErrStopped):
		return exit{exitcode.Failed, errors.Join(err, errors.New(resumeAdvice(run)))}
	case err != nil:
		return err
	}
	return l.deliver(ctx, views, l.export)
}

// deliver fetches the model, and the script's files if that model is the result of the run.
func (l launched) deliver(ctx context.Context, views []launcher.View, want launcher.Wanted) error {
	err := l.Deliver(ctx, l.run, views, want)
	if errors.Is(err, launcher.ErrAfterTraining) || errors.Is(err, launcher.ErrFailed) {
		return exit{exitcode.Worker, errors.New(printable(err.Error()))}
	}
	return err
}

// returnInterim fetches the files of a run that has stopped or failed. A failure must not hide why the run has ended.
func (l launched) returnInterim(ctx context.Context, views []launcher.View) {
	if l.export.Base != "" { // only the model of this run is wanted
		return
	}
	if err := l.ReturnInterim(ctx, l.run, views); err != nil {
		l.Say("warning", "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
}

func resumeAdvice(run *launcher.Run) string {
	if run.CannotResume() {
		return launcher.ContinueAdvice
	}
	return "the command that started the run resumes it, and " + hint.Command("run", "fetch") + " exports its checkpoint"
}
