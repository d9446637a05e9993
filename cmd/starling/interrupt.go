package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/starling-ml/starling/internal/exitcode"
)

// debounce is the time after an interrupt in which further ones are ignored. A terminal and the program that runs in it
// may each send one, and a user cannot press a key twice in that time.
const debounce = 150 * time.Millisecond

// checkedContext is a context that records whether the command has checked it. A command that must clean up after an
// interrupt checks the context before it creates anything.
type checkedContext struct {
	context.Context
	first sync.Once // runs at the first check or at the first interrupt, whichever is earlier
}

// Done implements context.Context.
func (c *checkedContext) Done() <-chan struct{} {
	c.first.Do(func() {})
	return c.Context.Done()
}

// Err implements context.Context.
func (c *checkedContext) Err() error {
	c.first.Do(func() {})
	return c.Context.Err()
}

// exitIfUnchecked ends the process unless the context has been checked. A concurrent first check does not return.
func (c *checkedContext) exitIfUnchecked() {
	c.first.Do(func() {
		fmt.Fprintln(os.Stderr, "interrupted")
		os.Exit(exitcode.Interrupted)
	})
}

// interruptible returns a context that the first interrupt cancels, so that a command can shut down cleanly. If the
// command has not checked the context by then, or at a second interrupt, the process exits at once. SIGTERM is an
// interrupt, and so is SIGHUP unless it is ignored, as under nohup. Only SIGINT counts as a second interrupt: a
// scheduler and its batch script may each send SIGTERM, and neither means to skip the checkpoint.
func interruptible() (context.Context, func()) {
	inner, cancel := context.WithCancel(context.Background())
	ctx := &checkedContext{Context: inner}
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
			first = time.Now() // before the command can react and prompt a second interrupt
			ctx.exitIfUnchecked()
			cancel()
		case <-done:
			return
		}
		for {
			select {
			case next := <-signals:
				if next == os.Interrupt && time.Since(first) > debounce {
					os.Exit(exitcode.Interrupted)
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
