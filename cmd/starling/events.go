package main

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/testnet/eventlog"
)

// eventFlags are the flags of `starling events`.
type eventFlags struct {
	peers, kinds []string
	from, to     time.Duration
	round        string
	tensorboard  string
	follow       bool
}

// newEvents returns `starling events`.
func newEvents() *cobra.Command {
	var f eventFlags
	cmd := &cobra.Command{
		Use: "events FILE|DIR", Short: "filter event logs, or export them to TensorBoard",
		Long: "Prints the events of a log, or of all logs below a folder in time order. Each\n" +
			"line has the time since the run began, the peer, the kind of event and its\n" +
			"fields. --json prints the original lines. The level of detail in a log is set\n" +
			"by output.events in a manifest and by observe.events.level for an agent.\n\n" +
			"--tensorboard writes the curves of one or more files or folders as TensorBoard\n" +
			"event files. A second export adds only what is new.",
		Example: "  starling events runs/2026-11-30T22-31-09-stragglers --kind eval --from 10s\n" +
			"  starling events events.jsonl --peer 3 --kind mix,lost --round 40-60\n" +
			"  starling events runs --kind window --json > windows.jsonl\n" +
			"  starling events events.jsonl --tensorboard tb --follow",
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("tensorboard") && len(args) > 0 {
			return nil
		}
		return arguments(1, 1)(cmd, args)
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.peers, "peer", nil, "only events of these peers: names, or at least 8 characters of an ID")
	flags.StringSliceVar(&f.kinds, "kind", nil, "only these kinds or families, as in mix,member")
	flags.DurationVar(&f.from, "from", 0, "only from this time of the run on, as in 10s")
	flags.DurationVar(&f.to, "to", 0, "only up to this time of the run")
	flags.StringVar(&f.round, "round", "", "only events of a round or a range of them: 7, 3-9, 3-")
	flags.StringVar(&f.tensorboard, "tensorboard", "", "write TensorBoard event files into this `folder`")
	flags.BoolVar(&f.follow, "follow", false, "with --tensorboard: keep exporting until Ctrl-C")
	completeFlag(cmd, "kind", eventlog.Kinds())
	asJSON := addJSON(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if flags.Changed("tensorboard") {
			return exportEvents(cmd, args, &f)
		}
		if f.follow {
			return usage("--follow applies only to an export: add --tensorboard DIR")
		}
		filter, err := f.filter(cmd)
		if err != nil {
			return err
		}
		return printEvents(cmd, args[0], filter, *asJSON)
	}
	return cmd
}

// filter builds the event filter from the flags.
func (f *eventFlags) filter(cmd *cobra.Command) (*eventlog.Filter, error) {
	filter := &eventlog.Filter{Peers: f.peers, Kinds: f.kinds}
	for _, kind := range f.kinds {
		if !slices.Contains(eventlog.Kinds(), kind) {
			return nil, notOneOf(kind, eventlog.Kinds())
		}
	}
	if cmd.Flags().Changed("from") {
		filter.From = &f.from
	}
	if cmd.Flags().Changed("to") {
		filter.To = &f.to
	}
	if filter.From != nil && filter.To != nil && f.from > f.to {
		return nil, usage("--from %s is after --to %s", f.from, f.to)
	}
	if f.round != "" {
		span, err := eventlog.ParseSpan(f.round)
		if err != nil {
			return nil, usage("--round: %w", err)
		}
		filter.Rounds = &span
	}
	return filter, nil
}

// printEvents prints the events that match a filter, with a heading for each run if there are several.
func printEvents(cmd *cobra.Command, path string, filter *eventlog.Filter, asJSON bool) error {
	logs, err := eventlog.Find(path)
	if errors.Is(err, fs.ErrNotExist) {
		return usage("%s: no such file or folder; name an events.jsonl, or the folder of a run", path)
	}
	if err != nil {
		return usage("%w", err)
	}
	runs, err := eventlog.Collect(logs, filter, func(file string, torn eventlog.Torn) {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s:%d: skipped %s with no valid event; a killed peer may leave a partial last line\n",
			file, torn.First, counted(torn.Count, "line"))
	})
	if errors.Is(err, eventlog.ErrNoLog) {
		return usage("%w; name an events.jsonl, or the folder of a run", err)
	}
	if err != nil {
		return err
	}
	out := bufio.NewWriter(cmd.OutOrStdout())
	for i := range runs {
		writeRun(out, &runs[i], len(runs) > 1, asJSON)
	}
	return out.Flush()
}

func writeRun(out *bufio.Writer, run *eventlog.Selected, several, asJSON bool) {
	if several && !asJSON && len(run.Lines) > 0 {
		fmt.Fprintf(out, "%s\n", eventlog.Clean(run.Run))
	}
	width := 0
	for i := range run.Lines {
		width = max(width, utf8.RuneCountInString(run.Lines[i].Name))
	}
	for i := range run.Lines {
		if asJSON {
			out.Write(run.Lines[i].Raw)
			out.WriteByte('\n')
		} else {
			out.WriteString(eventlog.Human(&run.Lines[i], width) + "\n")
		}
	}
}
