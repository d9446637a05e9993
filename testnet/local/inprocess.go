package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/attack"
)

// InProcess is the runtime whose peers are libp2p hosts in this process, connected over loopback. A
// killed peer's host closes, so its neighbours notice at once.
type InProcess struct{}

// hostCost is the CPU time to open one host.
const hostCost = 100 * time.Millisecond

// Run implements testnet.Runtime.
func (InProcess) Run(ctx context.Context, plan *testnet.Plan) (testnet.Result, error) {
	if err := cmp.Or(plan.RefuseScript(testnet.InProcess), checkFiles(plan, openFileLimit())); err != nil {
		return testnet.Result{}, err
	}
	return run(ctx, plan, leadOf(plan, hostCost), openHosts)
}

// checkFiles rejects a network that would exceed the open file limit; 0 means no limit. A peer needs a listener and a
// log. A link needs two sockets, or four while both ends dial at once. Its latency doubles those, and adds two
// listeners.
func checkFiles(plan *testnet.Plan, allowed uint64) error {
	const others = 32
	perLink := 4
	if longestDelay(plan) > 0 {
		perLink = 10
	}
	needed := uint64(others + 2*len(plan.Members) + perLink*len(plan.Graph.Edges()))
	if allowed == 0 || needed <= allowed {
		return nil
	}
	return fmt.Errorf("%d peers in one process need about %d open files, and %d are allowed: "+
		"raise that with ulimit -n %d, or set runtime to process", len(plan.Members), needed, allowed, 2*needed)
}

// hosts is a network whose peers all run in this process.
type hosts struct {
	deployment *deployment
	peers      []*host // by vertex; nil if not running
	slow       slowdowns
	attacks    map[int]attack.Kind // current attack, by vertex
	errors     chan error
}

// host is one running peer.
type host struct {
	*node.Node
	cancel   context.CancelCauseFunc
	done     chan struct{}
	err      error // valid after done is closed
	diverged atomic.Bool
}

func openHosts(s *deployment) (network, error) {
	h := &hosts{
		deployment: s, peers: make([]*host, len(s.ids)), slow: slowdowns{}, attacks: map[int]attack.Kind{},
		errors: make(chan error, len(s.ids)),
	}
	for v, late := range s.plan.Late() {
		if late {
			continue
		}
		if err := h.open(v, false); err != nil {
			return nil, errors.Join(err, h.stop())
		}
	}
	return h, nil
}

// open starts the peer at a vertex.
func (h *hosts) open(vertex int, fresh bool) error {
	c := h.deployment.agentConfig(vertex)
	c.Observe.HTTP, c.Testnet.Control = "", false // the supervisor calls the node directly
	if !h.deployment.kept {
		c.Observe.Events.File = ""
		if !h.deployment.restarts() {
			c.Checkpoint.Dir = ""
		}
	}
	program := build.Read()
	n, err := node.Open(c, node.Options{
		Version: program.Version, Revision: program.Revision, ConfigHash: h.deployment.plan.Hash, Minimal: true,
		Adversary: Adversary, Fresh: fresh,
	})
	if err != nil {
		return fmt.Errorf("peer %s: %w", c.Name, err)
	}
	err = n.Slow(h.slow.of(vertex))
	if kind := h.attacks[vertex]; err == nil && kind != "" {
		err = n.Attack(string(kind))
	}
	if err != nil {
		n.Close()
		return err
	}
	ctx, end := context.WithCancelCause(context.Background())
	p := &host{Node: n, cancel: end, done: make(chan struct{})}
	h.peers[vertex] = p
	go func() {
		defer close(p.done)
		_, p.err = n.Run(ctx)
		if errors.Is(p.err, node.ErrDiverged) { // the peer has left; the run continues
			p.diverged.Store(true)
			p.err = nil
		}
		if p.err != nil {
			p.err = fmt.Errorf("peer %s: %w", c.Name, p.err)
			reportError(h.errors, p.err)
		}
	}()
	return nil
}

func (h *hosts) statuses(context.Context) []*node.Standing {
	all := make([]*node.Standing, len(h.peers))
	for v, p := range h.peers {
		if p != nil && !p.diverged.Load() {
			s := p.Standing()
			all[v] = &s
		}
	}
	return all
}

func (h *hosts) rows(context.Context) []*observe.PeerState {
	all := make([]*observe.PeerState, len(h.peers))
	for v, p := range h.peers {
		if p != nil { // one that has diverged reports that it has stopped
			all[v] = new(p.Row())
		}
	}
	return all
}

func (h *hosts) act(_ context.Context, a testnet.Action) error {
	p := h.peers[a.Peer]
	switch a.Do {
	case testnet.Slow:
		h.slow[a.Peer] = a.Factor
		if p != nil {
			return p.Slow(a.Factor)
		}
	case testnet.Attack:
		h.attacks[a.Peer] = a.Kind
		if p != nil {
			return p.Attack(string(a.Kind))
		}
	case testnet.Kill, testnet.Leave:
		var cause error // nil means a graceful shutdown
		if a.Do == testnet.Kill {
			cause = node.ErrKilled
		}
		if p != nil {
			h.peers[a.Peer] = nil
			return p.stop(cause)
		}
	case testnet.Restart, testnet.Join:
		if p == nil {
			return h.open(a.Peer, a.Fresh || a.Do == testnet.Join)
		}
	case testnet.Pause, testnet.Resume: // as orders only: a schedule asks for a process that falls silent
		if p != nil && a.Do == testnet.Pause {
			p.Pause()
		} else if p != nil {
			p.Resume()
		}
	case testnet.Partition, testnet.Relink, testnet.Finish:
		return fmt.Errorf("%s peer %d: runtime %s cannot; use runtime: %s",
			a.Do, a.Peer, testnet.InProcess, testnet.VirtualTime)
	}
	return nil // already in the requested state
}

func (h *hosts) failed() <-chan error { return h.errors }

// stop stops all peers. If the folder is kept, they shut down gracefully and take a final checkpoint.
func (h *hosts) stop() error {
	var cause error
	if !h.deployment.kept {
		cause = node.ErrKilled
	}
	for _, p := range h.peers {
		if p != nil {
			p.cancel(cause)
		}
	}
	var errs []error
	for _, p := range h.peers {
		if p != nil {
			errs = append(errs, p.stop(cause))
		}
	}
	return errors.Join(errs...)
}

// stop ends a peer and waits for it.
func (p *host) stop(cause error) error {
	p.cancel(cause)
	<-p.done
	return p.err
}
