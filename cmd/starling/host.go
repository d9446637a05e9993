package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// newHost returns `starling host`, which starling run calls on its hosts.
func newHost() *cobra.Command {
	cmd := &cobra.Command{
		Use: "host", Short: "answer starling run on standard input", Hidden: true, Args: knownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			// This context ignores signals, so that they end the process even while it waits for input.
			return host.Serve(context.WithoutCancel(cmd.Context()), cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
	keep := &cobra.Command{Use: "keep DIR", Short: "keep a peer of starling run running", Args: arguments(1, 1)}
	rejoin := keep.Flags().Bool("rejoin", false, "return to a run in progress")
	keep.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmd.Context().Err(); err != nil { // from here on, an interrupt lets the agent save
			return err
		}
		return host.Keep(cmd.Context(), args[0], *rejoin)
	}
	cmd.AddCommand(keep, newHostAgent())
	return cmd
}
