package launcher

// This file carries the traffic of peers that have no other path. The agents encrypt it from end to end.

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/notice"
)

// A Tunnel is a port on a peer's own host that leads to another peer while a launcher is attached.
type Tunnel struct {
	To   string `json:"to"`
	Port int    `json:"port"`
	// Standby says that the two have a better path, so the launcher uses the tunnel only if the run falls apart.
	Standby bool `json:"standby,omitempty"`
}

// standbyAfter leaves the agents time for two dials on their other paths.
const standbyAfter = 20 * time.Second

func (p Peer) needsTunnel(to string) bool {
	return slices.ContainsFunc(p.Tunnels, func(t Tunnel) bool { return t.To == to && !t.Standby })
}

// NeedsLauncher reports whether some peers reach each other only while a launcher is attached.
func (r *Run) NeedsLauncher() bool {
	return slices.ContainsFunc(r.Peers, func(p Peer) bool { return slices.ContainsFunc(names(r.Peers), p.needsTunnel) })
}

// A carrier serves the tunnels of a run.
type carrier struct {
	*follower
	own   *Launcher
	group sync.WaitGroup
	open  map[string]context.CancelFunc // by the peer that dials, and the tunnel
	whole time.Time                     // when the agents last formed one mesh
}

// carry opens and closes the tunnels as they are needed, until ctx ends.
func (f *follower) carry(ctx context.Context) {
	c := &carrier{follower: f, own: f.separate(), whole: time.Now()}
	defer c.own.Close()
	defer c.group.Wait()
	for ok := true; ok; ok = sleep(ctx, time.Second) {
		views, _, _ := f.snapshot()
		c.update(ctx, f.current(), c.apart(views, time.Now()))
	}
}

// apart returns a test of whether two peers run in different parts of a mesh that has been split for standbyAfter.
func (c *carrier) apart(views []View, now time.Time) func(a, b string) bool {
	active := doing(views, ready, training, stalled)
	linked, present := parts{}, map[string]bool{}
	for _, v := range active {
		present[v.Peer.Name] = true
		for _, other := range v.State.Peers {
			if other.Neighbour {
				linked.join(v.Peer.Name, other.Name)
			}
		}
	}
	differ := func(a, b string) bool { return present[a] && present[b] && linked.of(a) != linked.of(b) }
	if !slices.ContainsFunc(active, func(v View) bool { return differ(v.Peer.Name, active[0].Peer.Name) }) {
		c.whole = now
	}
	return func(a, b string) bool { return now.Sub(c.whole) >= standbyAfter && differ(a, b) }
}

// update opens the tunnels that have become necessary. One stays open as long as the record lists it.
func (c *carrier) update(ctx context.Context, r *Run, apart func(a, b string) bool) {
	open := map[string]context.CancelFunc{}
	for _, p := range r.Peers {
		for _, t := range p.Tunnels {
			key := fmt.Sprint(p.Name, p.Destination, t)
			if open[key] = c.open[key]; open[key] == nil && (!t.Standby || apart(p.Name, t.To)) {
				ctx, cancel := context.WithCancel(ctx)
				open[key] = cancel
				c.group.Go(func() { c.serve(ctx, p, t) })
			}
			delete(c.open, key)
		}
	}
	for _, cancel := range c.open {
		if cancel != nil {
			cancel()
		}
	}
	c.open = open
}

// serve accepts the connections of one tunnel. The watchers report a host that does not answer.
func (c *carrier) serve(ctx context.Context, from Peer, t Tunnel) {
	for pause := time.Duration(0); sleep(ctx, pause); {
		in, err := c.own.join(ctx, c.current(), from, func(s *session) error { return s.Accept(t.Port) })
		if err != nil { // or another launcher has the port
			pause = min(2*pause+time.Second, maxRedial)
			continue
		}
		pause = 0
		c.group.Go(func() { c.pass(ctx, in, from, t) })
	}
}

// pass joins a connection to the target of its tunnel. If that fails, the agent dials again.
func (c *carrier) pass(ctx context.Context, in *host.Conn, from Peer, t Tunnel) {
	defer in.Close()
	r := c.current()
	to, err := r.Peer(t.To)
	if err != nil {
		return
	}
	out, err := c.own.join(ctx, r, to, func(s *session) error { return s.Connect(to.Endpoint.Port) })
	if err != nil {
		return
	}
	if t.Standby {
		c.report(from.Name, notice.Notice{
			Kind: notice.Warning, Text: "it now reaches " + t.To + " only over ssh: this machine must stay on and attached",
		})
	}
	host.Splice(in, out)
}
