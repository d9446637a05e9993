package host

// This file keeps a line in the user's crontab while a peer runs, so that the peer returns when its host boots.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/subprocess"
	"github.com/starling-ml/starling/node/checkpoint"
)

const crontabTimeout = 10 * time.Second

// bootMark ends the peer's line.
func (d runDir) bootMark() string {
	sum := sha256.Sum256([]byte(d))
	return fmt.Sprintf(" # starling run %x\n", sum[:6])
}

func (d runDir) startAtBoot(ctx context.Context, env environ.List, program string) error {
	if strings.ContainsAny(program+string(d), "%\\\n") { // cron gives these a meaning
		return fmt.Errorf("a crontab cannot name the folder %s", d)
	}
	return d.editCrontab(ctx, env, fmt.Sprintf("@reboot %s host keep %s --rejoin >/dev/null 2>&1%s",
		hint.Quote(program), hint.Quote(string(d)), d.bootMark()))
}

// cancelBoot removes the peer's line. If that fails, the keeper that cron starts finds the peer ended and tries again.
func (d runDir) cancelBoot(ctx context.Context) {
	var c command
	if ReadJSON(d.path(commandFile), &c) == nil && c.AtBoot {
		_ = d.editCrontab(ctx, c.Env, "")
	}
}

// editCrontab replaces the peer's line, and leaves all other lines as they are.
func (d runDir) editCrontab(ctx context.Context, env environ.List, line string) error {
	program, found := env.Find("crontab", "")
	if !found {
		return errors.New("it has no crontab program")
	}
	lock, err := Acquire(filepath.Join(string(d), "..", "..", "..", "crontab.lock"), crontabTimeout)
	if err != nil {
		return err
	}
	defer func() { _ = checkpoint.Unlock(lock) }()
	crontab := func(arg, input string) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, crontabTimeout)
		defer cancel()
		var stderr bytes.Buffer
		cmd := exec.CommandContext(ctx, program, arg)
		cmd.Env, cmd.Stdin, cmd.Stderr = append(env[:len(env):len(env)], "LC_ALL=C"), strings.NewReader(input), &stderr
		out, err := cmd.Output()
		if err != nil {
			err = fmt.Errorf("crontab %s: %w: %s", arg, err, subprocess.LastLines(stderr.String(), 1))
		}
		return string(out), err
	}
	before, err := crontab("-l", "")
	if err != nil && !strings.Contains(err.Error(), "no crontab for") {
		return err // writing would delete lines that could not be read
	}
	var after strings.Builder
	for old := range strings.Lines(before) {
		if old = strings.TrimSuffix(old, "\n") + "\n"; !strings.HasSuffix(old, d.bootMark()) {
			after.WriteString(old)
		}
	}
	if after.WriteString(line); after.String() == before {
		return nil
	}
	_, err = crontab("-", after.String())
	return err
}
