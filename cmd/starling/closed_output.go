package main

import (
	"errors"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
)

// trainingCommands lists the commands that leave checkpoints or results on disk. They keep running when their output is
// closed. All other commands then end quietly, as usual in a pipeline.
var trainingCommands = []string{
	"starling up", "starling exec", "starling join", "starling testnet run", "starling run", "starling run attach",
	"starling host", "starling host agent", "starling agent embed",
}

// outlastOutput lets a training command go on when nothing reads its output any more.
func outlastOutput(cmd *cobra.Command, _ []string) {
	if !slices.Contains(trainingCommands, cmd.CommandPath()) {
		return
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a script would inherit signal.Ignore
	if file, ok := cmd.OutOrStdout().(*os.File); ok && !isTerminal(file) {
		cmd.SetOut(closablePipe{file})
	}
}

// closablePipe discards the output that has no reader, so that the exit code is that of the run.
type closablePipe struct{ file *os.File }

// Write implements io.Writer.
func (p closablePipe) Write(text []byte) (int, error) {
	n, err := p.file.Write(text)
	if errors.Is(err, syscall.EPIPE) {
		return len(text), nil
	}
	return n, err
}
