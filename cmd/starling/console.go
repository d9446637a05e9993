package main

import (
	"os"

	"github.com/starling-ml/starling/internal/subprocess"
	"github.com/starling-ml/starling/node/config"
)

// eraseBar moves the cursor to the start of its line, and erases that line and those below it.
const eraseBar = "\r\x1b[J"

// agentPrinter returns the function that prints an agent's lines. A training script may be drawing a progress bar on
// the same terminal, with the cursor at its end. A line then replaces the bar, which the script draws again below it.
func agentPrinter(out *agentOutput, c *config.Config) func(format string, args ...any) {
	say := linePrinter(out)
	if c.Worker.Kind == config.KindBuiltin || !out.terminal || os.Getenv("TERM") == "dumb" {
		return say
	}
	return func(format string, args ...any) {
		if subprocess.InBackground() { // the unfinished line may be the prompt of the script or of a shell
			say(format, args...)
		} else {
			say(eraseBar+format, args...)
		}
	}
}
