package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/internal/subprocess"
	"github.com/starling-ml/starling/node/checkpoint"
)

const (
	// maxKills is how often the keeper starts an agent again that was killed within steadyAfter of its start.
	maxKills    = 3
	steadyAfter = 10 * time.Minute
	// rejoinWithin is how long a returning peer looks for the others, which may have finished without it.
	rejoinWithin = 10 * time.Minute
	// SaveGrace is the time that an agent has to save after it was told to end, or its keeper was killed.
	SaveGrace = 10 * time.Minute
)

// Keep runs the agent of a peer until it ends, and records how. It starts a killed agent again. If ctx ends, as when
// the host shuts down, the agent saves and the peer counts as interrupted. With rejoin the peer returns to a run in
// progress, and gives up if it finds no other peer.
func Keep(ctx context.Context, folder string, rejoin bool) error {
	dir := runDir(folder)
	lock, err := Acquire(dir.path(lockFile), 2*time.Second) // a status request holds it for a moment
	if errors.Is(err, checkpoint.ErrLocked) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = checkpoint.Unlock(lock) }()
	root, err := os.OpenRoot(folder) // which follows the folder if the user moves it
	if err != nil {
		return err
	}
	defer root.Close()
	var c command
	if err := ReadJSON(dir.path(commandFile), &c); err != nil {
		return err
	}
	r := dir.record()
	if rejoin && r.Phase != Running {
		dir.cancelBoot(ctx)
		return nil
	}
	r = record{Phase: Running, Starts: r.Starts + 1}
	if err := WriteJSON(dir.path(recordFile), r); err != nil {
		return err
	}
	for kills := 0; r.Phase == Running && ctx.Err() == nil; {
		began := time.Now()
		r.Phase, err = dir.runAgent(ctx, c, (rejoin || kills > 0) && !c.Alone)
		if time.Since(began) > steadyAfter {
			kills = 0
		}
		if errors.Is(err, errKilled) && kills < maxKills {
			kills++
			Notify(folder, notice.Notice{
				Kind: notice.Crash, Text: "its agent was killed, perhaps for lack of memory; it starts again",
			})
			r.Phase, err = Running, nil
		}
		if r.Phase == Running {
			r.Starts++
			_ = WriteJSON(dir.path(recordFile), r) // the agent can train on a full disk
			time.Sleep(time.Second)                // its script is ending
		}
	}
	if dir.gone() {
		return replaceRecord(root, record{Phase: Failed, Starts: r.Starts, Error: goneAdvice})
	}
	if r.Phase == Running || r.Phase == Interrupted {
		return nil // the record and the crontab stay, so that the peer starts again
	}
	if r.Ended = time.Now(); err != nil {
		r.Error = err.Error()
	}
	dir.cancelBoot(context.WithoutCancel(ctx))
	return WriteJSON(dir.path(recordFile), r)
}

const goneAdvice = "its folder was moved while it trained, so it could not save: stop a run before you move the project"

// gone reports whether the peer's folder was moved or deleted. Its agent could then neither save nor be stopped.
func (d runDir) gone() bool {
	_, err := os.Stat(d.path(commandFile))
	return errors.Is(err, fs.ErrNotExist)
}

var errKilled = errors.New("the agent was killed repeatedly, perhaps for lack of memory")

// runAgent runs the agent once. It returns Running if the agent must start again with another train.min_peers.
func (d runDir) runAgent(ctx context.Context, c command, rejoin bool) (Phase, error) {
	if d.stopped() {
		return Stopped, nil
	}
	sockets, err := environ.SocketDir()
	if err != nil {
		return Failed, err
	}
	defer os.RemoveAll(sockets)
	c.Env = append(slices.Clip(c.Env), "STARLING_WORKER__SOCKET="+filepath.Join(sockets, "agent.sock"))
	minPeers := d.minPeers()
	if minPeers > 0 {
		c.Flags = append(slices.Clip(c.Flags), fmt.Sprint("--set=train.min_peers=", minPeers))
	}
	cmd, closeFiles, err := d.agentCommand(c, rejoin)
	if err != nil {
		return Failed, err
	}
	defer closeFiles()
	agent, err := subprocess.Start(cmd, subprocess.Options{Grace: SaveGrace, Log: d.path(outputFile)})
	if err != nil {
		return Failed, err
	}
	defer agent.Release()
	outdated := func() bool { return d.minPeers() != minPeers && !d.gone() }
	asked := awaitAgent(agent, func() bool { return d.stopped() || d.gone() || ctx.Err() != nil || outdated() })
	switch {
	case asked && outdated():
		// The agent has nothing to save. After SIGTERM the script would take the untrained model for its result.
		_ = agent.End(subprocess.Kill) // it may have just exited
		<-agent.Done()
		return Running, nil
	case asked:
		terminate(agent)
	}
	output, _ := agent.Tail() // the exit code is reported without it
	return d.outcome(agent.ExitCode(), asked, output)
}

