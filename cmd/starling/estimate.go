package main

import (
	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/testnet/estimate"
)

// newEstimate returns `starling estimate`.
func newEstimate() *cobra.Command {
	var m manifest
	var maxPeers int
	cmd := &cobra.Command{
		Use: "estimate FILE|NAME", Short: "predict round time and throughput of a manifest, without training",
		Long: "Simulates the network without training to show how round time and throughput\n" +
			"change with the number of peers, and where sending takes longer than training.\n" +
			"docs/reference/SIMULATOR.md describes the method and its accuracy.",
		Example: "  starling estimate stragglers.yaml --only dpsgd\n" +
			"  starling estimate stragglers.yaml --set peers.defaults.link.up=8Mbit/s --json",
		Args: arguments(1, 1),
	}
	m.addChoice(cmd)
	cmd.Flags().IntVar(&maxPeers, "peers", 64, "largest number of peers in the table")
	asJSON := addJSON(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		loaded, err := m.load(cmd, args[0])
		if err != nil {
			return err
		}
		printWarnings(cmd, loaded.Document)
		report, err := estimate.Grow(loaded, maxPeers)
		if err != nil {
			return exit{exitUsage, err}
		}
		if *asJSON {
			return report.WriteJSON(cmd.OutOrStdout())
		}
		return report.WriteTable(cmd.OutOrStdout())
	}
	return cmd
}
