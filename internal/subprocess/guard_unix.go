//go:build unix

package subprocess

import (
	"crypto/rand"
	"errors"
	"io"
	"os/exec"
	"strconv"
	"sync"
	"time"
)

// watch is a shell script that reads the ID of a process group, and terminates that at the end of its input. It sends
// SIGTERM, and SIGKILL after a grace period.
//
// This process may die after the child has started and before it has written the ID. On Linux, the script then finds
// the leader of the group by a mark in its environment.
const watch = `trap '' HUP INT TERM
if ! read -r group; then
	for pid in $(grep -lsF "$2" /proc/[0-9]*/environ | cut -d/ -f3); do
		kill -s 0 -- "-$pid" && group=$pid && break
	done
fi
[ -n "$group" ] || exit 0
set -- "$group" "$1"
read -r nothing
kill -s TERM -- "-$1" || exit 0
kill -s CONT -- "-$1"
while [ "$2" -gt 0 ]; do
	sleep 1
	kill -s 0 -- "-$1" || exit 0
	set -- "$1" $(($2 - 1))
done
kill -s KILL -- "-$1"`

// releaseTimeout is how long release waits for the child's remaining descendants.
const releaseTimeout = 2 * time.Second

// guard terminates a process group when this process ends for any reason. Its methods do nothing on nil, and only the
// first call of release or cancel has an effect.
//
// The guard is a shell that waits for a pipe to close. Linux's parent-death signal is not enough: it reaches only the
// child, is sent only once, and comes too early if a thread of the parent ends.
type guard struct {
	shell *exec.Cmd
	input io.WriteCloser // of the shell
	once  sync.Once
}

// startGuard starts a guard that gives the members of a child's process group a grace period to exit.
func startGuard(child *exec.Cmd, grace time.Duration) (*guard, error) {
	mark := "_STARLING_GUARD=" + rand.Text()
	child.Env = append(child.Environ(), mark)
	seconds := int(grace.Seconds())
	shell := exec.Command("sh", "-c", watch, "starling-guard", strconv.Itoa(seconds), mark)
	SetGroup(shell, NoSignal)
	input, err := shell.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := shell.Start(); err != nil {
		return nil, errors.Join(err, input.Close())
	}
	return &guard{shell: shell, input: input}, nil
}

// assign tells the guard its process group.
func (g *guard) assign(group int) error {
	if g == nil {
		return nil
	}
	_, err := io.WriteString(g.input, strconv.Itoa(group)+"\n")
	return err
}

// release lets the guard terminate the group now, and waits for that for a limited time.
func (g *guard) release() {
	if g == nil {
		return
	}
	g.once.Do(func() {
		_ = g.input.Close()
		awaitShell(g.shell, releaseTimeout)
	})
}

// cancel ends the guard, which then sends no signal.
func (g *guard) cancel() {
	if g == nil {
		return
	}
	g.once.Do(func() {
		_ = g.shell.Process.Kill() // it runs until Wait closes its input
		_ = g.shell.Wait()
	})
}

// awaitShell waits for a shell to exit, for a limited time.
func awaitShell(shell *exec.Cmd, limit time.Duration) {
	done := make(chan struct{})
	go func() {
		_ = shell.Wait() // its exit status has no meaning
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(limit):
	}
}
