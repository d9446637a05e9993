package main

// This file has starling run --compare.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher"
	reports "github.com/starling-ml/starling/testnet/report"
)

// lonePeer names the peer of the first run. It has its own copy of the project, so the second run finds none of the
// files that its script writes.
const lonePeer = "alone"

var compareDir = filepath.Join(launcher.StateDir, "compare")

// compare trains the script on the first host, and then on all.
func (r *runFlags) compare(ctx context.Context, l launched, listener net.Listener) error {
	if err := r.checkComparable(l, "--compare"); err != nil {
		return err
	}
	if last, err := l.Load(); err == nil && last.Stage != launcher.Done && !r.fresh {
		return usage("run %s has not ended, and --compare begins anew: add --fresh to replace it", last.Name)
	}
	lone := onFirstHost(r.settings)
	alone := &trial{name: r.settings.Peers[0].Name + " alone"}
	all := &trial{name: fmt.Sprintf("%d peers", len(r.settings.Peers))}
	l.Say("compare", "%s trains first, and then %s", alone.name, all.name)
	if err := errors.Join(os.RemoveAll(compareDir), os.MkdirAll(compareDir, 0o700)); err != nil {
		return err
	}
	first := l
	first.board = newRunBoard(l.board.out)
	first.Launcher = &launcher.Launcher{Root: l.Root, Say: first.board.say, CheckOutput: l.CheckOutput, Prompt: l.Prompt}
	defer first.Close()
	first.trial = alone
	first.export = launcher.Wanted{Base: filepath.Join(compareDir, lonePeer)}
	if err := first.launch(ctx, lone, launcher.Fresh, nil); err != nil {
		return err
	}
	log := lonePeer + ".log"
	if err := os.Rename(filepath.Join(launcher.StateDir, "logs", log), filepath.Join(compareDir, log)); err != nil {
		return err
	}
	l.trial = all
	if err := l.launch(ctx, r.settings, launcher.Fresh, listener); err != nil {
		return err
	}
	return l.printComparison(alone, all)
}

// onFirstHost returns the settings of the lone run.
func onFirstHost(s launcher.Settings) launcher.Settings {
	s.Output = ""
	s.Peers = []launcher.Peer{s.Peers[0]}
	s.Peers[0].Name = lonePeer
	if s.Peers[0].PerGPU {
		s.Peers[0].Count = 1
	}
	s.Set = slices.DeleteFunc(slices.Clone(s.Set), func(pair string) bool {
		return strings.HasPrefix(pair, "train.min_peers=")
	})
	return s
}

func (r *runFlags) checkComparable(l launched, flag string) error {
	countsGPUs := slices.ContainsFunc(r.settings.Peers, func(p launcher.Peer) bool { return p.PerGPU })
	switch {
	case r.detach || r.resume:
		return usage("%s times two new runs: leave out --detach and --resume", flag)
	case countsGPUs && !r.verifies:
		return usage("%s needs to know the peers in advance: give --peers a number", flag)
	case len(r.settings.Peers) < 2 && !countsGPUs:
		return usage("%s needs at least two peers: name more in --hosts or --peers", flag)
	}
	if err := l.CheckNew(r.settings); err != nil { // or the lone run would come before the refusal
		return notStarted(err)
	}
	return nil
}

// A trial records one run of a comparison.
type trial struct {
	name          string
	began         time.Time // when no peer had taken a step yet
	took          time.Duration
	steps, losses []reports.Point // by seconds
	lastLines     []string        // of a script that has finished
}

func (t *trial) observe(now time.Time, views []launcher.View) {
	var step uint64
	var losses []reports.Point
	running := false
	for _, v := range slices.Backward(views) {
		if v.Complete() {
			t.lastLines = v.LastLines
		}
		if s := v.State; s != nil {
			running = true
			if step = max(step, s.Step); s.Progress != nil {
				step = max(step, s.Progress.Step)
			}
			if loss := float64(s.Loss); loss != 0 && !math.IsNaN(loss) && !math.IsInf(loss, 0) {
				losses = append(losses, reports.Point{Y: loss})
			}
		}
	}
	if t.began.IsZero() || running && step == 0 && len(t.steps) == 0 {
		t.began = now
	}
	t.took = now.Sub(t.began)
	if step == 0 || len(t.steps) > 0 && float64(step) <= t.steps[len(t.steps)-1].Y {
		return
	}
	t.steps = append(t.steps, reports.Point{X: t.took.Seconds(), Y: float64(step)})
	if len(losses) > 0 {
		t.losses = append(t.losses, reports.Point{X: t.took.Seconds(), Y: reports.Mean(losses).Y})
	}
}

func (l launched) printComparison(alone, all *trial) error {
	for _, t := range []*trial{alone, all} {
		text := fmt.Sprintf("%s: %s", t.name, t.took.Round(time.Second/10))
		if t == all {
			text += fmt.Sprintf(", a speed-up of %.1fx", alone.took.Seconds()/all.took.Seconds())
		}
		if n := len(t.losses); n > 0 {
			text += fmt.Sprintf("; training loss %.3g in the last tenth", reports.Mean(t.losses[n*9/10:]).Y)
		}
		l.Say("compared", "%s", text)
		for _, line := range t.lastLines {
			l.Say("", "| %s", line)
		}
	}
	what, curves := "training loss", [][]reports.Point{alone.losses, all.losses}
	if len(alone.losses) < 2 || len(all.losses) < 2 {
		what, curves = "steps of the script", [][]reports.Point{alone.steps, all.steps}
		l.Say("note", "the plot shows only the steps; for the loss, the script must call mesh.log(loss=loss)")
	}
	svg, err := reports.OverTime(what, []string{alone.name, all.name}, curves)
	if err != nil {
		return err
	}
	name := filepath.Join(compareDir, "plot.svg")
	if err := os.WriteFile(name, svg, 0o600); err != nil {
		return err
	}
	l.Say("plot", "%s", name)
	return nil
}
