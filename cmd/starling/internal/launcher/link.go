package launcher

// This file finds the addresses of the peers.

import (
	"context"
	"net"
	"slices"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// maxAddresses is the most addresses of one peer that the others try.
const maxAddresses = 4

// maxContacts is the most peers that one peer dials at its start.
const maxContacts = 64

func (s *startup) link(ctx context.Context) error {
	here := host.ThisMachine()
	s.run.Loopback = !slices.ContainsFunc(s.all, func(m *member) bool { return m.err == nil && m.machine != here })
	switch inProgress := len(s.idle) < len(s.all); {
	case inProgress && !s.last.Loopback:
		s.run.Loopback = false
	case inProgress && !s.run.Loopback:
		s.Say("restarting", "the peers of this machine, so that they accept connections from other hosts")
		if _, err := s.stopPeers(ctx, s.last, s.last.Peers); err != nil {
			return err
		}
		s.idle = slices.DeleteFunc(slices.Clone(s.all), func(m *member) bool { return m.err != nil })
	}
	if err := s.eachIdle(func(m *member) error { return s.listen(ctx, m) }); err != nil {
		return err
	}
	if s.run.Loopback {
		return nil
	}
	return s.choosePaths(ctx)
}

func (s *startup) listen(ctx context.Context, m *member) (err error) {
	wanted := host.Reservation{Loopback: s.run.Loopback, Port: m.Endpoint.Port}
	if m.Port != 0 {
		wanted.Port, wanted.Exact = m.Port, true
	}
	e, err := m.Listen(wanted)
	if err != nil {
		return err
	}
	// The address that ssh uses may be one that the host does not know, as on a cloud machine.
	first := m.Address
	if first == "" && !m.local() && !s.run.Loopback {
		if first = s.run.hostName(ctx, m.Destination); first == Local || net.ParseIP(first).IsLoopback() {
			first = "" // a forwarded port of the launcher's machine
		}
	}
	others := slices.DeleteFunc(e.Hosts, func(h string) bool { return h == first })
	e.Hosts = slices.DeleteFunc(append([]string{first}, others...), func(h string) bool { return !isAddress(h) })
	e.Hosts = e.Hosts[:min(len(e.Hosts), maxAddresses)]
	m.Endpoint = e
	m.Tunnels = nil
	return nil
}

// contacts returns the endpoints that a peer dials at its start. Any one that answers leads to all members.
func (r *Run) contacts(p Peer) (contacts []host.Endpoint) {
	for _, other := range r.Peers {
		if other.Name != p.Name && other.Endpoint.ID != "" && len(contacts) < maxContacts {
			contacts = append(contacts, other.Endpoint)
		}
	}
	return contacts
}
