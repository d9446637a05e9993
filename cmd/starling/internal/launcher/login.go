package launcher

// This file lets ssh ask the user for a password, a second factor or a new host key, once for each host. ssh reads the
// answer itself, and keeps that connection open for later commands.

import (
	"cmp"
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
	"sync"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/disk"
)

// needsUserError is the error of a login that may succeed if ssh can prompt.
type needsUserError struct{ error }

// withLogin calls try. If that fails for lack of a prompt, it lets the user log in, and calls it again.
func (l *Launcher) withLogin(ctx context.Context, r *Run, destination string, try func() error) error {
	err := r.inTurn(ctx, destination, try)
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
	return r.inTurn(ctx, destination, try)
}

// maxLogins is the most logins at once through one server. By default, sshd drops some from 10 on (MaxStartups).
const maxLogins = 8

// logins has a semaphore for each server at which logins begin.
var logins sync.Map

// turnsAt returns the semaphore of the first server on the way to a destination.
func (r *Run) turnsAt(ctx context.Context, destination string) chan struct{} {
	settings := r.sshSettings(ctx, destination)
	jump, _, _ := strings.Cut(settings["proxyjump"], ",")
	server := cmp.Or(jump, settings["hostname"]+":"+settings["port"])
	if settings["proxycommand"] != "" { // any two may lead through one server
		server = "proxycommand"
	}
	value, _ := logins.LoadOrStore(server, make(chan struct{}, maxLogins))
	turns, _ := value.(chan struct{})
	return turns
}

// inTurn calls login when that server has room for it.
func (r *Run) inTurn(ctx context.Context, destination string, login func() error) error {
	if destination == Local {
		return login()
	}
	turns := r.turnsAt(ctx, destination)
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
		return login()
	case <-ctx.Done():
		return ctx.Err()
	}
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
	if disk.Exists(name) { // the name is a hash of the text
		return name, nil
	}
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
