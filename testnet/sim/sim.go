// Package sim is a discrete-event simulator. It runs the same lifecycle.Machine as a real peer, with a simulated
// clock, compute and links. One seed gives the same bits on every run and machine.
//
// Start reading at [New], which builds the peers, and [Network.Run], which feeds queued events to the machines and
// executes their effects.
package sim

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// Config describes a network. Peers[i] is the peer at vertex i of Graph.
type Config struct {
	Peers   []Peer
	Graph   *topology.Graph
	Params  []float32 // initial estimate of every peer; read-only
	Options consensus.Options
	Seed    uint64
	// Pool is the size of the data that all peers have (share: shards).
	Pool consensus.Pool
	// Samples weighs the peers; see consensus.Config.
	Samples consensus.Samples
	// FrameBytes is the size of one estimate on the wire; 0: four bytes a parameter.
	FrameBytes int
	// MessageSize, if set, overrides FrameBytes and returns the wire size of an estimate in bytes. It lets short
	// vectors stand in for a large model.
	MessageSize func(consensus.Estimate) int
	// DryParams, instead of Params, is the size of a model whose fragments are timed but not computed. It needs recipe
	// trickle and peers without trainers.
	DryParams int
	// DryBlock, if set, adds to the result of a block what a trainer would have reported, for the peers without one.
	DryBlock func(consensus.Train, *consensus.Trained)
	// MixCost is the time to mix four replicas, as a multiple of Peer.Step.
	MixCost float64
	// Silence is the failure detection timeout. The default is 3 s.
	Silence consensus.Duration
	// SaveEvery is the minimum interval between a peer's checkpoints. Zero disables them.
	SaveEvery consensus.Duration
	// Keep is the number of checkpoints that a peer keeps for Network.Rewind; 0: one.
	Keep int
	// Tensors lets a peer that outlasts its neighbours anchor its training. See lifecycle.Config.
	Tensors []vec.Range
	// Body lists the Tensors whose updates peers compare for the gain. Empty means all.
	Body []vec.Range
	// Clock makes the run one job, as train.goal sooner does. Peer.Limits.Steps is then the total of its clock.
	Clock bool
	// MinPeers holds each peer's first step until that many are ready.
	MinPeers int
	// Filter, if set, returns the effects of a Step that are observed and executed. It may reuse the slice.
	Filter func(consensus.Peer, []consensus.Effect) []consensus.Effect
	// Observe is optional.
	Observe Observer
}

func (c Config) check() error {
	switch {
	case c.Graph == nil || c.Graph.N() != len(c.Peers):
		return errors.New("the graph must have one vertex for each peer")
	case c.DryParams != 0 && slices.ContainsFunc(c.Peers, func(p Peer) bool { return p.Trainer != nil }):
		return errors.New("a trainer needs parameters: set Config.Params instead of DryParams")
	case !vec.Finite(c.Params):
		return errors.New("the initial parameters contain NaN or infinity: check Config.Params")
	case c.FrameBytes < 0 || !(c.MixCost >= 0) || c.Silence < 0:
		return fmt.Errorf("FrameBytes %d, MixCost %v and Silence %d must not be negative", c.FrameBytes, c.MixCost, c.Silence)
	}
	return nil
}

// Observer is called with every event and the resulting effects, in order of virtual time. The effects are valid only
// during the call.
type Observer func(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect)

// Network is a running simulation. It is not safe for concurrent use.
type Network struct {
	config Config
	now    consensus.Time
	queue  queue
	peers  []*peer // by vertex
	byName map[consensus.Peer]*peer
	views  map[int]*view // by side of a partition
	// departed counts the removed peers that are still in the views. It is 0 unless finishing is set, by FinishAll.
	departed  int
	finishing bool
	// expelled holds the links that are down because of an Expel effect.
	expelled map[pair]bool
	jitter   *rand.Rand
	losses   *rand.Rand
	detectAt consensus.Time // time of the last scheduled detectPartitions
	sent     uint64         // bytes of estimates and control messages transmitted
	zeros    []byte         // the data of every fragment, with Config.DryParams
	events   uint64
	stopped  bool
	err      error
}

