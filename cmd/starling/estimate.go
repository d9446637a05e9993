package main

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/testnet/estimate"
)

// newEstimate returns `starling estimate`.
func newEstimate() *cobra.Command {
	var m manifest
	var job jobFlags
	var maxPeers int
	cmd := &cobra.Command{
		Use: "estimate [FILE|NAME]", Short: "predict the speed-up of a script, or the throughput of a manifest",
		Long: "Without a manifest, predicts how much sooner several machines finish a script,\n" +
			"from the size of its model, its steps, their time and the links.\n\n" +
			"With a manifest, simulates the network without training to show how round time\n" +
			"and throughput change with the number of peers, and where sending takes longer\n" +
			"than training. docs/lab/SIMULATOR.md describes both methods.",
		Example: "  starling estimate --parameters 82M --steps 5000 --step-time 1s --link 20Mbit\n" +
			"  starling estimate stragglers.yaml --only dpsgd\n" +
			"  starling estimate stragglers.yaml --set peers.defaults.link.up=8Mbit/s --json",
		Args: arguments(0, 1),
	}
	job.add(cmd)
	m.addChoice(cmd)
	cmd.Flags().IntVar(&maxPeers, "peers", 64, "largest number of peers in the table")
	asJSON := addJSON(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		others := jobFlagNames
		if len(args) == 0 {
			others = []string{"set", "only"}
		}
		if i := slices.IndexFunc(others, cmd.Flags().Changed); i >= 0 {
			return usage("--%s belongs to the other form of this command: give a manifest with --set and --only, "+
				"or --parameters, --steps and --step-time without one", others[i])
		}
		if len(args) == 0 {
			return job.run(cmd, maxPeers, *asJSON)
		}
		loaded, err := m.load(cmd, args[0])
		if err != nil {
			return err
		}
		printWarnings(cmd, loaded.Document)
		report, err := estimate.Grow(loaded, maxPeers)
		if err != nil {
			return exit{exitcode.Usage, err}
		}
		if *asJSON {
			return report.WriteJSON(cmd.OutOrStdout())
		}
		return report.WriteTable(cmd.OutOrStdout())
	}
	return cmd
}
