package launcher

// This file shows the GPUs of the hosts, and divides them among the peers.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/environ"
)

// countGPUs returns the peers with one for each free GPU of the hosts that ask for that.
func (s *startup) countGPUs(ctx context.Context, settings Settings) (peers []Peer, err error) {
	isOpen := func(p Peer) bool { return p.PerGPU && p.Count == 0 }
	r := &Run{Name: "survey", Settings: settings}
	counts := make([]int, len(r.Peers))
	if err := each(r.Peers, func(p Peer) (err error) {
		if isOpen(p) {
			counts[r.find(p)], err = s.freeGPUs(ctx, r, p)
		}
		return err
	}); err != nil {
		return nil, err
	}
	for i, p := range r.Peers {
		if !isOpen(p) {
			p.Name = distinctName(p, peers)
			peers = append(peers, p)
			continue
		}
		p.Count = counts[i]
		if peers, err = AddPeers(peers, []Host{p.Host}); err != nil {
			return nil, err
		}
		for j := range p.Count {
			peers[len(peers)-1-j].Added = p.Added
		}
	}
	return peers, nil
}

// distinctName returns the name of a peer, or another one if an earlier peer has taken it.
func distinctName(p Peer, earlier []Peer) string {
	if slices.Contains(names(earlier), p.Name) {
		return peerName(p, true, earlier)
	}
	return p.Name
}

// freeGPUs returns the number of peers for a host. A host without GPUs gets one.
func (s *startup) freeGPUs(ctx context.Context, r *Run, p Peer) (count int, err error) {
	var own []string // those that the last run may still hold
	if s.last != nil && s.last.Stage != Done && !s.last.Stopped && !p.Added {
		for _, earlier := range s.last.Peers {
			if earlier.isBeside(p) && earlier.PerGPU {
				return earlier.Count, nil
			}
			if earlier.isBeside(p) {
				own = append(own, cmp.Or(earlier.GPU, "0"))
			}
		}
	}
	if err := s.install(ctx, r, &p, s.agents); err != nil {
		return 0, named(p.Name, err)
	}
	err = s.with(ctx, r, p, func(c *session) error {
		gpus, err := c.GPUs(host.Script{Env: r.Env})
		for _, g := range gpus {
			if !g.Busy() || slices.Contains(own, g.ID) {
				count++
			}
		}
		if len(gpus) > 0 && count == 0 {
			return errors.New("all its GPUs are in use: leave it out, or give it a number of peers")
		}
		return err
	})
	return max(count, 1), err
}

// assignGPUs gives GPUs to the idle peers of one host, and reports whether it has any.
func (s *startup) assignGPUs(group []*member) bool {
	first := group[0]
	script := s.script(first)
	gpus, err := first.GPUs(script)
	if err != nil {
		s.Say("warning", "%s: its GPUs do not answer (%v): check the driver", first.Destination, err)
	}
	for _, m := range group {
		m.GPU = ""
	}
	if len(gpus) == 0 {
		return false
	}
	s.Say("gpus", "%s: %s", first.Destination, describeGPUs(gpus))
	users := map[string]int{}
	for _, m := range s.all {
		if m.Destination == first.Destination && !slices.Contains(group, m) {
			users[cmp.Or(m.GPU, gpus[0].ID)]++
		}
	}
	seesAll := script.Of == 1 && !first.PerGPU // its command may be torchrun
	for _, m := range group {
		g := gpus[0]
		if !seesAll {
			g = leastUsed(gpus, users)
			m.GPU = g.ID
		}
		if users[g.ID]++; g.Busy() {
			s.Say("warning", "%s: another program uses GPU %s: --peers gpus takes only the free ones", m.Name, g.ID)
		}
	}
	unused := slices.DeleteFunc(gpus, func(g environ.GPU) bool { return g.Busy() || users[g.ID] > 0 })
	if len(unused) > 0 && (!seesAll || !startsGroup.MatchString(strings.Join(script.Command, " "))) {
		s.Say("warning", "%s: %d of its free GPUs may stay idle: --peers gpus starts a peer for each", first.Destination,
			len(unused))
	}
	return true
}

// startsGroup matches the commands that start a process for each GPU.
var startsGroup = regexp.MustCompile(
	`\b(torchrun|torch\.distributed|accelerate launch|deepspeed|axolotl|llamafactory-cli)\b`)

// leastUsed returns the GPU with the fewest peers. Of those, it prefers a free one.
func leastUsed(gpus []environ.GPU, users map[string]int) environ.GPU {
	load := func(g environ.GPU) int {
		if g.Busy() {
			return 2*users[g.ID] + 1
		}
		return 2 * users[g.ID]
	}
	return slices.MinFunc(gpus, func(a, b environ.GPU) int { return load(a) - load(b) })
}

// describeGPUs returns a text such as "2 x NVIDIA L4 (23 GiB); in use: 0".
func describeGPUs(gpus []environ.GPU) string {
	counts := map[string]int{}
	var parts, busy []string
	for _, g := range gpus {
		kind := cmp.Or(g.Name, "GPU")
		if g.Total > 0 {
			kind += fmt.Sprintf(" (%.0f GiB)", float64(g.Total)/1024)
		}
		if counts[kind]++; g.Busy() {
			busy = append(busy, g.ID)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d x %s", counts[kind], kind))
	}
	if len(busy) == 0 {
		return strings.Join(parts, ", ")
	}
	return strings.Join(parts, ", ") + "; in use: " + strings.Join(busy, ", ")
}
