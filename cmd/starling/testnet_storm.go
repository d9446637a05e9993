package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/testnet/storm"
)

// newTestnetStorm returns `starling testnet storm`.
func newTestnetStorm() *cobra.Command {
	var first, count uint64
	var smallest bool
	cmd := &cobra.Command{
		Use: "storm", Short: "test random networks with random faults", Args: arguments(0, 0),
		Long: "Generates a network from each seed and runs it in virtual time: a recipe with\n" +
			"options, slow peers, bad links, kills, pauses and partitions. Checks that no\n" +
			"peer stalls, leaks memory or fails to reach consensus. Exits with 4 if an\n" +
			"invariant is violated, and prints the command that repeats the failure.",
		Example: "  starling testnet storm --seeds 5000\n" +
			"  starling testnet storm --first 1234 --seeds 1 --smallest > found.yaml",
	}
	cmd.Flags().Uint64Var(&first, "first", 1, "the first seed")
	cmd.Flags().Uint64Var(&count, "seeds", 100, "number of seeds")
	cmd.Flags().BoolVar(&smallest, "smallest", false,
		"print the smallest manifest that violates the same invariant")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		s := &stormLog{
			cmd: cmd, count: count, next: first, ahead: map[uint64]bool{},
			started: time.Now(), printed: time.Now(), smallest: smallest,
		}
		if err := storm.Campaign(cmd.Context(), first, count, s.update); err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(),
				"storm  stopped after %d seeds, %d broken\n  resume: %s testnet storm --first %d --seeds %d\n",
				s.done, s.broken, hint.Program(), s.next, first+count-s.next)
			return err
		}
		return s.end()
	}
	return cmd
}

// stormLog prints the progress of a campaign.
type stormLog struct {
	cmd              *cobra.Command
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
			"seed %d, %s with %d peers: %s\n  repeat: %s testnet storm --first %d --seeds 1\n",
			o.Seed, o.Manifest.Train.Recipe, o.Manifest.Peers.Count, o.Findings[0], hint.Program(), o.Seed)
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
		text, err := storm.Text(storm.Shrink(first.Manifest, first.Findings[0].Rule))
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
		return exit{code: exitExpectation}
	}
	return nil
}
