package main

import "github.com/spf13/cobra"

// newAgent returns `starling agent`, whose only subcommand is another spelling of `starling init`.
func newAgent() *cobra.Command {
	return group("agent", "set up an agent (agent init is the same as init)", newInit())
}
