package main

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/internal/sequence"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/settings"
)

// A hostAgent is the agent of a peer of starling run. It is a starling exec that keeps its own output apart from that
// of its script, and that opens a node for each training of the command.
type hostAgent struct {
	up
	resultFile, logFile string
	recorder            *host.Recorder
	say                 notice.Printer
}

func newHostAgent() *cobra.Command {
	a := &hostAgent{}
	cmd := newExecOf(&a.up)
	cmd.Use, cmd.Example = "agent [flags] -- COMMAND [ARGUMENT...]", ""
	cmd.Flags().StringVar(&a.resultFile, "result", "", "file for the result as JSON")
	cmd.Flags().StringVar(&a.logFile, "log", "", "file to which the agent appends its lines")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		lines, err := host.OpenLines(a.logFile)
		if err != nil {
			return err
		}
		defer lines.Close()
		cmd.SetErr(lines)
		a.script = args
		*a.asJSON = true
		if err := a.open(linePrinter(lines)); err != nil {
			return err
		}
		defer a.gate.Close()
		return a.trainAll(cmd)
	}
	return cmd
}

// open connects the agent to the folder of its run.
func (a *hostAgent) open(say notice.Printer) (err error) {
	folder := filepath.Dir(a.resultFile)
	a.notify = func(n notice.Notice) {
		inOtherTraining := n.Kind == notice.Refusal && strings.Contains(n.Text, " trains run "+filepath.Base(folder))
		if !inOtherTraining {
			host.Notify(folder, n)
		}
	}
	a.say = notice.Tap(say, a.notify)
	a.hold = host.Holder(folder)
	a.recorder = host.NewRecorder(folder)
	a.trains = a.recorder.Trains
	a.beforeScript = func() {
		if err := a.recorder.BeforeScript(); err != nil {
			notice.Warning.Sayf(a.say, "storage", "the restarted script may overwrite its files: %v", err)
		}
	}
	a.launched = a.configure
	a.gate, err = a.recorder.OpenGate()
	return err
}

// configure makes each later training a run of its own. It awaits only the peers that have finished the one before.
func (a *hostAgent) configure(c *node.Config) error {
	number, run, checkpoints := a.recorder.Training()
	if number == 0 {
		return nil
	}
	notice.News.Sayf(a.say, "training", "model %d of the command", number+1)
	c.Run = run
	c.Checkpoint.Dir = settings.Path(checkpoints)
	if role := a.result.Role; role != nil && role.Agreed > 0 {
		c.Train.MinPeers = min(c.Train.MinPeers, role.Agreed)
	}
	return nil
}

func (a *hostAgent) trainAll(cmd *cobra.Command) error {
	for {
		if err := a.trainOne(cmd); err != nil || a.gate.Waiting() == nil {
			return err
		}
		if err := a.recorder.Advance(); err != nil {
			return err
		}
	}
}

func (a *hostAgent) trainOne(cmd *cobra.Command) error {
	out, err := os.Create(a.resultFile)
	if err != nil {
		return err
	}
	defer out.Close()
	cmd.SetOut(out)
	if err = a.run(cmd); errors.Is(err, sequence.ErrUnattached) {
		return cmp.Or(printJSON(out, jsonResult(node.Result{Reason: host.ReasonUnattached})), err)
	}
	return err
}
