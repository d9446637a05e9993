package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/tensorboard"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/testnet/eventlog"
)

// followInterval is the time between two reads of the logs with --follow.
const followInterval = time.Second

// enableLog is the next step for a user who has no event log.
const enableLog = "an agent writes a log if it is started with --set observe.events=events.jsonl"

// exportEvents runs `starling events --tensorboard`.
func exportEvents(cmd *cobra.Command, paths []string, f *eventFlags) error {
	if f.tensorboard == "" {
		return usage("--tensorboard needs a folder, as in --tensorboard tb")
	}
	for _, flag := range []string{"kind", "from", "to", "round", "json"} {
		if cmd.Flags().Changed(flag) {
			return usage("--%s does not apply to --tensorboard: remove it; only --peer selects what is exported", flag)
		}
	}
	exporter := tensorboard.New(f.tensorboard, f.peers)
	export := exportOnce
	if f.follow {
		fmt.Fprintf(cmd.ErrOrStderr(), "exporting until Ctrl-C; view with: %s\n", viewCommand(f.tensorboard))
		export = exportUntilInterrupt
	}
	err := export(cmd, exporter, paths)
	switch {
	case errors.Is(err, eventlog.ErrNoLog):
		return usage("%w; name an events.jsonl, or the folder of a run", err)
	case err != nil:
		return err
	case exporter.Runs() > 0 || f.follow:
		fmt.Fprintf(cmd.OutOrStdout(), "%s, %s; view with: %s\n",
			counted(exporter.Runs(), "run"), counted(exporter.Added(), "new event"), viewCommand(f.tensorboard))
		return nil
	case f.peers != nil:
		return usage("%s: nothing to plot for --peer %s; check the names, or remove --peer",
			strings.Join(paths, ", "), strings.Join(f.peers, ","))
	}
	return usage("%s: nothing to plot; the logs need the level window or step "+
		"(observe.events.level of an agent, output.events of a manifest)", strings.Join(paths, ", "))
}

// viewCommand returns the shell command that shows a folder in TensorBoard.
func viewCommand(dir string) string {
	if strings.HasPrefix(dir, "-") || strings.HasPrefix(dir, "~") { // TensorBoard would read a flag or a home folder
		dir = "./" + dir
	}
	return "tensorboard --logdir " + hint.Quote(dir)
}

// findLogs adds the logs of a path to an exporter.
func findLogs(exporter *tensorboard.Exporter, path string) error {
	if info, err := os.Stat(path); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
		return usage("%s is a pipe or a device, which --tensorboard cannot read: save the log in a file", path)
	}
	err := exporter.Find(path)
	var file *fs.PathError
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return usage("%s: no such file or folder; %s", path, enableLog)
	case err != nil && !errors.As(err, &file):
		return usage("%w; %s", err, enableLog)
	}
	return err
}

func exportOnce(cmd *cobra.Command, exporter *tensorboard.Exporter, paths []string) error {
	for _, path := range paths {
		if err := findLogs(exporter, path); err != nil {
			return err
		}
	}
	return exporter.Finish(cmd.Context())
}

// exportUntilInterrupt follows the logs, including those that appear later.
func exportUntilInterrupt(cmd *cobra.Command, exporter *tensorboard.Exporter, paths []string) error {
	ctx := cmd.Context()
	reported := map[string]bool{}
	for {
		for _, path := range paths {
			if err := findLogs(exporter, path); err != nil && !reported[path] {
				reported[path] = true
				fmt.Fprintf(cmd.ErrOrStderr(), "waiting for a log: %v\n", err)
			}
		}
		if ctx.Err() != nil {
			return exporter.Finish(context.WithoutCancel(ctx))
		}
		if err := exporter.Update(ctx); errors.Is(err, context.Canceled) {
			return nil // the next export adds the rest
		} else if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(followInterval):
		}
	}
}
