package main

import (
	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/node"
)

// newStatus returns `starling status`.
func newStatus() *cobra.Command {
	var in inputs
	cmd := &cobra.Command{
		Use: "status [HOST:PORT]", Short: "show the state of an agent and its peers", Args: arguments(0, 1),
		Long: "Asks the running agent of agent.yaml, or of the configuration given with -f.\n" +
			"The agent records its HTTP address beside its identity key, so any port works.\n" +
			"For an agent on another machine, give its address.\n\n" +
			"INFLUENCE is a peer's share in the mixes of the others. LINK says whether this\n" +
			"agent averages with a neighbour or leaves it as a backup, and AGE how old its\n" +
			"last mixed estimate is. A browser shows more at the agent's address.",
		Example: "  starling status\n  starling status 127.0.0.1:39231",
	}
	in.add(cmd)
	asJSON := addJSON(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		config, err := in.agentConfig(args)
		if err != nil {
			return err
		}
		state, _, err := in.askAgent(cmd.Context(), config, args)
		if err != nil {
			return err
		}
		if *asJSON {
			return printJSON(cmd.OutOrStdout(), state)
		}
		return state.Print(cmd.OutOrStdout())
	}
	return cmd
}

// agentConfig loads the agent's configuration. It returns nil if only an address was given.
func (in *inputs) agentConfig(args []string) (*node.Config, error) {
	if len(in.files) == 0 && len(args) > 0 {
		return nil, nil
	}
	config, _, err := in.loadAgent("name the agent's configuration with -f, or its address")
	return config, err
}
