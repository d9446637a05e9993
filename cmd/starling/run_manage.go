package main

// This file has the subcommands of starling run, which act on the run of the current folder.

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	"github.com/starling-ml/starling/internal/hint"
)

// launched is the run of the current folder.
type launched struct {
	*launcher.Launcher
	board *runBoard
	run   *launcher.Run

	trial  *trial          // records the run for a comparison; may be nil
	export launcher.Wanted // of its final model
}

// newLaunched returns the launcher of the current folder, without a run.
func newLaunched(cmd *cobra.Command) (launched, error) {
	root, err := os.Getwd()
	board := newRunBoard(cmd.OutOrStdout())
	l := &launcher.Launcher{Root: root, Say: board.say, CheckOutput: checkDestination}
	if term.IsTerminal(int(os.Stdin.Fd())) || os.Getenv("SSH_ASKPASS") != "" {
		l.Prompt = board.prompt
	}
	return launched{Launcher: l, board: board}, err
}

// withRun makes f the action of a command.
func withRun(cmd *cobra.Command, f func(ctx context.Context, l launched, args []string) error) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		l, err := newLaunched(cmd)
		if err != nil {
			return err
		}
		defer l.Close()
		if l.run, err = l.Load(); err != nil {
			return usage("%w", err)
		}
		return f(cmd.Context(), l, args)
	}
	return cmd
}

// chosen returns the peer that args names, or all peers.
func (l launched) chosen(args []string) ([]launcher.Peer, error) {
	if len(args) == 0 {
		return l.run.Peers, nil
	}
	p, err := l.run.Peer(args[0])
	if err != nil {
		return nil, usage("%w", err)
	}
	return []launcher.Peer{p}, nil
}

func newRunAttach() *cobra.Command {
	var flags watchFlags
	cmd := &cobra.Command{
		Use: "attach", Short: "show this folder's run again, and fetch its final model", Args: arguments(0, 0),
		Long: "Shows the run until it ends, and then writes its model. It starts the peer of a\n" +
			"host that has come back. Ctrl-C ends this command, and the run continues.",
		Example: "  starling run attach",
	}
	flags.add(cmd)
	return withRun(cmd, func(ctx context.Context, l launched, _ []string) error {
		listener, err := flags.listen(cmd)
		if err != nil {
			return err
		}
		defer closeListener(listener)
		l.Say("attached", "to run %s", l.run.Name)
		return l.watch(ctx, listener, "Ctrl-C leaves the run running; "+hint.Command("run", "stop")+" stops it")
	})
}

func newRunLogs() *cobra.Command {
	cmd := &cobra.Command{
		Use: "logs [PEER]", Short: "print the output of a peer", Args: arguments(0, 1),
		Long: "Prints the output of Starling and the script at a peer, by default for the first\n" +
			"peer. The folder .starling/logs keeps a copy, also for a host that is down.",
		Example: "  starling run logs gpu2 --follow",
	}
	follow := cmd.Flags().BoolP("follow", "f", false, "print new output until the peer ends")
	return withRun(cmd, func(ctx context.Context, l launched, args []string) error {
		peers, err := l.chosen(args)
		if err != nil {
			return err
		}
		return l.Logs(ctx, l.run, peers[0], *follow, cmd.OutOrStdout())
	})
}

func newRunAdd() *cobra.Command {
	var flags hostFlags
	cmd := &cobra.Command{
		Use: "add [HOST...]", Short: "add hosts to this folder's run", Args: arguments(0, launcher.MaxPeers),
		Long: "Checks the hosts and starts their peers, which fetch the model from the others.\n" +
			"It also starts the run's other peers that are not running.",
		Example: "  starling run add gpu3\n  starling run add --peers 1",
	}
	flags.add(cmd)
	return withRun(cmd, func(ctx context.Context, l launched, args []string) error {
		if l.run.Stage == launcher.Done {
			return usage("run %s has ended: start a run with all its hosts in --hosts", l.run.Name)
		}
		settings := l.run.Settings
		flags.hosts = args
		if err := flags.apply(cmd, &settings); err != nil {
			return err
		}
		var err error
		if l.run, err = l.Start(ctx, settings, launcher.Resume); err != nil {
			return notStarted(err)
		}
		l.warnOfTunnels()
		return nil
	})
}

func newRunStop() *cobra.Command {
	return withRun(&cobra.Command{
		Use: "stop", Short: "stop this folder's run on all hosts", Args: arguments(0, 0),
		Long: "Stops every peer, waits until it has saved a checkpoint, and fetches the files\n" +
			"that the script has written. The command that started the run resumes it.",
		Example: "  starling run stop",
	}, func(ctx context.Context, l launched, _ []string) error { return l.stop(ctx) })
}

func (l launched) stop(ctx context.Context) error {
	l.Say("stopping", "run %s; each peer saves a checkpoint first", l.run.Name)
	views, err := l.Stop(ctx, l.run)
	if l.returnInterim(ctx, views); err != nil {
		return err
	}
	l.Say("stopped", "%s", resumeAdvice(l.run))
	return nil
}

func newRunClean() *cobra.Command {
	cmd := &cobra.Command{
		Use: "clean", Short: "delete this folder's runs from the hosts and from .starling", Args: arguments(0, 0),
		Long: "Deletes the copies of the project, the checkpoints, the logs and the environment\n" +
			"of --install. The delivered files and the copies of those that they replaced\n" +
			"stay. It refuses while a host has the only copy of a result.",
		Example: "  starling run clean",
	}
	force := cmd.Flags().Bool("force", false, "also delete undelivered results, and forget hosts that do not answer")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := newLaunched(cmd)
		if err != nil {
			return err
		}
		defer l.Close()
		err = l.Clean(cmd.Context(), *force)
		if errors.Is(err, launcher.ErrNoRun) || errors.Is(err, launcher.ErrUndelivered) {
			return usage("%s", printable(err.Error()))
		}
		return err
	}
	return cmd
}

func newRunFetch() *cobra.Command {
	cmd := &cobra.Command{
		Use: "fetch [PEER]", Short: "copy the model of this folder's run to this machine", Args: arguments(0, 1),
		Long: "Exports the final model, or the newest checkpoint of an unfinished run. Unless\n" +
			"the run is still training, it also fetches the script's files. With --file it\n" +
			"copies only that file, to .starling/files.",
		Example: "  starling run fetch --output tuned/\n  starling run fetch gpu2 --file results.csv",
	}
	output := cmd.Flags().StringP("output", "o", "", "`FILE` or DIR/ for the model, as for starling model export")
	average := cmd.Flags().String("average", "", "write the averaged model (EMA) that the script saved as `NAME`")
	files := cmd.Flags().StringArray("file", nil, "`PATH` of a file or folder that the script has written")
	return withRun(cmd, func(ctx context.Context, l launched, args []string) error {
		if len(*files) > 0 && *output+*average != "" {
			return usage("--output and --average are for the model, which --file does not copy: use two commands")
		}
		peers, err := l.chosen(args)
		if err != nil {
			return err
		}
		views := l.Survey(ctx, l.run, peers)
		for _, name := range *files {
			path, err := l.Collect(ctx, l.run, views, name)
			if err != nil {
				return err
			}
			l.Say("wrote", "%s", path)
		}
		if len(*files) > 0 {
			return nil
		}
		return l.deliver(ctx, views, launcher.Wanted{Output: *output, Average: *average, OnePeer: len(args) > 0})
	})
}
