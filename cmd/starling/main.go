// Command starling runs peers and test networks for decentralised training, and inspects their results. Each subcommand
// has a file that parses its arguments and calls another package.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/settings"
)

func main() {
	hint.Detect()
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run executes a command line and returns the exit code. Results go to stdout, progress and errors to stderr.
func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	ctx, stop := interruptible()
	defer stop()
	root := newRoot()
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitcode.OK
	}
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		fmt.Fprintln(stderr, "interrupted")
		return exitcode.Interrupted
	}
	report(stderr, err)
	return exitCode(err)
}

// report prints an error. Configuration errors name their file and line, so they get no prefix.
func report(stderr io.Writer, err error) {
	if _, ok := errors.AsType[settings.Problems](err); ok {
		fmt.Fprintln(stderr, err)
		return
	}
	if err.Error() != "" {
		fmt.Fprintf(stderr, "starling: %v%s\n", err, danglingLinkNote(err))
	}
}

// danglingLinkNote returns a note if the path in err contains a dangling symbolic link. The operating system reports
// only that the file exists, or that it does not.
func danglingLinkNote(err error) string {
	var file *fs.PathError
	if !errors.As(err, &file) {
		return ""
	}
	for path := file.Path; path != filepath.Dir(path); path = filepath.Dir(path) {
		target, other := os.Readlink(path)
		if _, missing := os.Stat(path); other == nil && missing != nil {
			return fmt.Sprintf("; %s is a link to %s, which does not exist", path, target)
		}
	}
	return ""
}
