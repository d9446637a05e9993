package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/demo"
	"github.com/starling-ml/starling/train/task"
)

// board displays the progress of the demo's runs, one for each recipe. On a terminal it redraws a table in place;
// otherwise it prints a line every two seconds. At the end it prints the table of results.
type board struct {
	config   demo.Config
	out      io.Writer // receives the table
	progress io.Writer // receives the progress lines
	live     bool      // the table is redrawn in place
	width    int       // of the terminal; rows are clipped, because a wrapped row cannot be overwritten
	quiet    bool      // no table is printed
	palette  palette

	mu      sync.Mutex
	latest  []*testnet.Moment // the latest evaluation of each run; nil if the run has not started
	reached []*float64        // when each run reached the target; nil if it has not
	printed []time.Time
	drawn   int // lines of the table that are on the terminal
	current int // index of the run in progress
}

// minTableWidth is the narrowest terminal on which the table is redrawn. A narrower one gets progress lines.
const minTableWidth = 72

func newBoard(cmd *cobra.Command, c demo.Config, quiet bool) *board {
	width := columns(cmd.OutOrStdout())
	return &board{
		config: c, out: cmd.OutOrStdout(), progress: cmd.ErrOrStderr(), palette: paletteOf(cmd), quiet: quiet,
		live: !quiet && c.Runtime != testnet.VirtualTime && width >= minTableWidth, width: width,
		latest: make([]*testnet.Moment, len(c.Lanes)), printed: make([]time.Time, len(c.Lanes)),
		reached: make([]*float64, len(c.Lanes)),
	}
}

// printHeader describes the task and the peers.
func (b *board) printHeader(ctx context.Context, plan *testnet.Plan, requested time.Duration) error {
	t, err := task.Load(ctx, plan.Task)
	if err != nil {
		return err
	}
	c, slow := b.config, b.config.SlowPeer()
	where := "libp2p on 127.0.0.1"
	if c.Runtime == testnet.VirtualTime {
		where = "virtual clock"
	}
	fmt.Fprintf(b.out, "starling %s   %d peers on this machine, %s\n", build.Version, c.Peers, where)
	fmt.Fprintf(b.out, "task      handwritten digits (%s images in the binary), MLP, %s parameters\n",
		thousands(t.Train().Len()+t.Test().Len()), thousands(t.Size()))
	fmt.Fprintf(b.out, "accuracy  of the average of all running peers' estimates, on %s held-out images\n",
		thousands(t.Test().Len()))
	pace := fmt.Sprintf("pace      %s per step", formatDuration(c.Pace))
	if c.Slow > 1 {
		fmt.Fprintf(b.out, "straggler peer %d is %gx slower and is the only one with images of the digit %s\n",
			slow, c.Slow, demo.Class)
		pace += fmt.Sprintf(" (%s for peer %d)", formatDuration(time.Duration(float64(c.Pace)*c.Slow)), slow)
	} else {
		fmt.Fprintf(b.out, "straggler none; peer %d is the only one with images of the digit %s\n", slow, demo.Class)
	}
	if c.Pace != requested {
		pace += fmt.Sprintf("; this machine cannot sustain %s", formatDuration(requested))
	}
	fmt.Fprintln(b.out, pace)
	if c.Runtime == testnet.VirtualTime {
		_, err = fmt.Fprintln(b.out)
		return err
	}
	kept := "no files are written"
	if c.Dir != "" {
		kept = "the event logs are in " + c.Dir
	}
	_, err = fmt.Fprintf(b.out, "runs      one after the other, %s each   stop: Ctrl-C (%s)\n\n",
		formatDuration(c.Length), kept)
	return err
}

// thousands formats a number with thousands separators.
func thousands(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
}

// formatDuration formats a duration in milliseconds or seconds.
func formatDuration(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%g ms", float64(d)/float64(time.Millisecond))
	}
	return fmt.Sprintf("%g s", d.Seconds())
}

// lineInterval is the time between two progress lines.
const lineInterval = 2 * time.Second

