package main

// This file has starling run --verify. It makes the two runs of --compare, but ends each after a few steps.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/verification"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
)

// alwaysShare is the setting with which peers share their batches whatever that costs.
const alwaysShare = "train.batches=shared"

// verify trains the first steps of the script on the first host, and then on all.
func (r *runFlags) verify(ctx context.Context, l launched) (err error) {
	if err := r.checkComparable(l, "--verify"); err != nil {
		return err
	}
	if r.compares || r.settings.NoAttach {
		return usage("--verify attaches to the script, and trains only a few steps: leave out --compare and --no-attach")
	}
	v := newVerifier(l)
	defer func() { err = errors.Join(err, v.clean(context.WithoutCancel(ctx))) }()
	settings := v.settings(r.settings)
	l.Say("verify", "%s trains a few steps alone, and then all peers share them", settings.Peers[0].Name)
	alone, err := v.records(ctx, onFirstHost(settings))
	if err != nil {
		return err
	}
	shared, err := v.records(ctx, settings)
	if err != nil {
		return err
	}
	if len(shared) < 2 {
		return usage("--verify needs at least two peers, and --peers gpus has found one: name more in --hosts")
	}
	report := verification.Compare(alone[0], shared, r.loss)
	for _, line := range report.Lines {
		l.Say(line.Label, "%s", line.Text)
	}
	if report.Failure != "" {
		return exit{exitcode.Failed, errors.New(report.Failure)}
	}
	return nil
}

// A verifier has a launcher of its own, so that the folder's last run can still be resumed or fetched.
type verifier struct {
	*launcher.Launcher
	dir string
}

// shownInVerification has the labels of the launcher's lines that still hold for runs without a result.
var shownInVerification = []string{"checked", "gpus", "path", "installing", "installed", "warning", "batches", "login"}

func newVerifier(l launched) verifier {
	say := func(label, format string, args ...any) {
		if slices.Contains(shownInVerification, label) {
			l.Say(label, format, args...)
		}
	}
	scratch := fmt.Sprintf("verify-%d", os.Getpid())
	return verifier{
		Launcher: &launcher.Launcher{Root: l.Root, Scratch: scratch, Say: say, CheckOutput: l.CheckOutput, Prompt: l.Prompt},
		dir:      filepath.Join(launcher.StateDir, scratch),
	}
}

// settings gives both runs the same seed. Values from --env come later, and so take precedence.
func (v verifier) settings(s launcher.Settings) launcher.Settings {
	seed := fmt.Sprint(launcher.NewSeed())
	for _, name := range []string{host.SeedVariable, "PYTHONHASHSEED"} {
		s.Env = append([]string{name + "=" + cmp.Or(os.Getenv(name), seed)}, s.Env...)
	}
	s.Env = append(s.Env, host.VerifyVariable+"=1")
	s.Set = append([]string{alwaysShare, "worker.restarts=0"}, s.Set...)
	s.Output = ""
	s.NoBoot = true
	s.NoBackup = true
	s.Peers = slices.Clone(s.Peers)
	for i, p := range s.Peers {
		if p.Destination == launcher.Local && p.Dir == "" {
			s.Peers[i].Dir = v.dir
		}
	}
	return s
}

// records makes a run, and stops it when the script of each peer has printed its record.
func (v verifier) records(ctx context.Context, s launcher.Settings) ([]verification.Record, error) {
	run, err := v.Start(ctx, s, launcher.Fresh)
	if err != nil {
		return nil, notStarted(err)
	}
	following, cancel := context.WithCancel(ctx)
	defer cancel()
	records := make([]verification.Record, len(run.Peers))
	isComplete := func() bool {
		return !slices.ContainsFunc(records, func(r verification.Record) bool { return !r.Complete })
	}
	v.Printed = func(peer, line string) {
		i := slices.IndexFunc(run.Peers, func(p launcher.Peer) bool { return p.Name == peer })
		if records[i].Read(peer, line); isComplete() {
			cancel()
		}
	}
	var failure error
	_, err = v.Follow(following, run, func(views []launcher.View) {
		if slices.ContainsFunc(views, func(v launcher.View) bool { return v.Phase == host.Failed }) {
			failure = launcher.Failure(views)
			cancel()
		}
	})
	switch {
	case isComplete():
		_, err = v.Stop(ctx, run)
		return records, err
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case failure != nil:
		err = failure
	case err == nil:
		err = errors.New("the script has ended before it had taken enough steps: give it more, or leave out --verify")
	}
	text, _, _ := strings.Cut(err.Error(), "\n"+hint.Command("run", "logs")) // the logs are about to be deleted
	return nil, exit{exitcode.Worker, errors.New(printable(text))}
}

// clean deletes the runs from the hosts and from this machine.
func (v verifier) clean(ctx context.Context) error {
	err := v.Clean(ctx, true)
	if errors.Is(err, launcher.ErrNoRun) {
		err = nil
	}
	err = errors.Join(err, os.RemoveAll(v.dir))
	_ = os.Remove(launcher.StateDir) // unless the folder has had a run
	return err
}
