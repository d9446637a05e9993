package host

// This file gives scripts the variables of a login. A command of ssh lacks what .profile and the interactive part of
// .bashrc set, such as the PATH of conda.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-ml/starling/internal/environ"
)

const (
	loginTimeout = 30 * time.Second
	loginMark    = "STARLING_LOGIN=1"
	// printLogin works in sh, csh and fish. Start-up files may print before and after it.
	printLogin = " /usr/bin/printf '\\0%s\\0' " + loginMark + "; exec /usr/bin/env -0"
)

// shellsOwn lists the variables that describe the shell, and not the user's choices.
var shellsOwn = []string{"_", "PWD", "OLDPWD", "SHLVL", "PS1", "TMUX"}

// adoptLogin sets the variables of a login in this process, from which the keeper inherits them.
var adoptLogin = sync.OnceValue(func() error {
	variables, err := readLogin(environ.Inherited())
	for _, pair := range variables {
		if name, value, _ := strings.Cut(pair, "="); !slices.Contains(shellsOwn, name) {
			_ = os.Setenv(name, value) // it refuses only an invalid name
		}
	}
	return err
})

// login calls adoptLogin on a host that ssh has reached, and returns a note if that has failed.
func (s *server) login() []string {
	if !s.place.Login || adoptLogin() == nil {
		return nil
	}
	return []string{fmt.Sprintf("%v, so the script lacks the variables of a login: check the shell's start-up files, "+
		"or use --env and --venv", adoptLogin())}
}

func readLogin(env environ.List) (environ.List, error) {
	ctx, cancel := context.WithTimeout(context.Background(), loginTimeout)
	defer cancel()
	shell := cmp.Or(env.Get("SHELL"), "/bin/sh")
	cmd := exec.CommandContext(ctx, shell, "-i", "-c", printLogin) //nolint:gosec // the user's shell
	cmd.Args[0] = "-" + filepath.Base(shell)                       // csh accepts -l only alone
	cmd.Stdin = strings.NewReader(printLogin + "\n")               // for another shell that a start-up file executes
	cmd.Env = append(slices.Clip(env), "TMUX=none")                // or some providers' files would start tmux and exit
	cmd.WaitDelay = time.Second                                    // a daemon that they start may keep the output open
	detach(cmd)
	out, err := cmd.Output()
	_, text, _ := strings.Cut(string(out), "\x00"+loginMark+"\x00")
	end := strings.LastIndexByte(text, 0)
	if end < 0 {
		return nil, fmt.Errorf("its login shell %s runs no command (%w)", shell, cmp.Or(ctx.Err(), err, io.EOF))
	}
	login := environ.List(strings.Split(text[:end], "\x00"))
	login.Set("PATH", mergePaths(login.Get("PATH"), env.Get("PATH")))
	return login, nil
}

// mergePaths restores the folders that sshd has put on the PATH and /etc/profile has dropped. They follow the user's
// folders, and precede those of the system.
func mergePaths(login, command string) string {
	all := filepath.SplitList(login)
	lost := slices.DeleteFunc(filepath.SplitList(command), func(dir string) bool { return slices.Contains(all, dir) })
	system := slices.IndexFunc(all, func(dir string) bool { return dir == "/usr/local/sbin" || dir == "/usr/local/bin" })
	if system < 0 {
		system = len(all)
	}
	return strings.Join(slices.Insert(all, system, lost...), string(os.PathListSeparator))
}

// outlastLogout returns the words that move a command out of the login's session, whose processes systemd may kill at
// logout. That needs lingering, without which systemd stops the user's own units too.
func outlastLogout(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	words := []string{"systemd-run", "--user", "--scope", "--quiet"}
	script := `[ "$(loginctl show-user "$(id -u)" --property=Linger)" = Linger=yes ] && "$0" "$@" true`
	//nolint:gosec // a constant script
	if exec.CommandContext(ctx, "sh", append([]string{"-c", script}, words...)...).Run() != nil {
		return nil
	}
	return words
}
