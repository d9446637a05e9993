package testkit

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// localSSH stands in for ssh. It runs the command on this machine, in a home directory for each destination, and
// prints a line first, as a shell's start-up file may.
const localSSH = `#!/bin/sh
while [ "$1" != -- ]; do shift; done
HOME=$(dirname "$0")/homes/$2
[ -e "$HOME.down" ] && echo "ssh: connect to host $2 port 22: No route to host" >&2 && exit 255
mkdir -p "$HOME" && cd "$HOME" && printf 'Welcome' && exec sh -c "$3"
`

// LocalSSH writes a program ssh into dir, which reaches no other machine. The home directory of a destination is
// dir/homes/DESTINATION, and the host is down while a file with that name and the extension .down exists.
func LocalSSH(t testing.TB, dir string) {
	t.Helper()
	WriteProgram(t, filepath.Join(dir, "ssh"), localSSH)
}

// WriteProgram writes an executable script.
func WriteProgram(t testing.TB, name, text string) {
	t.Helper()
	// A child that another test forks meanwhile would hold the file open for writing, and it could not be executed.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(name, []byte(text), 0o700); err != nil { //nolint:gosec // a program
		t.Fatal(err)
	}
}
