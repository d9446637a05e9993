package main

import (
	_ "embed" // the template
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
)

//go:embed templates/testnet.yaml
var testnetTemplate string

// newTestnetInit returns `starling testnet init`.
func newTestnetInit() *cobra.Command {
	return &cobra.Command{
		Use: "init [FILE]", Short: "write an example manifest", Args: arguments(0, 1),
		Long: "Writes a commented manifest (default stragglers.yaml): eight peers, one of them\n" +
			"slow, and three recipes to compare. It never overwrites a file.",
		RunE: func(cmd *cobra.Command, args []string) error {
			name := "stragglers.yaml"
			if len(args) == 1 {
				name = args[0]
			}
			title := strings.TrimSuffix(filepath.Base(name), filepath.Ext(name))
			if err := writeNew(name, strings.ReplaceAll(testnetTemplate, "NAME", title)); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "wrote %s\nnext   %s\n", name, hint.Command("testnet", "run", name))
			return err
		},
	}
}

// writeNew writes a file that must not exist.
func writeNew(name, text string) error {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return usage("%s exists: move it away, or give another name", name)
	}
	if err != nil {
		return exit{exitcode.Storage, fmt.Errorf("write %s: %w", name, err)}
	}
	_, err = file.WriteString(text)
	if err = errors.Join(err, file.Close()); err != nil {
		return exit{exitcode.Storage, errors.Join(fmt.Errorf("write %s: %w", name, err), os.Remove(name))}
	}
	return nil
}