// update records and displays an evaluation of a run.
func (b *board) update(run int, m testnet.Moment) {
	b.mu.Lock()
	defer b.mu.Unlock()
	readings := []testnet.Reading{m.Reading}
	if before := b.latest[run]; before != nil {
		readings = []testnet.Reading{before.Reading, m.Reading}
	}
	if b.reached[run] == nil {
		b.reached[run] = testnet.TimeTo(readings, "accuracy", demo.Target)
	}
	b.latest[run], b.current = &m, run
	now := time.Now()
	switch {
	case b.config.Runtime == testnet.VirtualTime:
	case b.live && now.Sub(b.printed[run]) >= lineInterval/10:
		b.printed[run] = now
		b.draw(b.rows(nil))
	case !b.live && now.Sub(b.printed[run]) >= lineInterval:
		b.printed[run] = now
		fmt.Fprintf(b.progress, "%s  %.1f s  accuracy %.3f  recall(%s) %.3f  %.0f steps/s  waiting %.0f %%\n",
			b.config.Lanes[run].String(), m.At, m.Accuracy, demo.Class, m.Recall[demo.Class], m.StepRate, 100*m.Waiting)
	}
}

// draw prints the table. On a terminal it overwrites the previous one.
func (b *board) draw(rows []string) {
	if b.drawn > 0 {
		fmt.Fprintf(b.out, "\x1b[%dA", b.drawn)
	}
	for i, row := range rows {
		if b.live {
			row = clip(row, b.width)
		}
		if i == 0 {
			row = b.palette.bold(row)
		}
		if b.live {
			row = "\r\x1b[K" + row
			b.drawn = len(rows)
		}
		fmt.Fprintln(b.out, row)
	}
}

// rows returns the rows of the table: the final outcomes if there are any, and otherwise the latest evaluations.
func (b *board) rows(outcomes []demo.Outcome) []string {
	head := fmt.Sprintf("%-32s %8s %9s %7s %7s  to %.0f %%", "", "accuracy", "recall("+demo.Class+")", "steps/s",
		"waiting", 100*demo.Target)
	rows := []string{head}
	for i, run := range b.config.Lanes {
		title := fmt.Sprintf("%-32s", run.Title())
		switch m := b.latest[i]; {
		case outcomes != nil:
			o := outcomes[i]
			figures := formatFigures(o.Accuracy, o.Recall[demo.Class], o.StepRate, o.WaitingRatio)
			rows = append(rows, title+figures+b.formatTimeToTarget(o))
		case m != nil:
			until := fmt.Sprintf("  > %.1f s", m.At)
			if at := b.reached[i]; at != nil {
				until = fmt.Sprintf("  %.1f s", *at)
			}
			rows = append(rows, title+formatFigures(m.Accuracy, m.Recall[demo.Class], m.StepRate, m.Waiting)+until)
		default:
			rows = append(rows, title+strings.Repeat(" ", 6)+"not started")
		}
	}
	return rows
}

func formatFigures(accuracy, recall, rate, waiting float64) string {
	return fmt.Sprintf(" %8.3f %9.3f %7.0f %5.0f %%", accuracy, recall, rate, 100*waiting)
}

// formatTimeToTarget formats the last column of a finished run.
func (b *board) formatTimeToTarget(o demo.Outcome) string {
	text := fmt.Sprintf("  not in %s", formatDuration(b.config.Length))
	if o.TimeToTarget != nil {
		text = fmt.Sprintf("  %.1f s", *o.TimeToTarget)
	}
	if o.Overloaded {
		text += " (overloaded)"
	}
	return text
}

// unlimitedWidth is a width at which no row is clipped.
const unlimitedWidth = 1 << 20

// printResults prints the results, their interpretation, and commands to try next.
func (b *board) printResults(outcomes []demo.Outcome, took time.Duration) error {
	b.width = unlimitedWidth // the final table is not overwritten
	b.draw(b.rows(outcomes))
	summary := "all runs had the same seed, data split and step times."
	perturbed := slices.ContainsFunc(outcomes, func(o demo.Outcome) bool { return o.Orders > 0 })
	if perturbed {
		summary = "peers were perturbed from the keyboard or the dashboard: the runs are not comparable."
	}
	if b.config.Runtime != testnet.VirtualTime {
		summary = fmt.Sprintf("%.1f s elapsed; %s", took.Seconds(), summary)
	}
	fmt.Fprintf(b.out, "\n%s\n", summary)
	if !perturbed {
		for i, run := range b.config.Lanes {
			fmt.Fprintf(b.out, "%s\n  %s\n", run.Title(), b.config.Verdict(outcomes, i))
		}
	}
	_, err := fmt.Fprintf(b.out, demoNext, hint.Program())
	return err
}

const demoNext = `
next   without a straggler         %[1]s demo --slow 1x
       kill a peer mid-run         %[1]s demo --kill 5@4s
       other ways to wait and mix  %[1]s recipes
       write a network to edit     %[1]s testnet init
       run a peer of your own      %[1]s init
`
