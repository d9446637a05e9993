package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/node"
)

// pollInterval is the time between two looks for a file that an agent creates.
const pollInterval = 10 * time.Millisecond

// startScript starts the script of a peer as soon as its agent listens for it.
func (p *processes) startScript(ctx context.Context, vertex int, agent *child) error {
	d := p.deployment
	deadline := time.After(startupTimeout)
	for !disk.Exists(d.socket(vertex)) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-agent.Done():
			return nil // its error ends the run
		case <-deadline:
			return fmt.Errorf("its agent did not listen for the script within %s; its output is in %s",
				startupTimeout, agent.folder)
		case <-time.After(pollInterval):
		}
	}
	s, err := startScript(p.commands[vertex], string(d.path(vertex, scriptFile)))
	if err != nil {
		return err
	}
	agent.script, p.scripts = s, append(slices.DeleteFunc(p.scripts, (*script).ended), s)
	return nil
}

// watch reports the unexpected end of a peer's agent or script. It kills a script that outlasts its agent.
func (p *processes) watch(name string, agent *child) {
	report := func(err error) { reportError(p.errors, fmt.Errorf("peer %s: %w", name, err)) }
	s := agent.script
	if s != nil {
		select {
		case <-agent.Done():
		case <-s.Done():
			if err := s.Wait(); err != nil && !s.expected.Load() && !agent.diverges() {
				report(s.failure(fmt.Sprintf("failed (%v)", err)))
			}
		}
	}
	if err := agent.exitError(); err != nil {
		if strings.Contains(err.Error(), initialFile) {
			err = fmt.Errorf("%w\nthat file has the model of the first peer: make the script build the same at all peers", err)
		}
		report(err)
	}
	if s != nil {
		select {
		case <-s.Done():
		case <-time.After(killGrace):
			_ = s.kill() // stop tries again, and reports the error
		}
	}
}

// diverges reports whether the agent ends because training has diverged. Its script learns of that a moment earlier.
func (c *child) diverges() bool {
	select {
	case <-c.Done():
	case <-time.After(time.Second / 2):
	}
	return c.diverged()
}

// awaitScripts waits until every script has declared its model, and then tells the agents when the run starts.
func (p *processes) awaitScripts(ctx context.Context) error {
	d := p.deployment
	limit := d.plan.Script.StartTimeout
	deadline := time.Now().Add(limit)
	for {
		loading := -1
		for v, running := range slices.Backward(p.peers) {
			if running != nil && !disk.Exists(string(d.path(v, startFile))) {
				loading = v
			}
		}
		if loading < 0 {
			return p.announceStart()
		}
		const advice = "call starling.wrap or starling.session in it"
		switch s, name := p.peers[loading].script, d.plan.PeerName(loading); {
		case s == nil:
		case s.ended() && s.Wait() == nil:
			return fmt.Errorf("peer %s: %w", name, s.failure("ended without joining the run: "+advice))
		case time.Now().After(deadline):
			return fmt.Errorf("peer %s: %w", name, s.failure(
				fmt.Sprintf("has not joined the run after %s: %s, or raise script.start_timeout", limit, advice)))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-p.errors:
			return err
		case <-time.After(pollInterval):
		}
	}
}

// announceStart chooses the start time, and writes it for the agents that wait for it.
func (p *processes) announceStart() error {
	d := p.deployment
	d.start = time.Now().Add(d.lead)
	write := func(file *os.File) error {
		_, err := file.WriteString(d.start.Format(time.RFC3339Nano))
		return err
	}
	for v, running := range p.peers {
		if running == nil {
			continue
		}
		if err := disk.Replace(string(d.path(v, startFile)), write); err != nil {
			return fmt.Errorf("tell peer %s when to start: %w", d.plan.PeerName(v), err)
		}
	}
	return nil
}

// finished implements scripted.
func (p *processes) finished() bool {
	some := false
	for _, running := range p.peers {
		if running == nil {
			continue
		}
		if s := running.script; !running.diverged() && (!s.ended() || s.Wait() != nil) {
			return false
		}
		some = true
	}
	return some
}

// diverged implements scripted.
func (p *processes) diverged() (count int) {
	for _, running := range p.peers {
		if running != nil && running.diverged() {
			count++
		}
	}
	return count
}

// models implements scripted.
func (p *processes) models(ctx context.Context) [][]float32 {
	all := make([][]float32, len(p.peers))
	for v, known := range p.known {
		if known == nil || p.paused[v] {
			continue
		}
		if status := p.client.standing(ctx, v, node.StandingPath, known.Size); status != nil {
			all[v] = status.Params
		}
	}
	return all
}

// killLoading kills the script of a running peer that has not answered yet. That script would not hear the agent's
// request to stop.
func (p *processes) killLoading(vertex int) error {
	if p.known[vertex] != nil {
		return nil
	}
	return p.peers[vertex].script.kill()
}

// endScripts waits for the scripts, whose agents have ended. It kills those that remain when grace is done.
func (p *processes) endScripts(grace context.Context) error {
	var errs []error
	for _, s := range p.scripts {
		select {
		case <-s.Done():
		case <-grace.Done():
			errs = append(errs, s.kill())
		}
	}
	return errors.Join(errs...)
}
