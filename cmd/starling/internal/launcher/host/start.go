package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/subprocess"
)

// A Job is all that a peer needs to train.
type Job struct {
	Script Script   `json:"script"`
	Config string   `json:"config"`        // the text of agent.yaml
	Set    []string `json:"set,omitempty"` // values of --set
	RunKey string   `json:"run_key"`
	AtBoot bool     `json:"at_boot"` // start the peer again when the host boots
	Alone  bool     `json:"alone"`   // the run has no other peer
	// Folders exist in the project, but the copy lacks their files. The peer creates them when its training begins, so
	// that the script does not take them for prepared data, and can still save to them.
	Folders []string `json:"folders,omitempty"`
}

// Started is the result of a start.
type Started struct {
	// NoBoot says why the peer will not start when the host boots, although the job asks for that.
	NoBoot string `json:"no_boot,omitempty"`
}

// command is how the keeper starts the agent. Env adds to the keeper's environment. It has the inherited variables,
// which may hold secrets, only with AtBoot, because cron provides almost none.
type command struct {
	Dir    string   `json:"dir"`
	Env    []string `json:"env"`
	Flags  []string `json:"flags"`
	Script []string `json:"script"`
	AtBoot bool     `json:"at_boot"`
	Alone  bool     `json:"alone"`
}

func (s *server) start(ctx context.Context, job Job) (started Started, err error) {
	dir := s.place.runDir()
	if dir.kept() {
		return started, errors.New("the peer is running already")
	}
	env, err := s.environment(job.Script)
	if err != nil {
		return started, err
	}
	dir.cancelBoot(ctx) // of an interrupted start
	c := command{
		Dir: s.workDir(), Env: env, Flags: []string{"--file", dir.path(ConfigFile)}, Script: job.Script.Command,
		AtBoot: job.AtBoot, Alone: job.Alone,
	}
	if !job.AtBoot {
		c.Env = env[len(environ.Inherited()):]
	}
	for _, pair := range job.Set {
		c.Flags = append(c.Flags, "--set="+pair)
	}
	if err := errors.Join(
		WritePrivate(dir.path(ConfigFile), []byte(job.Config)), WritePrivate(dir.path(RunKeyFile), []byte(job.RunKey)),
		WriteJSON(dir.path(commandFile), c), remove(dir.path(stopFile)), remove(dir.path(minPeersFile)),
		remove(dir.path(noticesFile)), dir.markStart(),
		WritePrivate(dir.path(foldersFile), []byte(strings.Join(job.Folders, "\x00"))),
	); err != nil {
		return started, err
	}
	if job.AtBoot {
		if err := dir.startAtBoot(ctx, env, s.program); err != nil {
			started.NoBoot = err.Error()
		}
	}
	s.release()
	if err := s.startKeeper(ctx); err != nil {
		dir.cancelBoot(ctx)
		return started, err
	}
	return started, nil
}

// markStart creates startedFile, unless it exists.
func (d runDir) markStart() error {
	file, err := d.appendTo(startedFile)
	if err != nil {
		return err
	}
	return file.Close()
}

// startKeeper starts a keeper that outlives this process, and waits until it has written its record.
func (s *server) startKeeper(ctx context.Context, flags ...string) error {
	dir := s.place.runDir()
	if dir.kept() {
		return nil
	}
	output, err := dir.appendTo(outputFile)
	if err != nil {
		return err
	}
	defer output.Close()
	before := dir.record()
	args := append([]string{s.program, "host", "keep", string(dir)}, flags...)
	if s.login(); s.place.Login {
		args = append(outlastLogout(ctx), args...)
	}
	cmd := exec.Command(args[0], args[1:]...) //nolint:gosec,noctx // this program, which outlives the context
	cmd.Dir, cmd.Stdout, cmd.Stderr = string(dir), output, output
	detach(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	for dir.record().Starts == before.Starts {
		select {
		case err := <-exited:
			if err != nil {
				tail, _ := subprocess.ReadTail(dir.path(outputFile)) // the error is reported without it
				return fmt.Errorf("cannot start the peer: %w: %s", err, subprocess.LastLines(tail, 1))
			}
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

func (s *server) setMinPeers(_ context.Context, n int) (struct{}, error) {
	return struct{}{}, WriteJSON(s.place.runDir().path(minPeersFile), n)
}

// minPeers returns the value of the last SetMinPeers since the peer was started, or 0.
func (d runDir) minPeers() (n int) {
	_ = ReadJSON(d.path(minPeersFile), &n) // usually there is none
	return n
}

func (s *server) stop(ctx context.Context) error {
	dir := s.place.runDir()
	err := os.WriteFile(dir.path(stopFile), nil, 0o600)
	if errors.Is(err, fs.ErrNotExist) { // the peer has never started
		return nil
	}
	if !dir.kept() {
		dir.cancelBoot(ctx)
	}
	return err
}

func (d runDir) appendTo(name string) (*os.File, error) {
	return os.OpenFile(d.path(name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
}

func remove(name string) error {
	if err := os.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// IsRunFolder reports whether starling run has started a peer in a folder.
func IsRunFolder(dir string) bool {
	_, err := os.Stat(runDir(dir).path(commandFile))
	return err == nil
}
