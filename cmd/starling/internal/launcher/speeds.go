package launcher

// This file measures the paths between hosts, and tells the user about them.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// maxListed is the most paths that are all measured and printed.
const maxListed = 6

// describePaths prints one path for each two hosts of which one has a new peer.
func (s *startup) describePaths(ctx context.Context, all []*pair) {
	seen := map[[2]string]bool{}
	pairs := slices.DeleteFunc(slices.Clone(all), func(p *pair) bool {
		a, b := p.from.Destination, p.to.Destination
		key := [2]string{min(a, b), max(a, b)}
		isNew := a != b && s.isIdle(p.from) && !seen[key]
		seen[key] = seen[key] || isNew
		return !isNew
	})
	s.measure(ctx, pairs)
	if len(pairs) > maxListed {
		s.summarisePaths(pairs)
	} else {
		for _, p := range pairs {
			s.Say("path", "%s", p)
		}
	}
	for _, group := range byHost(s.all) {
		if relay := group[0].Destination; isOnlyRelay(all, relay) {
			s.Say("warning", "some hosts reach each other only through %s; if it dies, this command must stay open", relay)
		}
	}
}

func (p *pair) String() string {
	text := fmt.Sprintf("%s and %s: %s", p.to.Destination, p.from.Destination, p.route)
	if p.rate > 0 {
		text += ", " + megabits(p.rate)
	}
	if p.RTT > 0 {
		text += fmt.Sprintf(", round trip %.2f ms", 1000*p.RTT.Seconds())
	}
	return text
}

func megabits(bytesPerSecond float64) string {
	return fmt.Sprintf("%.0f Mbit/s", math.Ceil(8*bytesPerSecond/1e6))
}

func (s *startup) summarisePaths(pairs []*pair) {
	var table strings.Builder
	counts, rates := map[route]int{}, map[route][]float64{}
	for _, p := range pairs {
		fmt.Fprintln(&table, p)
		if counts[p.route]++; p.rate > 0 {
			rates[p.route] = append(rates[p.route], p.rate)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		text := fmt.Sprintf("%d of %d pairs of hosts: %s", counts[kind], len(pairs), kind)
		if len(rates[kind]) > 0 {
			text += ", the slowest sample at " + megabits(slices.Min(rates[kind]))
		}
		s.Say("path", "%s", text)
	}
	if host.WritePrivate(s.path("paths.txt"), []byte(table.String())) == nil {
		s.Say("path", "%s/paths.txt lists each pair", StateDir)
	}
}

// isOnlyRelay reports whether two peers lose their path with the peers at a destination.
func isOnlyRelay(pairs []*pair, destination string) bool {
	rest := directParts(pairs, destination)
	return slices.ContainsFunc(pairs, func(p *pair) bool {
		return p.route == relayed && !p.involves(destination) && rest.of(p.from.Name) != rest.of(p.to.Name)
	})
}

// measure sets the rates of the paths over TCP and ssh. Of many, it takes one of each kind for each peer. All peers
// measure at once, as they will send at once.
func (s *startup) measure(ctx context.Context, pairs []*pair) {
	_ = each(s.idle, func(m *member) error { // a failure leaves a path without its rate
		sampled := map[route]bool{}
		for _, p := range slices.Backward(pairs) { // so that not all choose the first host
			if p.from != m || len(pairs) > maxListed && sampled[p.route] {
				continue
			}
			sampled[p.route] = true
			if p.route == overTCP && s.isIdle(p.to) {
				p.rate, _ = m.Measure(p.TCP)
			} else if p.route == overSSH {
				s.measureTunnel(ctx, p)
			}
		}
		return nil
	})
}

// measureTunnel measures the two halves of a tunnel at once, because they share this machine's link.
func (s *startup) measureTunnel(ctx context.Context, p *pair) {
	var mu sync.Mutex
	_ = each([]*member{p.from, p.to}, func(m *member) error { // as in measure
		var rtt time.Duration
		conn, err := s.join(ctx, s.run, *m.Peer, func(c *session) error {
			defer func(began time.Time) { rtt = time.Since(began) }(time.Now())
			return c.Connect(m.Endpoint.Port)
		})
		if err != nil {
			return err
		}
		defer conn.Close()
		var rate float64
		if s.isIdle(m) { // an agent does not echo
			rate = host.Measure(conn)
		}
		mu.Lock()
		defer mu.Unlock()
		p.RTT += rtt
		p.rate = min(cmp.Or(p.rate, rate), cmp.Or(rate, p.rate))
		return nil
	})
}
