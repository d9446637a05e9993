package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/demo"
)

// demoFlags are the flags of `starling demo`.
type demoFlags struct {
	peers   int
	slow    string
	recipes []string
	seconds float64
	virtual bool
	asJSON  *bool
	kills   []string
	keep    string
	seed    uint64
	page    dashboardFlags
}

// newDemo returns `starling demo`.
func newDemo() *cobra.Command {
	var f demoFlags
	d := demo.Default()
	cmd := &cobra.Command{
		Use: "demo", Short: "compare three recipes on eight local peers, one of them slow",
		Long: "Trains a small network on images of handwritten digits, over libp2p on\n" +
			"127.0.0.1, once with each recipe. One peer is slow and has all the images of\n" +
			"one digit. The demo needs no network access and writes no files by default.",
		Example: "  starling demo\n  starling demo --slow 1x\n  starling demo --virtual --json\n" +
			"  starling demo --recipe dpsgd,backup,quorum,auto --kill 5@4s",
		Args: arguments(0, 0),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.peers, "peers", d.Peers, "number of peers")
	flags.StringVar(&f.slow, "slow", settings.Factor(d.Slow).String(), "how many times slower the slow peer is")
	flags.StringSliceVar(&f.recipes, "recipe", laneNames(d.Lanes), "recipes to compare, RECIPE or RECIPE:MIX")
	flags.Float64Var(&f.seconds, "seconds", d.Length.Seconds(), "duration of each recipe's run")
	flags.BoolVar(&f.virtual, "virtual", false, "simulate the clock and the links: fast and deterministic")
	flags.StringArrayVar(&f.kills, "kill", nil, "kill a peer while it trains, as in 5@8s")
	flags.StringVar(&f.keep, "keep", "", "folder for the event logs of the peers")
	flags.Uint64Var(&f.seed, "seed", d.Seed, "seed of all random choices")
	completeFlag(cmd, "recipe", settings.Recipe("").Choices())
	f.page.add(cmd)
	f.asJSON = addJSON(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return f.run(cmd) }
	return cmd
}

func laneNames(lanes []demo.Lane) []string {
	var names []string
	for _, lane := range lanes {
		names = append(names, lane.String())
	}
	return names
}

// config converts the flags to a configuration and validates it.
func (f *demoFlags) config() (demo.Config, error) {
	c := demo.Default()
	c.Peers, c.Seed, c.Dir = f.peers, f.seed, f.keep
	if !(f.seconds > 0 && f.seconds < 1e6) {
		return c, usage("--seconds %g: use at least 1 and less than a million", f.seconds)
	}
	c.Length = time.Duration(f.seconds * float64(time.Second))
	if f.virtual {
		c.Runtime = testnet.VirtualTime
	}
	var slow settings.Factor
	if err := slow.UnmarshalText([]byte(f.slow)); err != nil {
		return c, usage("--slow: %w", err)
	}
	c.Slow, c.Lanes = float64(slow), nil
	for _, word := range f.recipes {
		lane, err := demo.ParseLane(word)
		if err != nil {
			return c, usage("--recipe: %w", err)
		}
		c.Lanes = append(c.Lanes, lane)
	}
	for _, word := range f.kills {
		kill, err := parseKill(word)
		if err != nil {
			return c, err
		}
		c.Kills = append(c.Kills, kill)
	}
	if err := c.Validate(); err != nil {
		return c, exit{exitcode.Usage, err}
	}
	return c, nil
}

// parseKill parses PEER@TIME.
func parseKill(word string) (demo.Kill, error) {
	peer, at, ok := strings.Cut(word, "@")
	var kill demo.Kill
	var err error
	if ok {
		if kill.Peer, err = strconv.Atoi(peer); err == nil {
			kill.At, err = time.ParseDuration(at)
		}
	}
	if !ok || err != nil {
		return kill, usage("--kill %q: name a peer and a time, as in 5@8s", word)
	}
	return kill, nil
}

func (f *demoFlags) run(cmd *cobra.Command) error {
	c, err := f.config()
	if err != nil {
		return err
	}
	began, requested := time.Now(), c.Pace
	if f.virtual && !f.page.RealTime && !cmd.Flags().Changed("http") {
		f.page.Addr = "" // the demo ends before a page could be opened
	}
	monitored, stop, err := f.page.serve(cmd)
	if err != nil {
		return err
	}
	defer stop()
	if !f.virtual {
		fmt.Fprintln(cmd.ErrOrStderr(), "starting; measuring the step rate that this machine can sustain")
		if c.Pace, err = c.Probe(cmd.Context(), runtimes()[c.Runtime]); err != nil {
			return err
		}
	}
	plans, err := c.Plans()
	if err != nil {
		return err
	}
	ctx, quit := context.WithCancelCause(cmd.Context())
	defer quit(nil)
	b := newBoard(cmd, c, *f.asJSON)
	if !*f.asJSON {
		if err := b.printHeader(ctx, plans[0], requested); err != nil {
			return err
		}
	}
	restore := b.readKeys(plans, quit)
	for i, plan := range plans {
		plan.Watch = func(m testnet.Moment) { b.update(i, m) }
	}
	outcomes, err := c.Run(ctx, monitored[c.Runtime], plans)
	restore()
	switch {
	case errors.Is(context.Cause(ctx), errQuit):
		return exit{exitcode.Interrupted, errQuit}
	case err != nil:
		return err
	case *f.asJSON:
		return printJSON(cmd.OutOrStdout(), demoSummary(outcomes))
	}
	return b.printResults(outcomes, time.Since(began))
}

// demoLane and demoResult are the output of --json.
type demoLane struct {
	Recipe       string   `json:"recipe"`
	Accuracy     float64  `json:"accuracy"`
	Recall       float64  `json:"recall_slow_class"`
	StepRate     float64  `json:"steps_per_s"`
	WaitingRatio float64  `json:"waiting_ratio"`
	TimeToTarget *float64 `json:"time_to_target_s"`
}

type demoResult struct {
	V     int        `json:"v"`
	Lanes []demoLane `json:"lanes"`
}

func demoSummary(outcomes []demo.Outcome) demoResult {
	s := demoResult{V: 1}
	for _, o := range outcomes {
		s.Lanes = append(s.Lanes, demoLane{
			o.Lane.String(), o.Accuracy, o.Recall[demo.Class], o.StepRate, o.WaitingRatio, o.TimeToTarget,
		})
	}
	return s
}
