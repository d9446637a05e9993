package launcher

// This file reaches the hosts of a start, and decides which peers to start.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/internal/hint"
)

// connect opens a session for every peer, and finds those to start. Only a run in progress tolerates a dead host.
func (s *startup) connect(ctx context.Context) error {
	for i := range s.run.Peers {
		s.all = append(s.all, &member{Peer: &s.run.Peers[i]})
	}
	_ = each(byHost(s.all), func(group []*member) error {
		s.connectHost(ctx, group)
		return nil
	})
	running := s.resumes() && slices.ContainsFunc(s.all, func(m *member) bool { return m.status.Phase == host.Running })
	if s.resumes() && !running {
		s.adopt()
	}
	finished := slices.ContainsFunc(s.all, s.awaitsFetch)
	if running && !slices.Equal(s.last.Command, s.run.Command) {
		return fmt.Errorf("run %s is still training with another command: end it first with %s", s.run.Name,
			hint.Command("run", "stop"))
	}
	if !running && !finished {
		s.dropDeadAdditions()
	}
	var errs []error
	for _, m := range s.all {
		if m.status.Saved.Compare(s.run.saved) > 0 {
			s.run.saved = m.status.Saved
		}
		switch {
		case m.err != nil && (m.Endpoint.ID == "" || !running && !finished):
			errs = append(errs, named(m.Name, m.err))
		case m.err != nil, m.status.Phase == host.Running:
		case finished && !running, s.awaitsFetch(m):
		default:
			s.idle = append(s.idle, m)
		}
	}
	if len(s.idle) < len(s.all) {
		s.run.saved = host.Saved{}
	}
	return cmp.Or(errors.Join(errs...), s.checkJoinable())
}

// dropDeadAdditions removes the added peers that do not answer, since the user cannot remove them from the command.
func (s *startup) dropDeadAdditions() {
	s.all = slices.DeleteFunc(s.all, func(m *member) bool {
		dead := m.Added && m.Endpoint.ID != "" && m.err != nil
		if dead {
			s.Say("warning", "the run continues without %s: %v", m.Name, m.err)
		}
		return dead
	})
	s.run.Peers = make([]Peer, len(s.all))
	for i, m := range s.all {
		s.run.Peers[i] = *m.Peer
		m.Peer = &s.run.Peers[i]
	}
}

// awaitsFetch reports whether a peer has the result of this command. One that was left out of the last start has not.
func (s *startup) awaitsFetch(m *member) bool {
	if !s.resumes() || s.last.Stage == Done || !slices.Equal(s.last.Command, s.run.Command) {
		return false
	}
	tookPart := s.last.find(*m.Peer) >= 0 || m.moved
	isOutdated := m.Starts > 0 && m.status.Starts <= m.Starts
	if !tookPart || isOutdated {
		return false
	}
	if m.status.Unattached {
		return !slices.ContainsFunc(s.all, func(other *member) bool { return other.status.Saved.Steps > 0 })
	}
	// Without a final record, a stopped peer may have had steps of its own left.
	wasCutShort := s.last.Stopped && s.last.Stage != Delivering && m.status.Saved.Final == nil &&
		slices.ContainsFunc(s.all, func(other *member) bool { return other.status.Phase == host.Stopped })
	return m.status.Phase == host.Finished && !wasCutShort
}

// byHost groups members by their destinations.
func byHost(members []*member) (groups [][]*member) {
	for _, m := range members {
		if at := slices.IndexFunc(groups, func(g []*member) bool { return g[0].Destination == m.Destination }); at >= 0 {
			groups[at] = append(groups[at], m)
		} else {
			groups = append(groups, []*member{m})
		}
	}
	return groups
}

func (s *startup) connectHost(ctx context.Context, group []*member) {
	for i, m := range group {
		if i > 0 && m.isBeside(*group[i-1].Peer) {
			m.Program = group[i-1].Program
			m.Volume = group[i-1].Volume
			m.err = group[i-1].err
		} else {
			m.err = s.install(ctx, s.run, m.Peer, s.agents)
		}
		if m.err != nil {
			continue
		}
		if m.session, m.err = s.Launcher.connect(ctx, s.run, *m.Peer); m.err == nil {
			m.status, m.err = m.Status(host.NoOutput)
			m.err = m.cause(m.err)
		}
		if m.err == nil && m.machine.Version != build.Version {
			m.err = fmt.Errorf("the program from --agent has version %s: give one of %s", m.machine.Version, build.Version)
		}
	}
}
