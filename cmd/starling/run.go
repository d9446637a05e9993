package main

import (
	"context"
	"errors"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/settings"
)

const runLong = `Runs your training command as several peers, on this machine or on the hosts
that you name. The peers share each batch and take the step of one machine, also
if one of them is slow or dies. If they cannot share batches, they average their
models. Hugging Face, Lightning and Keras trainers need no edit, and neither
does a plain PyTorch loop.

It copies itself and the current folder to each host over ssh, checks Python and
the script's packages there, starts a private run, and shows its progress. At
the end the script's files and the final model are in the current folder.

The run continues if this terminal closes, unless the hosts reach each other
only over ssh. Ctrl-C stops it, and the same command resumes it. The host
localhost is this machine, without ssh.`

// runFlags holds the flags of `starling run`.
type runFlags struct {
	hostFlags
	watchFlags
	settings              launcher.Settings
	maxSize, maxReturn    string
	fresh, resume, detach bool
	compares, verifies    bool
	loss                  string
}

// newRun returns `starling run`.
func newRun() *cobra.Command {
	r := &runFlags{}
	cmd := &cobra.Command{
		Use: "run [flags] -- COMMAND [ARGUMENT...]", Short: "train a script on several machines", Long: runLong,
		Example: "  starling run --hosts gpu1,gpu2,localhost -- python3 train.py\n" +
			"  starling run --peers 3 --slow peer-3=5 --link 100Mbit -- python3 train.py",
		Args: scriptArguments, RunE: r.run, SuggestionsMinimumDistance: 2,
	}
	flags := cmd.Flags()
	flags.SetInterspersed(false) // flags after the command are the script's
	flags.StringArrayVar(&r.hosts, "hosts", nil, "`LIST` of destinations of ssh, separated by commas")
	r.hostFlags.add(cmd)
	r.watchFlags.add(cmd)
	flags.StringVarP(&r.settings.Output, "output", "o", "", "`FILE` or DIR/ for the final model")
	flags.StringArrayVar(&r.settings.Env, "env", nil, "give the script `NAME=VALUE`, or this shell's value of NAME")
	flags.StringArrayVar(&r.settings.Set, "set", nil, "set a value at every peer, as in train.stop.time=1h")
	flags.StringVar(&r.settings.SSHConfig, "ssh-config", "", "`FILE` to use in place of ~/.ssh/config")
	flags.StringVar(&r.maxSize, "max-size", "1GB", "largest project folder to copy")
	flags.StringVar(&r.maxReturn, "max-return", "2GB", "largest file of the script that comes back by itself")
	flags.BoolVar(&r.settings.NoAttach, "no-attach", false, "do not attach to the trainer of an unchanged script")
	flags.BoolVar(&r.settings.NoBoot, "no-boot", false, "do not use a host's crontab to rejoin after a reboot")
	flags.BoolVar(&r.settings.Install, "install", false, "install requirements.txt or pyproject.toml on each host")
	flags.BoolVar(&r.settings.NoBackup, "no-backup", false, "keep no checkpoint on this machine")
	flags.BoolVar(&r.fresh, "fresh", false, "begin a new run in place of this folder's last one")
	flags.BoolVar(&r.resume, "resume", false, "continue the last run with another command or on other hosts")
	flags.BoolVar(&r.detach, "detach", false, "return as soon as the peers have started")
	flags.BoolVar(&r.compares, "compare", false, "train on the first host alone and then on all, and compare both")
	flags.BoolVar(&r.verifies, "verify", false, "train a few steps alone and shared, and compare gradients and speed")
	flags.StringVar(&r.loss, "loss", "", "allow dividing the loader of a plain loop whose loss is a `mean` or a sum")
	cmd.AddCommand(newRunAttach(), newRunLogs(), newRunAdd(), newRunStop(), newRunFetch(), newRunClean())
	return cmd
}

// scriptArguments requires a script's command. Without any flag or --, a word is a mistyped subcommand.
func scriptArguments(cmd *cobra.Command, args []string) error {
	if cmd.Flags().NFlag() == 0 && cmd.ArgsLenAtDash() < 0 && len(args) == 1 {
		return knownCommand(cmd, args)
	}
	return arguments(1, 1000)(cmd, args)
}

