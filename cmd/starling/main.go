// Command starling runs and examines decentralised training: peers, test networks, topologies. Every
// sub-command is one file that parses its arguments and calls another package.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/settings"
)

func main() {
	hint.Detect()
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run is the whole program. Results go to stdout, progress and errors to stderr; it returns the exit code.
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
		return exitOK
	}
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		fmt.Fprintln(stderr, "interrupted")
		return exitInterrupted
	}
	report(stderr, err)
	return exitCode(err)
}

// report prints an error. Problems of a configuration stand for themselves.
func report(stderr io.Writer, err error) {
	var problems settings.Problems
	if errors.As(err, &problems) {
		fmt.Fprintln(stderr, err)
		return
	}
	if err.Error() != "" {
		fmt.Fprintf(stderr, "starling: %v%s\n", err, dangling(err))
	}
}

// dangling tells of a link to nowhere on the way to a file. Systems only say that the file exists, or that it does not.
func dangling(err error) string {
	var file *fs.PathError
	if !errors.As(err, &file) {
		return ""
	}
	for path := file.Path; path != filepath.Dir(path); path = filepath.Dir(path) {
		target, other := os.Readlink(path)
		if _, missing := os.Stat(path); other == nil && missing != nil {
			return fmt.Sprintf("; %s is a link to %s, which is not there", path, target)
		}
	}
	return ""
}
