package launcher

// This file finds the addresses of the peers, and checks that they can form one mesh.

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// maxAddresses is the most addresses of one peer that the others try.
const maxAddresses = 4

func (s *startup) link(ctx context.Context) error {
	here := host.ThisMachine()
	s.run.Loopback = !slices.ContainsFunc(s.all, func(m *member) bool { return m.err == nil && m.machine != here })
	switch inProgress := len(s.idle) < len(s.all); {
	case inProgress && !s.last.Loopback:
		s.run.Loopback = false
	case inProgress && !s.run.Loopback:
		s.Say("restarting", "the peers of this machine, so that they accept connections from other hosts")
		if err := s.stopPeers(ctx, s.last, s.last.Peers); err != nil {
			return err
		}
		s.idle = slices.DeleteFunc(slices.Clone(s.all), func(m *member) bool { return m.err != nil })
	}
	if err := s.eachIdle(func(m *member) error { return s.listen(ctx, m) }); err != nil {
		return err
	}
	if len(s.idle) < len(s.all) { // an agent does not answer Dial; it warns if it stays alone
		return nil
	}
	return s.checkConnected()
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
	return nil
}

// contacts returns the endpoints that a peer dials at its start. Any one that answers leads to all members.
func (r *Run) contacts(p Peer) (contacts []host.Endpoint) {
	const most = 16
	for _, other := range r.Peers {
		if other.Name != p.Name && len(contacts) < most {
			contacts = append(contacts, other.Endpoint)
		}
	}
	return contacts
}

// checkConnected fails if the connections that peers can open leave some of them apart. Those would wait forever.
func (s *startup) checkConnected() error {
	reached := make([][]string, len(s.idle))
	if err := s.eachIdle(func(m *member) (err error) {
		reached[slices.Index(s.idle, m)], err = m.Dial(s.run.contacts(*m.Peer))
		return err
	}); err != nil {
		return err
	}
	var largest []int
	for first := range s.idle {
		part := []int{first}
		for at := 0; at < len(part) && !slices.Contains(largest, first); at++ {
			for other, m := range s.idle {
				if !slices.Contains(part, other) && (slices.Contains(reached[part[at]], m.Endpoint.ID) ||
					slices.Contains(reached[other], s.idle[part[at]].Endpoint.ID)) {
					part = append(part, other)
				}
			}
		}
		if len(part) > len(largest) {
			largest = part
		}
	}
	main := s.idle[largest[0]]
	return s.eachIdle(func(m *member) error {
		if slices.Contains(largest, slices.Index(s.idle, m)) {
			return nil
		}
		return fmt.Errorf("it cannot connect to %s (%s), nor can that connect to it (%s): open that port for TCP and "+
			"UDP on one of them, or add a host that all can reach", main.Name, describe(main.Endpoint), describe(m.Endpoint))
	})
}

func describe(e host.Endpoint) string {
	return fmt.Sprintf("port %d at %s", e.Port, strings.Join(e.Hosts, " or "))
}