func (r *runFlags) run(cmd *cobra.Command, args []string) error {
	intent, err := r.parse(cmd, args)
	if err != nil {
		return err
	}
	l, err := newLaunched(cmd)
	if err != nil {
		return err
	}
	defer l.Close()
	if r.verifies {
		return r.verify(cmd.Context(), l)
	}
	listener, err := r.listen(cmd)
	if err != nil {
		return err
	}
	defer closeListener(listener)
	switch {
	case r.compares:
		return r.compare(cmd.Context(), l, listener)
	case !r.detach:
		return l.launch(cmd.Context(), r.settings, intent, listener)
	}
	if l.run, err = l.Start(cmd.Context(), r.settings, intent); err != nil {
		return notStarted(err)
	}
	if l.run.Stage == launcher.Done {
		return l.Redeliver(cmd.Context(), l.run)
	}
	l.warnOfTunnels()
	l.Say("next", "%s shows the run and fetches its model", hint.Command("run", "attach"))
	return nil
}

// launch starts a run and watches it. Ctrl-C stops it.
func (l launched) launch(ctx context.Context, s launcher.Settings, intent launcher.Intent, page net.Listener) error {
	pressed := make(chan os.Signal, 1) // a closed terminal also ends the context, but must not stop the run
	signal.Notify(pressed, os.Interrupt)
	defer signal.Stop(pressed)
	err := ctx.Err()
	if err != nil {
		return err
	}
	if l.run, err = l.Start(ctx, s, intent); err != nil {
		return notStarted(err)
	}
	if l.run.Stage == launcher.Done {
		return l.Redeliver(ctx, l.run)
	}
	advice := "Ctrl-C stops the run"
	if !l.run.NeedsLauncher() {
		advice += "; it continues if this terminal closes"
	}
	err = l.watch(ctx, page, advice)
	if signal.Stop(pressed); !errors.Is(err, context.Canceled) { // Stop waits for a signal that is being delivered
		return err
	}
	if l.run.Stage == launcher.Delivering {
		l.Say("paused", "the run has finished, and the same command completes the delivery of its results")
		return exit{code: exitcode.Interrupted}
	}
	if len(pressed) == 0 {
		l.Say("detached", "the run continues: %s shows it again", hint.Command("run", "attach"))
		l.warnOfTunnels()
		return err
	}
	if err := l.stop(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	return exit{code: exitcode.Interrupted}
}

// warnOfTunnels is for a command that ends while the run continues.
func (l launched) warnOfTunnels() {
	if l.run.NeedsLauncher() {
		l.Say("warning", "some peers reach each other only through this machine: keep %s running, or they "+
			"wait or train apart", hint.Command("run", "attach"))
	}
}

// notStarted formats the problems of the hosts, one on each line.
func notStarted(err error) error {
	if errors.Is(err, context.Canceled) || errors.As(err, new(settings.Problems)) {
		return err
	}
	return usage("no peer was started:\n  %s", printable(strings.ReplaceAll(err.Error(), "\n", "\n  ")))
}

// declareLoss applies --loss.
func (r *runFlags) declareLoss() error {
	s := &r.settings
	switch {
	case r.loss == "":
		return nil
	case r.loss != "mean" && r.loss != "sum":
		return usage("--loss %s: write mean or sum, for the way in which the loss combines the rows of a batch", r.loss)
	case s.NoAttach:
		return usage("--loss attaches to the script's loop: leave out --no-attach")
	}
	s.Env = append(s.Env, host.LossVariable+"="+r.loss)
	return nil
}

// parse completes the settings.
func (r *runFlags) parse(cmd *cobra.Command, args []string) (intent launcher.Intent, err error) {
	s := &r.settings
	var size settings.Bytes
	if err := size.UnmarshalText([]byte(r.maxSize)); err != nil {
		return 0, usage("--max-size: %w", err)
	}
	s.Command, s.MaxSize = args, int64(size)
	if err := size.UnmarshalText([]byte(r.maxReturn)); err != nil {
		return 0, usage("--max-return: %w", err)
	}
	s.MaxReturn = int64(size)
	if err := r.apply(cmd, s); err != nil {
		return 0, err
	}
	if s.SSHConfig != "" {
		if s.SSHConfig, err = filepath.Abs(s.SSHConfig); err != nil {
			return 0, err
		}
	}
	for i, pair := range s.Env {
		name, _, given := strings.Cut(pair, "=")
		value, set := os.LookupEnv(name)
		switch {
		case name == "" || strings.HasPrefix(name, "STARLING_"):
			return 0, usage("--env %q: name a variable of the script; --set changes Starling's settings", name)
		case !given && !set:
			return 0, usage("--env %s: this shell has no such variable: export it, or write %[1]s=VALUE", name)
		case !given:
			s.Env[i] += "=" + value
		}
	}
	if err := r.declareLoss(); err != nil {
		return 0, err
	}
	switch {
	case r.fresh && r.resume:
		return 0, usage("--fresh begins a new run and --resume continues the last one: give one of them")
	case r.fresh:
		return launcher.Fresh, nil
	case r.resume:
		return launcher.Resume, nil
	}
	return launcher.Auto, nil
}
