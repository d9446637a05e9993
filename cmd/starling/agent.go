package main

import (
	"strings"

	"github.com/spf13/cobra"
)

// newAgent returns `starling agent`, whose only visible subcommand is another spelling of `starling init`.
func newAgent() *cobra.Command {
	alias := newInit()
	alias.Example = strings.ReplaceAll(alias.Example, "starling init", "starling agent init")
	return group("agent", "set up an agent (agent init is the same as init)", alias, newEmbed())
}
