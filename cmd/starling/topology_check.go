package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/topology"
)

// newTopologyCheck returns `starling topology check`.
func newTopologyCheck() *cobra.Command {
	var s source
	cmd := &cobra.Command{
		Use: "check FILE|KIND", Short: "report how well a topology mixes, and its problems",
		Long: "Reads a topology (an edge list, DOT or JSON; - is an edge list on standard\n" +
			"input), or generates one, and prints its size, its diameter and how fast it\n" +
			"mixes. A disconnected graph fails the check.",
		Example:           "  starling topology check mesh.edges\n  starling topology check ring -n 16 --json",
		Args:              arguments(1, 1),
		ValidArgsFunction: completeKinds,
	}
	s.add(cmd)
	s.addFile(cmd)
	asJSON := addJSON(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		g, err := s.unweighted(cmd, args[0])
		if err != nil {
			return err
		}
		report := topology.Inspect(g)
		if *asJSON {
			err = printJSON(cmd.OutOrStdout(), struct {
				V int `json:"v"`
				topology.Report
			}{1, report})
		} else {
			_, err = fmt.Fprintln(cmd.OutOrStdout(), report)
		}
		if err == nil && !report.Connected {
			return errors.New("the graph is disconnected")
		}
		return err
	}
	return cmd
}
