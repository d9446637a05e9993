package launcher

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/subprocess"
)

// sshOptions override the user's configuration where it could make ssh hang or run another command.
var sshOptions = []string{
	"-T", "-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3",
	"-o", "ClearAllForwardings=yes", "-o", "RemoteCommand=none",
}

// answerTimeout bounds the time until a host's first answer. ConnectTimeout does not cover a proxy or a login script.
const answerTimeout = time.Minute

// ssh returns the command that runs a script of sh on a host. The script is a constant without single quotes, so that
// any login shell passes it on unchanged, and it reads its values from standard input.
func (r *Run) ssh(ctx context.Context, destination, script string) *exec.Cmd {
	config := r.SSHConfig
	if disk.Exists(r.sharedMark(destination)) || r.sshSettings(ctx, destination)["proxyjump"] != "" {
		if wrapped, err := r.wrapConfig(batchOptions); err == nil { // only a login that prompts depends on it
			config = wrapped
		}
	}
	return sshCommand(ctx, config, "--", sshForm(destination), "exec sh -c '"+script+"'")
}

func sshCommand(ctx context.Context, config string, args ...string) *exec.Cmd {
	all := []string{"-o", "BatchMode=yes", "-o", "ConnectTimeout=10"}
	if config != "" {
		all = append(all, "-F", config)
	}
	cmd := exec.CommandContext(ctx, "ssh", slices.Concat(all, sshOptions, args)...) //nolint:gosec // see ssh
	prepare(cmd)
	return cmd
}

// prepare keeps Ctrl-C from a child, which the launcher needs to stop the run, and collects its errors.
func prepare(cmd *exec.Cmd) {
	subprocess.SetGroup(cmd, subprocess.NoSignal) // it ends when its standard input does
	cmd.Stderr, cmd.WaitDelay = &tail{}, time.Second
	cmd.Cancel = func() error { return subprocess.End(cmd, subprocess.Terminate) }
}

// tail keeps the end of a stream.
type tail struct {
	mu   sync.Mutex
	text []byte
}

// Write implements io.Writer.
func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-8<<10):]
	return len(p), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.TrimSpace(string(t.text))
}

// failures lists what ssh or the host's shell prints, what that means, and the next step. SSH stands for the command
// that logs in to the host.
var failures = []struct{ text, problem, next string }{
	{
		"IDENTIFICATION HAS CHANGED", "its host key has changed, so another machine may be answering",
		"ask its owner for the new fingerprint; SSH shows how to remove the old key",
	},
	{unknownKey, "its host key is not known", "run SSH once, and check the fingerprint"},
	{
		refusedLogin, "it refuses the login",
		"check that SSH works; if that asks for a password or a code, run this command in a terminal",
	},
	{"No space left", "its disk is full", host.DiskAdvice},
	{"quota exceeded", "its disk is full", host.DiskAdvice},
	{"GLIBC_", "its C library is too old for this build of starling", "install the wheel, whose program is static"},
	{"Permission denied", "starling cannot be written or run there", "choose another folder with --dir"},
	{"Read-only file system", "starling cannot be written there", "choose another folder with --dir"},
}

// A prompt may avoid these two failures.
const unknownKey, refusedLogin = "Host key verification failed", "Permission denied ("

// sshFailed is the exit code of ssh for a failure of its own.
const sshFailed = 255

// explain returns the error of a command that has ended without its answer.
func (r *Run) explain(cmd *exec.Cmd, destination string, cause error) error {
	stderr := fmt.Sprint(cmd.Stderr)
	if stderr != "" {
		cause = errors.New(strings.TrimSpace(stderr[strings.LastIndex(stderr, "\n")+1:]))
	}
	if destination == Local {
		return cause
	}
	if cmd.Process == nil {
		return fmt.Errorf("%w: install OpenSSH's client on this machine", cause)
	}
	login := "ssh "
	if r.SSHConfig != "" {
		login += "-F " + hint.Quote(r.SSHConfig) + " "
	}
	if strings.HasPrefix(destination, "-") {
		login += "-- "
	}
	login += hint.Quote(sshForm(destination))
	for _, f := range failures {
		if !strings.Contains(stderr, f.text) {
			continue
		}
		err := fmt.Errorf("%s (%w): %s", f.problem, cause, strings.Replace(f.next, "SSH", login, 1))
		if f.text == unknownKey || f.text == refusedLogin {
			return needsUserError{err}
		}
		return err
	}
	if code := cmd.ProcessState.ExitCode(); code > 0 && code != sshFailed {
		return fmt.Errorf("a command has failed there (%w): check that %s gives a shell on Linux or macOS", cause, login)
	}
	return fmt.Errorf("it does not answer (%w): check that it is running, and that %s works", cause, login)
}

// hostName returns the name or address that ssh connects to for a destination, or "" if it uses a proxy.
func (r *Run) hostName(ctx context.Context, destination string) string {
	settings := r.sshSettings(ctx, destination)
	if settings["proxycommand"]+settings["proxyjump"] != "" {
		return ""
	}
	return settings["hostname"]
}

// sshSettings returns the user's configuration for a destination.
func (r *Run) sshSettings(ctx context.Context, destination string) map[string]string {
	out, _ := sshCommand(ctx, r.SSHConfig, "-G", "--", sshForm(destination)).Output() // the login reports a mistake
	settings := map[string]string{}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		settings[key] = value
	}
	return settings
}
