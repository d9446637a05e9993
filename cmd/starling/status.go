package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/observe"
)

// newStatus returns `starling status`.
func newStatus() *cobra.Command {
	var in inputs
	cmd := &cobra.Command{
		Use: "status [HOST:PORT]", Short: "show how an agent and its peers are doing", Args: arguments(0, 1),
		Long: "Asks an agent that runs, at observe.http of its configuration: agent.yaml, or\n" +
			"the one given with -f. An agent with port 0 there prints its address at its\n" +
			"start, in the line status. A browser shows the same there.\n\n" +
			"AGE is that of the estimate that was mixed last, INFLUENCE the share of a peer\n" +
			"in this one's mixes. Peers without them are no neighbours of this one.",
		Example: "  starling status\n  starling status 127.0.0.1:39231",
	}
	in.add(cmd)
	asJSON := addJSON(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		addr, password, err := in.agent(args)
		if err != nil {
			return err
		}
		state, err := observe.Ask(cmd.Context(), addr, password)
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

// agent returns where an agent can be asked, and the file with its password.
func (in *inputs) agent(args []string) (addr, password string, err error) {
	config, err := in.agentConfig(args)
	if err != nil {
		return "", "", err
	}
	return agentAddress(config, args)
}

// agentConfig loads the agent's configuration. It returns nil if only an address was given.
func (in *inputs) agentConfig(args []string) (*node.Config, error) {
	if len(in.files) == 0 && len(args) > 0 {
		return nil, nil
	}
	config, _, err := in.loadAgent("name the agent's configuration with -f, or its address")
	return config, err
}

// agentAddress returns the address in args, or else in config, which may be nil.
func agentAddress(config *node.Config, args []string) (addr, password string, err error) {
	if config != nil {
		addr, password = config.Observe.HTTP, string(config.Observe.PasswordFile)
	}
	if len(args) > 0 {
		addr, _, _ = strings.Cut(strings.TrimPrefix(args[0], "http://"), "/") // as it is printed
		return addr, password, nil
	}
	if addr == "" {
		return "", "", usage("observe.http is empty there: the agent cannot be asked")
	}
	return addr, password, nil
}
