//go:build unix

package subprocess

import (
	"os"
	"os/exec"
	"time"
)

// copyOrDiscard is a shell script that copies its input to its output. Once a write has failed it discards the input,
// except that it tries a regular file again, whose disk may have been full.
const copyOrDiscard = `trap '' HUP INT TERM PIPE TTOU XFSZ
until cat; do
	[ -f /dev/fd/1 ] || exec cat >/dev/null
	read -r lost || exit
done`

// drainTimeout is how long the end of a relay waits for the rest of the output. The relay then finishes by itself.
const drainTimeout = time.Second

// Relay returns a file for a child's output. What the child writes goes to out, and is discarded if that fails: a
// closed pipe, a closed terminal or a full disk does not make the child fail. If out is a terminal, so is the file.
// Call end once the child has ended. If no relay can be started, the file is out itself.
//
// The relay is a process, so that a child that outlives this one can still print while it saves its work.
func Relay(out *os.File) (file *os.File, end func()) {
	if _, err := exec.LookPath("cat"); err != nil {
		return out, func() {}
	}
	from, file, closeFile, err := openChannel(out)
	if err != nil {
		return out, func() {}
	}
	defer from.Close()
	shell := exec.Command("sh", "-c", copyOrDiscard, "starling-relay")
	shell.Stdin, shell.Stdout = from, out
	SetGroup(shell, NoSignal)
	if shell.Start() != nil {
		closeFile()
		return out, func() {}
	}
	return file, func() {
		closeFile()
		awaitShell(shell, drainTimeout)
	}
}

// openChannel returns both ends of a pseudoterminal if out is a device, and otherwise of a pipe.
func openChannel(out *os.File) (from, to *os.File, closeTo func(), err error) {
	info, err := out.Stat()
	if err != nil {
		return nil, nil, nil, err
	}
	if info.Mode()&os.ModeCharDevice != 0 {
		return openTerminalLike(out)
	}
	from, to, err = os.Pipe()
	return from, to, func() { _ = to.Close() }, err
}
