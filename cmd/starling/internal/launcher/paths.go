package launcher

// This file chooses the path between each two peers: direct, relayed by another peer, or through the launcher.

import (
	"cmp"
	"context"
	"slices"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// A route is a kind of path, in the words that the user sees.
type route string

const (
	overTCP route = "directly over TCP"
	overUDP route = "directly over UDP"
	relayed route = "through another peer"
	overSSH route = "over ssh through this machine"
)

// A pair is two peers of which the first dials the second.
type pair struct {
	from, to *member
	route    route
	host.Reach
	rate float64 // in bytes per second; 0: not measured
}

// parts holds the connected components of a graph of peers. It maps a name to another in the same one.
type parts map[string]string

func (p parts) of(name string) string {
	for p[name] != "" {
		name = p[name]
	}
	return name
}

func (p parts) join(a, b string) {
	if a, b = p.of(a), p.of(b); a != b {
		p[max(a, b)] = min(a, b)
	}
}

func (s *startup) isIdle(m *member) bool { return slices.Contains(s.idle, m) }

// choosePaths gives a tunnel to each new pair that may need one.
func (s *startup) choosePaths(ctx context.Context) error {
	pairs, err := s.probePairs()
	if err != nil {
		return err
	}
	direct := directParts(pairs, "")
	for _, p := range pairs {
		if p.route == "" && direct.of(p.from.Name) == direct.of(p.to.Name) {
			p.route = relayed
		}
		p.route = cmp.Or(p.route, overSSH)
	}
	if err := s.eachIdle(func(m *member) error {
		for _, p := range pairs {
			isCertain := p.route == overTCP && s.isIdle(p.to)
			if p.from != m || isCertain {
				continue
			}
			port, err := m.ReserveTunnel(p.to.Name)
			if err != nil {
				return err
			}
			m.Tunnels = append(m.Tunnels, Tunnel{To: p.to.Name, Port: port, Standby: p.route != overSSH})
		}
		return nil
	}); err != nil {
		return err
	}
	s.describePaths(ctx, pairs)
	return nil
}

// probePairs returns the pairs of peers that will dial each other. Those without a direct path have no route yet.
func (s *startup) probePairs() (pairs []*pair, err error) {
	live := slices.DeleteFunc(slices.Clone(s.all), func(m *member) bool {
		return !s.isIdle(m) && m.status.Phase != host.Running
	})
	contacts := live[:min(len(live), maxContacts)]
	reached := make([]map[string]host.Reach, len(live))
	err = s.eachIdle(func(m *member) (err error) {
		var others []host.Endpoint
		for _, other := range contacts {
			if e := other.Endpoint; other != m {
				e.Running = !s.isIdle(other)
				others = append(others, e)
			}
		}
		reached[slices.Index(live, m)], err = m.Dial(others)
		return err
	})
	for i, a := range live {
		for j, b := range contacts[:min(i, len(contacts))] {
			forth, back := newPair(a, b, reached[i]), newPair(b, a, reached[j])
			switch {
			case !s.isIdle(a) && !s.isIdle(b):
				if !a.needsTunnel(b.Name) && !b.needsTunnel(a.Name) {
					forth.route = overTCP // or any other without the launcher
				}
			case !s.isIdle(a), back.route == overTCP && forth.route != overTCP:
				forth = back
			}
			pairs = append(pairs, forth)
		}
	}
	return pairs, err
}

func newPair(from, to *member, reached map[string]host.Reach) *pair {
	reach, ok := reached[to.Endpoint.ID]
	p := &pair{from: from, to: to, Reach: reach}
	if reach.TCP != "" {
		p.route = overTCP
	} else if ok {
		p.route = overUDP
	}
	return p
}

// directParts returns the components that direct paths form without the peers at one destination.
func directParts(pairs []*pair, without string) parts {
	direct := parts{}
	for _, p := range pairs {
		if (p.route == overTCP || p.route == overUDP) && !p.involves(without) {
			direct.join(p.from.Name, p.to.Name)
		}
	}
	return direct
}

func (p *pair) involves(destination string) bool {
	return p.from.Destination == destination || p.to.Destination == destination
}
