package main

import "github.com/spf13/cobra"

// newExec returns `starling exec`.
func newExec() *cobra.Command { return newExecOf(&up{}) }

func newExecOf(u *up) *cobra.Command {
	cmd := &cobra.Command{
		Use: "exec [flags] -- COMMAND [ARGUMENT...]", Short: "run a training script as a peer",
		Args: arguments(1, 1000),
		Long: "Runs a peer like starling up, but your script trains the model. The script\n" +
			"connects to the agent at STARLING_SOCKET (docs/reference/TRAINER.md) and is\n" +
			"restarted if it fails. If an agent with worker.kind: attach is running, the\n" +
			"script uses it.",
		Example: "  starling exec -- python3 train.py\n  starling exec -f agent.yaml -- torchrun --nproc_per_node 2 train.py",
	}
	u.flags(cmd)
	cmd.Flags().SetInterspersed(false) // flags after the command are the script's
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		u.script = args
		return u.run(cmd)
	}
	return cmd
}