// New builds a network. All peers that are not late start at time zero.
func New(c Config) (*Network, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	if c.FrameBytes == 0 {
		c.FrameBytes = 4 * len(c.Params)
	}
	if c.Silence == 0 {
		c.Silence = 3 * consensus.Second
	}
	n := &Network{
		config: c, byName: map[consensus.Peer]*peer{}, views: map[int]*view{},
		expelled: map[pair]bool{},
		jitter:   seed.Stream(c.Seed, "jitter"), losses: seed.Stream(c.Seed, "losses"),
	}
	for i := range c.Peers {
		p, err := n.add(i)
		if err != nil {
			return nil, err
		}
		n.peers = append(n.peers, p)
		n.byName[p.Name] = p
	}
	n.updateViews()
	for _, p := range n.peers {
		if p.Late {
			continue
		}
		if err := n.boot(p, n.initialNeighbours(p)); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// add prepares the peer at vertex i; boot gives it a machine.
func (n *Network) add(i int) (*peer, error) {
	p := &peer{Peer: n.config.Peers[i], vertex: i, slow: 1}
	p.removed, p.disconnected = p.Late, p.Late
	if p.Pace == nil {
		return nil, fmt.Errorf("peer %s has no step time: set Peer.Pace", p.Name)
	}
	if err := p.Link.check(); err != nil {
		return nil, fmt.Errorf("peer %s: %w", p.Name, err)
	}
	if n.byName[p.Name] != nil {
		return nil, fmt.Errorf("two peers are called %s", p.Name)
	}
	if p.Trainer != nil {
		state, err := p.Trainer.State()
		if err != nil {
			return nil, fmt.Errorf("state of the trainer of peer %s: %w", p.Name, err)
		}
		p.initialTrainer = state
	}
	return p, nil
}

// Run processes all events up to and including time until. Check [Network.Err] afterwards.
func (n *Network) Run(until consensus.Time) {
	for len(n.queue.heap) > 0 && n.queue.next() <= until && !n.stopped {
		e := n.queue.pop()
		n.now = e.at
		e.do()
	}
	if !n.stopped {
		n.now = max(n.now, until)
	}
}

// Err returns the first error that stopped the simulation, or nil: an error from a trainer, an invalid step time, or
// a fault with an unknown peer or an invalid value.
func (n *Network) Err() error { return n.err }

// abortFor stops the simulation with an error of p.
func (n *Network) abortFor(p *peer, err error) { n.abort(fmt.Errorf("peer %s: %w", p.Name, err)) }

func (n *Network) abort(err error) { n.stopped, n.err = true, cmp.Or(n.err, err) }

// lookup returns the named peer. If there is none, it stops the simulation with an error and returns nil.
func (n *Network) lookup(name consensus.Peer) *peer {
	p := n.byName[name]
	if p == nil {
		n.abort(fmt.Errorf("unknown peer %q: use a name from Config.Peers", name))
	}
	return p
}

// Stop ends the run after the current event, without advancing the clock.
func (n *Network) Stop() { n.stopped = true }

// At schedules do. Callbacks for the same instant run in the order in which they were scheduled.
func (n *Network) At(at consensus.Time, do func()) { n.queue.push(max(at, n.now), do) }

// after schedules do after wait. It is dropped if the peer stops first.
func (n *Network) after(p *peer, wait consensus.Duration, do func()) {
	incarnation := p.incarnation
	n.queue.push(n.now+consensus.Time(wait), func() {
		if p.incarnation == incarnation {
			do()
		}
	})
}

// step feeds one event to a machine and executes the effects.
func (n *Network) step(p *peer, ev consensus.Event) {
	if p.machine == nil {
		return
	}
	if p.paused {
		p.held = append(p.held, ev)
		return
	}
	n.events++
	effects := p.machine.Step(n.now, ev)
	if n.config.Filter != nil {
		effects = n.config.Filter(p.Name, effects)
	}
	if n.config.Observe != nil {
		n.config.Observe(n.now, p.Name, ev, effects)
	}
	if p.adversary != nil {
		effects = p.adversary.Alter(ev, effects)
	}
	n.updateView(p)
	p.batch = p.batch[:0]
	for _, effect := range effects {
		n.execute(p, effect)
	}
	n.enqueue(p)
	n.arm(p)
	n.continueEnding(p)
}

// execute executes one effect. Resulting events go through the queue, so machines are never re-entered.
func (n *Network) execute(p *peer, effect consensus.Effect) {
	switch e := effect.(type) {
	case consensus.FetchState:
		n.fetchState(p, e)
	case consensus.Connect:
		p.fetching = false
		n.join(p)
	case consensus.Stranded:
		n.after(p, 0, func() { n.terminate(p, p.Link.Latency) })
	case consensus.Halt:
		if n.config.Clock && e.Limit == consensus.StepLimit { // the neighbours do not wait for a slow peer's step
			p.block = nil
		}
		n.halt(p)
	case consensus.Train:
		if !p.halted {
			n.startBlock(p, e)
		}
	case consensus.CancelTrain:
		p.block = nil
	case consensus.CutTrain:
		n.cutBlock(p, e.Block)
	case consensus.Send:
		if _, bulk := consensus.Bulk(e.Message); bulk {
			p.batch = append(p.batch, e)
		} else {
			n.sendControl(p, e)
		}
	case consensus.Access:
		n.access(p, e)
	case consensus.Save:
		n.save(p)
	case consensus.Expel:
		n.expel(p, n.byName[e.Peer])
	case consensus.Diverged:
		n.diverged(p, e.Tries)
	case consensus.Mixed:
		n.chargeMix(p, cmp.Or(e.Passes, float64(len(e.Used))))
	case consensus.Published, consensus.Lost, consensus.Straggling, consensus.Leased, consensus.Pass,
		consensus.Fetched, consensus.Alone, consensus.Averaging, consensus.Averaged, consensus.Ended, consensus.Ignored,
		consensus.Holding, consensus.Discrepancy, consensus.Agreed, consensus.Met, consensus.FetchBuffers:
		// for observers
	default:
		panic(fmt.Sprintf("sim: unknown effect %T", effect))
	}
}

// arm schedules the machine's next Wake when it has changed.
func (n *Network) arm(p *peer) {
	at := p.machine.Wake()
	if at == p.wake {
		return
	}
	p.wake = at
	if at == consensus.Never {
		return
	}
	incarnation := p.incarnation
	n.queue.push(max(at, n.now), func() {
		if p.incarnation == incarnation && p.wake == at {
			p.wake = consensus.Never
			n.step(p, consensus.Wake{})
		}
	})
}

// Now returns the virtual time.
func (n *Network) Now() consensus.Time { return n.now }

// Events returns the number of events delivered to machines.
func (n *Network) Events() uint64 { return n.events }

// SentBytes returns the number of bytes transmitted by all peers.
func (n *Network) SentBytes() uint64 { return n.sent }

// Running returns the names of the peers that are running, in the order of vertices.
func (n *Network) Running() []consensus.Peer {
	var names []consensus.Peer
	for _, p := range n.peers {
		if p.machine != nil {
			names = append(names, p.Name)
		}
	}
	return names
}

// Machine returns the machine of a peer, or nil if the peer is not running. The caller must not step it.
func (n *Network) Machine(name consensus.Peer) *lifecycle.Machine {
	if p := n.lookup(name); p != nil {
		return p.machine
	}
	return nil
}

// Live returns the recipes' machines of the peers that are running, in the order of vertices.
func (n *Network) Live() []*consensus.Machine {
	var machines []*consensus.Machine
	for _, p := range n.peers {
		if p.machine != nil {
			machines = append(machines, p.machine.Recipe())
		}
	}
	return machines
}
