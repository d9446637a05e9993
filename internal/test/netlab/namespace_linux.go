package netlab

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// The main thread never ends, so it must not own a namespace. This reserves it for the main goroutine.
func init() { runtime.LockOSThread() }

// A namespace is a thread in a network namespace of its own. Sockets and processes that the thread creates are in
// that namespace too.
type namespace struct {
	t      testing.TB
	name   string // for messages
	thread int    // ip accepts it in place of a namespace's name
	calls  chan func()
}

func newNamespace(t testing.TB, name string) *namespace {
	t.Helper()
	n := &namespace{t: t, name: name, calls: make(chan func())}
	created := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		n.thread = unix.Gettid()
		err := unix.Unshare(unix.CLONE_NEWNET)
		if created <- err; err != nil {
			return
		}
		for call := range n.calls {
			call()
		}
	}()
	if err := <-created; err != nil {
		t.Fatalf("cannot create a network namespace: %v: run as root, with CAP_SYS_ADMIN and CAP_NET_ADMIN", err)
	}
	t.Cleanup(func() { close(n.calls) })
	n.sysctl("ipv6/conf/default/accept_dad", "0") // addresses are usable at once
	n.ip("link set lo up")
	return n
}

// try calls f on the namespace's thread. Goroutines that f starts are outside the namespace.
func (n *namespace) try(f func() error) error {
	result := make(chan error)
	n.calls <- func() { result <- f() }
	return <-result
}

// do is like try, but an error ends the test.
func (n *namespace) do(f func() error) {
	n.t.Helper()
	if err := n.try(f); err != nil {
		n.t.Fatalf("%s: %v", n.name, err)
	}
}

// run runs a program in the namespace, with input as its standard input.
func (n *namespace) run(input, program string, args ...string) {
	n.t.Helper()
	var output strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &output, &output
	if err := n.try(cmd.Run); err != nil {
		n.t.Fatalf("%s: %s: %v\n%s\n%s", n.name, cmd, err, input, &output)
	}
}

// ip runs commands of the program ip.
func (n *namespace) ip(commands ...string) {
	n.t.Helper()
	n.run(strings.Join(commands, "\n")+"\n", "ip", "-batch", "-")
}

// sysctl sets a kernel parameter of the namespace. The key is a path below /proc/sys/net.
func (n *namespace) sysctl(key, value string) {
	n.t.Helper()
	n.do(func() error { return os.WriteFile("/proc/sys/net/"+key, []byte(value), 0) })
}
