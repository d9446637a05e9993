package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/testnet/storm"
)

// newTestnetStorm returns `starling testnet storm`.
func newTestnetStorm() *cobra.Command {
	var first, count uint64
	var smallest, meetings, recipes, sums bool
	cmd := &cobra.Command{
		Use: "storm", Short: "test random networks with random faults", Args: arguments(0, 0),
		Long: "Generates a job with the settings of a new run from each seed, and runs it in\n" +
			"virtual time with slow peers, bad links, bad steps, kills, pauses and\n" +
			"partitions. Checks that the peers end with one model or say that they do not,\n" +
			"and that the model is as good as one machine's. Exits with 4 if an invariant\n" +
			"is violated, and prints the command that repeats the failure.\n\n" +
			"With --recipes, each network has a random recipe with options, and no clock.\n" +
			"Checks that no peer stalls, leaks memory or fails to reach consensus.\n\n" +
			"With --meetings, each peer begins with its own weights. Peers start in any\n" +
			"order and return with old checkpoints. Checks that the best model's loss\n" +
			"never jumps and that no peer waits for ever.",
		Example: "  starling testnet storm --seeds 5000\n" +
			"  starling testnet storm --recipes --first 12 --seeds 1 --smallest > found.yaml",
	}
	cmd.Flags().Uint64Var(&first, "first", 1, "the first seed")
	cmd.Flags().Uint64Var(&count, "seeds", 100, "number of seeds")
	cmd.Flags().BoolVar(&smallest, "smallest", false,
		"print the smallest failing manifest; implies --recipes")
	cmd.Flags().BoolVar(&recipes, "recipes", false, "test all recipes and options, without a clock")
	cmd.Flags().BoolVar(&meetings, "meetings", false, "test models with different histories")
	cmd.Flags().BoolVar(&sums, "sums", false, "test that shared batches end with the model of one machine")
	cmd.MarkFlagsMutuallyExclusive("smallest", "meetings", "sums")
	cmd.MarkFlagsMutuallyExclusive("recipes", "meetings", "sums")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		s := &stormLog{
			cmd: cmd, count: count, next: first, ahead: map[uint64]bool{},
			started: time.Now(), printed: time.Now(), smallest: smallest, command: hint.Program() + " testnet storm",
		}
		campaign := storm.Jobs
		switch {
		case sums:
			campaign = storm.Sums
			s.command += " --sums"
		case meetings:
			campaign = storm.Meetings
			s.command += " --meetings"
		case recipes || smallest:
			campaign = storm.Campaign
			s.command += " --recipes"
		}
		if err := campaign(cmd.Context(), first, count, s.update); err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(),
				"storm  stopped after %d seeds, %d broken\n  resume: %s --first %d --seeds %d\n",
				s.done, s.broken, s.command, s.next, first+count-s.next)
			return err
		}
		return s.end()
	}
	return cmd
}

// stormLog prints the progress of a campaign.
type stormLog struct {
	cmd              *cobra.Command
	command          string // that runs the same kind of networks
	count            uint64
	next             uint64          // the first seed that is not done
	ahead            map[uint64]bool // later seeds that are done
	smallest         bool
	started, printed time.Time
	done, broken     uint64
	events           uint64
	found            []storm.Outcome
}

func (s *stormLog) update(o storm.Outcome) {
	s.done++
	s.events += o.Events
	s.ahead[o.Seed] = true
	for ; s.ahead[s.next]; s.next++ {
		delete(s.ahead, s.next)
	}
	if len(o.Findings) > 0 {
		s.broken++
		fmt.Fprintf(s.cmd.ErrOrStderr(),
			"seed %d, %s with %d peers: %s\n  repeat: %s --first %d --seeds 1\n",
			o.Seed, o.Recipe, o.Peers, o.Findings[0], s.command, o.Seed)
		s.found = append(s.found, o)
	}
	if now := time.Now(); now.Sub(s.printed) > progressInterval {
		s.printed = now
		fmt.Fprintf(s.cmd.ErrOrStderr(), "storm  %d of %d seeds, %d broken\n", s.done, s.count, s.broken)
	}
}

// end prints the totals, and the minimised manifest if requested.
func (s *stormLog) end() error {
	if s.smallest && len(s.found) > 0 {
		first := s.found[0]
		smallest, err := storm.ShrinkContext(s.cmd.Context(), first.Manifest, first.Findings[0].Rule)
		if err != nil {
			return err
		}
		text, err := storm.Text(smallest)
		if err != nil {
			return err
		}
		if _, err := s.cmd.OutOrStdout().Write(text); err != nil {
			return err
		}
	}
	fmt.Fprintf(s.cmd.ErrOrStderr(), "storm  %d seeds, %d events, %d broken, %s\n", s.done, s.events, s.broken,
		time.Since(s.started).Round(time.Second))
	if s.broken > 0 {
		return exit{code: exitcode.Expectation}
	}
	return nil
}
