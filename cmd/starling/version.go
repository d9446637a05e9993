package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/wire"
)

// newVersion returns `starling version`.
func newVersion() *cobra.Command {
	cmd := &cobra.Command{Use: "version", Short: "print the version", Args: arguments(0, 0)}
	asJSON := addJSON(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *asJSON {
			return printJSON(cmd.OutOrStdout(), struct {
				V int `json:"v"`
				build.Info
				Protocol int `json:"protocol"`
			}{1, build.Read(), int(wire.Version)})
		}
		_, err := fmt.Fprintln(cmd.OutOrStdout(), version())
		return err
	}
	return cmd
}

// version returns the program's version and its wire protocol version.
func version() string { return fmt.Sprintf("%s   protocol %d", build.Read(), wire.Version) }