// awaitAgent waits until the agent exits or mustEnd holds. It reports whether the caller must end the agent.
func awaitAgent(agent *subprocess.Child, mustEnd func() bool) bool {
	for !mustEnd() {
		select {
		case <-agent.Done():
			return false
		case <-time.After(100 * time.Millisecond):
		}
	}
	return true
}

// terminate tells an agent to save and end, and waits for that. It kills the agent after SaveGrace.
func terminate(agent *subprocess.Child) {
	_ = agent.End(subprocess.Terminate) // it may have just exited
	kill := time.AfterFunc(SaveGrace, func() { _ = agent.End(subprocess.Kill) })
	defer kill.Stop()
	<-agent.Done()
}

func (d runDir) agentCommand(c command, rejoin bool) (cmd *exec.Cmd, closeFiles func(), err error) {
	program, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	if err := errors.Join(remove(d.path(resultFile)), remove(d.addressPath())); err != nil {
		return nil, nil, err
	}
	output, err := d.appendTo(outputFile)
	if err != nil {
		return nil, nil, err
	}
	printed, err := d.appendTo(printedFile)
	if err != nil {
		return nil, nil, errors.Join(err, output.Close())
	}
	both := io.MultiWriter(lossy{output}, lossy{printed})
	args := append([]string{"host", "agent", "--result", d.path(resultFile), "--log", d.path(outputFile)}, c.Flags...)
	if rejoin {
		args = append(args, "--require-peers", rejoinWithin.String())
	}
	cmd = exec.Command(program, slices.Concat(args, []string{"--"}, c.Script)...) //nolint:gosec,noctx // see runAgent
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = c.Dir, append(environ.Inherited(), c.Env...), both, both
	cmd.WaitDelay = time.Second // a child of the script may keep the output open
	return cmd, func() { _, _ = output.Close(), printed.Close() }, nil
}

// lossy drops what it cannot write, so that a full disk does not close the script's output.
type lossy struct{ io.Writer }

func (w lossy) Write(p []byte) (int, error) {
	_, _ = w.Writer.Write(p) // Status.DiskFull reports it
	return len(p), nil
}

// ReasonUnattached is the reason in the result of an agent whose script has succeeded without attaching.
const ReasonUnattached = "unattached"

// result is what an agent writes at its end.
type result struct {
	Reason    string `json:"reason"`
	StepsLeft uint64 `json:"steps_left"`
	Role      Role   `json:"role"`
}

func (d runDir) result() (r result) {
	_ = ReadJSON(d.path(resultFile), &r) // an agent that fails at its start writes none
	return r
}

// outcome interprets the end of an agent. asked says that the keeper has told it to end.
func (d runDir) outcome(code int, asked bool, output string) (Phase, error) {
	switch result := d.result(); {
	case code == exitcode.OK && result.Reason != "" && result.Reason != "stopped":
		return Finished, nil
	case code == exitcode.Worker && result.Role.Trained:
		return Finished, errors.New(subprocess.LastLines(output, 12))
	case d.stopped():
		return Stopped, nil
	case asked || code == exitcode.OK || code == exitcode.Interrupted:
		return Interrupted, nil
	case code < 0:
		return Failed, errKilled
	case code == exitcode.NoPeer:
		return Failed, errors.New("it has returned, but found no other peer: the run may have ended without it")
	}
	last := subprocess.LastLines(output, 12)
	return Failed, fmt.Errorf("the agent has ended with code %d; its last lines:\n%s", code, last)
}

func (d runDir) stopped() bool {
	_, err := os.Stat(d.path(stopFile))
	return err == nil
}

// kept reports whether a keeper runs.
func (d runDir) kept() bool { return Held(d.path(lockFile)) }
