package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/notice"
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

// newHostAgent returns a starling exec that keeps its own output apart from that of its script.
func newHostAgent() *cobra.Command {
	u := &up{}
	cmd := newExecOf(u)
	cmd.Use, cmd.Example = "agent [flags] -- COMMAND [ARGUMENT...]", ""
	result := cmd.Flags().String("result", "", "file for the result as JSON")
	log := cmd.Flags().String("log", "", "file to which the agent appends its lines")
	exec := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		out, err := os.Create(*result)
		if err != nil {
			return err
		}
		defer out.Close()
		lines, err := host.OpenLines(*log)
		if err != nil {
			return err
		}
		defer lines.Close()
		folder := filepath.Dir(*result)
		u.notify = func(n notice.Notice) { host.Notify(folder, n) }
		u.hold = host.Holder(folder)
		say := notice.Tap(linePrinter(lines), u.notify)
		u.beforeScript = func() {
			if err := host.Preserve(folder); err != nil {
				notice.Warning.Sayf(say, "storage", "the restarted script may overwrite its files: %v", err)
			}
		}
		cmd.SetOut(out)
		cmd.SetErr(lines)
		if err := cmd.Flags().Set("json", "true"); err != nil {
			return err
		}
		return exec(cmd, args)
	}
	return cmd
}
