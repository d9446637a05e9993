package main

import (
	"embed"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/hint"
)

// TestSchemas generates the schemas from the configuration structs and their comments; -update rewrites them.
//
//go:embed schema/*.json
var schemas embed.FS

const schemaChoices = `Each kind of file has a JSON Schema that describes all its keys.

an agent's configuration   %[1]s agent
a testnet's manifest       %[1]s testnet
`

// newConfigSchema returns `starling config schema`.
func newConfigSchema() *cobra.Command {
	return &cobra.Command{
		Use: "schema [agent|testnet]", Short: "print the JSON Schema of a kind of file", Args: arguments(0, 1),
		Long: "Prints the JSON Schema of an agent's configuration or a testnet's manifest.\n" +
			"YAML editors use it when a file begins with\n" +
			"  # yaml-language-server: $schema=agent.schema.json",
		Example:   "  starling config schema agent > agent.schema.json",
		ValidArgs: kinds,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				_, err := fmt.Fprintf(cmd.OutOrStdout(), schemaChoices, hint.Command("config", "schema"))
				return err
			}
			text, err := schemas.ReadFile("schema/" + args[0] + "-v1.json")
			if err != nil {
				return notOneOf(args[0], kinds)
			}
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	}
}
