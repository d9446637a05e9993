package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// addJSON adds the flag --json to a command.
func addJSON(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("json", false, "print JSON")
}

// printJSON prints an object as one line. By convention, each object has the field "v":1.
func printJSON(w io.Writer, object any) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(object)
}

// linePrinter returns a function that prints a formatted line.
func linePrinter(w io.Writer) func(format string, args ...any) {
	return func(format string, args ...any) { fmt.Fprintf(w, format+"\n", args...) }
}

// palette styles text for terminals. Style never carries information that the text lacks.
type palette struct{ on bool }

// paletteOf selects a palette from --no-color, NO_COLOR, CLICOLOR_FORCE, and whether the output is a terminal.
func paletteOf(cmd *cobra.Command) palette {
	off, _ := cmd.Flags().GetBool("no-color")
	if off || os.Getenv("NO_COLOR") != "" {
		return palette{}
	}
	if force := os.Getenv("CLICOLOR_FORCE"); force != "" && force != "0" {
		return palette{on: true}
	}
	return palette{on: isTerminal(cmd.OutOrStdout())}
}

func isTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// columns returns the width of the terminal, or 0 if w is not a terminal.
func columns(w io.Writer) int {
	if !isTerminal(w) {
		return 0
	}
	width, _, err := term.GetSize(int(w.(*os.File).Fd()))
	if err != nil {
		return 0
	}
	return width
}

// clip truncates a line to a width, so that it occupies one row of a terminal and can be overwritten.
func clip(line string, width int) string {
	runes := []rune(line)
	return string(runes[:min(len(runes), max(0, width))])
}

func (p palette) bold(text string) string { return p.paint("1", text) }

func (p palette) paint(code, text string) string {
	if !p.on {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}

// writeTo calls write for the named file, which is replaced atomically, or for standard output if the name is empty.
func writeTo(cmd *cobra.Command, name string, write func(io.Writer) error) error {
	if name == "" {
		return write(cmd.OutOrStdout())
	}
	return writeFile(name, write)
}
