package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/hint"
)

const rootLong = `Starling trains one model on many machines without a server. The peers share
each batch and sum their gradients, or else average their models. A slow or dead
peer does not stall the run.

  starling demo             run eight peers on this machine, one of them slow
  starling run              train your script on several machines, over ssh
  starling testnet init     write the manifest of a test network
  starling init             write the configuration of a new run
  starling exec -- COMMAND  train your script as this machine's peer
  starling up               train a built-in model as this machine's peer
  starling invite           print an invitation for other machines
  starling join             accept an invitation and start training
  starling doctor           explain which peers can be reached, and why not
  starling selftest         check that training works on this machine's devices

Exit codes: 0 ok, 1 failed, 2 usage or configuration, 3 no peer reached,
4 an expectation failed, 5 storage, 6 worker failed, 130 interrupted.`

// newRoot returns the root command.
func newRoot() *cobra.Command {
	root := group("starling", "decentralised training that does not wait for stragglers",
		newDemo(), newTestnet(), newReport(), newEvents(), newEstimate(), newAgent(), newUp(), newStatus(), newExec(),
		newRun(), newHost(), newInit(), newInvite(), newJoin(), newDoctor(), newSelftest(), newDashboard(),
		newModel(), newRecipes(), newTopology(), newConfig(), newVersion())
	root.Long, root.Version = rootLong, version()
	root.SetVersionTemplate("{{.Version}}\n")
	root.PersistentPreRun = outlastOutput
	root.SilenceErrors, root.SilenceUsage = true, true
	root.PersistentFlags().Bool("no-color", false, "no colours, as with NO_COLOR=1")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return usage("%w\nsee %s --help", err, commandLine(cmd))
	})
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", ".FlagUsagesWrapped 80"))
	addCompletion(root)
	return root
}

// addCompletion adds cobra's completion command, and makes it reject unknown arguments instead of printing its help.
func addCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	completion, _, err := root.Find([]string{"completion"})
	if err != nil {
		panic(err) // it has just been added
	}
	completion.Args, completion.RunE = knownCommand, help
	for _, shell := range completion.Commands() {
		shell.Args = arguments(0, 0)
	}
}

// group returns a command that only has subcommands.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, SuggestionsMinimumDistance: 2, Args: knownCommand, RunE: help,
	}
	cmd.AddCommand(commands...)
	return cmd
}

// commandLine returns the words with which the user can run cmd.
func commandLine(cmd *cobra.Command) string {
	return hint.Command(strings.Fields(cmd.CommandPath())[1:]...)
}

func help(cmd *cobra.Command, _ []string) error { return cmd.Help() }

// knownCommand rejects an unknown subcommand of a group.
func knownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		return usage("unknown command %q; did you mean %q?", args[0], commandLine(cmd)+" "+near[0])
	}
	return usage("unknown command %q; see %s --help", args[0], commandLine(cmd))
}

// arguments requires between low and high arguments. The error takes their names from the command's Use line.
func arguments(low, high int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < low:
			_, names, _ := strings.Cut(cmd.Use, " ")
			return usage("an argument is missing: %s %s", commandLine(cmd), names)
		case len(args) > high:
			return usage("unexpected argument %q; see %s --help", args[high], commandLine(cmd))
		default:
			return nil
		}
	}
}
