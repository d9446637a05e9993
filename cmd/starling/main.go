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
	"os/signal"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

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

// echo is how long after an interrupt others count as the same one: a terminal and the program that runs in it
// may each send theirs. Nobody presses a key twice in that time.
const echo = 150 * time.Millisecond

// attended is a context that knows whether anybody looks at its end.
type attended struct {
	context.Context
	seen atomic.Bool
}

// Done implements context.Context.
func (a *attended) Done() <-chan struct{} {
	a.seen.Store(true)
	return a.Context.Done()
}

// Err implements context.Context.
func (a *attended) Err() error {
	a.seen.Store(true)
	return a.Context.Err()
}

// interruptible returns a context that the first interrupt ends, so that a command can leave in good
// order; a second one ends the process at once, as does the first if the command does not look at the context. So does
// the end of the terminal, unless it is ignored as under nohup. Only SIGINT counts as a second interrupt: a scheduler
// and the batch script that it runs may each send SIGTERM, and neither means to skip the checkpoint.
func interruptible() (context.Context, func()) {
	inner, cancel := context.WithCancel(context.Background())
	ctx := &attended{Context: inner}
	signals := make(chan os.Signal, 2)
	done := make(chan struct{})
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(signals, syscall.SIGHUP)
	}
	go func() {
		var first time.Time
		select {
		case <-signals:
			first = time.Now() // before anybody hears of it, and may ask for another one
			if !ctx.seen.Load() {
				fmt.Fprintln(os.Stderr, "interrupted")
				os.Exit(exitInterrupted)
			}
			cancel()
		case <-done:
			return
		}
		for {
			select {
			case next := <-signals:
				if next == os.Interrupt && time.Since(first) > echo {
					os.Exit(exitInterrupted)
				}
			case <-done:
				return
			}
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(done)
		cancel()
	}
}
