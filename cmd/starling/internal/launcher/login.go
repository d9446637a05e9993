package launcher

// This file lets ssh ask the user for a password, a second factor or a new host key, once for each host. ssh reads the
// answer itself, and keeps that connection open for later commands.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// needsUserError is the error of a login that may succeed if ssh can prompt.
type needsUserError struct{ error }

// withLogin calls try. If that fails for lack of a prompt, it lets the user log in, and calls it again.
func (l *Launcher) withLogin(ctx context.Context, r *Run, destination string, try func() error) error {
	err := try()
	if !errors.As(err, new(needsUserError)) || l.Prompt == nil || l.unattended.Load() {
		return err
	}
	config, err := r.wrapConfig(askingOptions)
	if err == nil {
		err = os.WriteFile(r.sharedMark(destination), nil, 0o600)
	}
	if err != nil {
		return fmt.Errorf("share the connection: %w", err)
	}
	//nolint:gosec // the destination follows --
	cmd := exec.CommandContext(ctx, "ssh",
		slices.Concat([]string{"-F", config}, sshOptions, []string{"--", sshForm(destination), "true"})...)
	said := &tail{}
	cmd.Stderr = io.MultiWriter(os.Stderr, said) // a banner may explain the second factor
	cmd.WaitDelay = time.Second
	l.Prompt(destination, func() { err = cmd.Run() })
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		cmd.Stderr = said
		return r.explain(cmd, destination, err)
	}
	return try()
}

// These options are in a file, because that is all that ssh passes to the ssh of a ProxyJump.
const (
	batchOptions  = "BatchMode yes\n"
	askingOptions = "ControlMaster auto\nControlPersist 10m\nServerAliveInterval 5\n"
)

// wrapConfig returns a configuration of ssh that has some options before those of the user.
func (r *Run) wrapConfig(options string) (string, error) {
	if err := makePrivate(socketDir()); err != nil {
		return "", err
	}
	included := "~/.ssh/config /etc/ssh/ssh_config"
	if r.SSHConfig != "" {
		included = `"` + strings.NewReplacer(`"`, `\"`, "[", `\[`).Replace(r.SSHConfig) + `"`
	}
	text := fmt.Sprintf("%sInclude %s\nHost *\nControlPath %s-%%C\n", options, included, inSocketDir(r.SSHConfig))
	name := inSocketDir(text) + ".config"
	return name, host.WritePrivate(name, []byte(text))
}

// sharedMark returns the name of a file that exists once a host has prompted.
func (r *Run) sharedMark(destination string) string {
	return inSocketDir(r.SSHConfig, destination) + ".shared"
}

// socketDir is not below TMPDIR, which on macOS is too long for the sockets of ssh.
func socketDir() string { return fmt.Sprint("/tmp/starling-ssh-", os.Getuid()) }

func inSocketDir(keys ...string) string {
	return fmt.Sprintf("%s/%.6x", socketDir(), sha256.Sum256([]byte(strings.Join(keys, "\n"))))
}

// makePrivate creates a folder, or checks that no other user has.
func makePrivate(dir string) error {
	if err := os.Mkdir(dir, 0o700); !errors.Is(err, fs.ErrExist) {
		return err
	}
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() || info.Mode().Perm() != 0o700 || !isOwn(info) {
		return fmt.Errorf("%s is not a private folder of yours: delete it", dir)
	}
	return nil
}
