package sim

import (
	"errors"
	"fmt"
	"math"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/vec"
)

// Peer configures one simulated peer.
type Peer struct {
	Name consensus.Peer
	// Slow declares the peer slow to all members. Recipe dybw makes it a leaf of its tree.
	Slow bool
	// Late means that the peer is absent until Network.Restart.
	Late bool
	// Params, if set, replace Config.Params: the peer initialises its model independently, as a training script does,
	// and so joins the run even at time zero.
	Params []float32
	// Trainer runs the local steps of a block at the virtual time at which it ends. If nil, only mixing changes the
	// estimate.
	Trainer train.Trainer
	// Pace returns the duration of the next local step. It is called once per step, in order, so the k-th step takes
	// the same time under every recipe.
	Pace func() consensus.Duration
	// Step is the typical step time, the unit of Config.MixCost.
	Step consensus.Duration
	Link Link
	// Limits make the peer finish by itself, as train.stop does for an agent.
	Limits lifecycle.Limits
}

// peer is the state of a simulated peer.
type peer struct {
	Peer
	vertex       int
	machine      *lifecycle.Machine // nil if not running
	incarnation  int                // incremented when the peer stops, to invalidate its pending events
	wake         consensus.Time     // the Wake that is scheduled
	batch        []consensus.Send   // estimates sent by the current Step
	uplink       uplink
	downlinkFree consensus.Time // when a limited downlink has received all that is queued for it
	// adversary is nil if the peer is honest.
	adversary    Adversary
	streams      map[stream]consensus.Time // latest arrival time per stream
	blocked      []blockedSend             // oldest first
	pendingLinks []*peer                   // neighbours to connect when a partition heals

	sums *sums // nil unless the peer runs, and may share batches

	block   *block
	instant int                // blocks started since the clock last advanced
	began   consensus.Time     // start of the latest block
	mixDebt consensus.Duration // mixing time to add to the next block
	slow    float64            // factor on the time of every step
	paused  bool
	held    []consensus.Event // events that arrived during a pause

	ending
	final    []float32 // see Network.Final
	fetching bool      // it has joined and not yet opened its links

	epoch        uint64 // of the last member list delivered to it
	absences     int    // pauses, kills and restarts so far
	disconnected bool   // its links are down
	removed      bool   // not on the member list

	leftAt consensus.Time // when its neighbours receive the latest Left

	side          int // of a partition; 0 by default
	sideChangedAt consensus.Time
	detectedSide  int // follows side after Config.Silence

	initialTrainer []byte       // state of the trainer at the start
	saved          []checkpoint // oldest first
}

// block is local training in progress.
type block struct {
	train consensus.Train
	steps []consensus.Duration // of each local step
	end   consensus.Time
	left  consensus.Duration // remaining time, while paused
	then  func()             // what follows at end; nil while the trainer waits for other peers
	after summing.Action     // the instruction on which it trains whole batches, if any
}

// maxInstantBlocks limits the blocks that a peer starts at one instant. Without it, Run would never return if steps
// take no time.
const maxInstantBlocks = 10_000

// startBlock starts a block, which lasts for its steps plus any outstanding mixing time.
func (n *Network) startBlock(p *peer, t consensus.Train) {
	if p.began != n.now {
		p.began, p.instant = n.now, 0
	}
	if p.instant++; p.instant > maxInstantBlocks {
		n.abortFor(p, errors.New("local steps take no time: return a positive duration from Pace"))
		return
	}
	p.block = &block{train: t}
	if !n.beginShared(p) {
		n.trainWhole(p)
	}
}

// trainWhole lets a peer take the steps of its block by itself.
func (n *Network) trainWhole(p *peer) {
	t := p.block.train
	p.block.steps = make([]consensus.Duration, t.Steps)
	took := p.mixDebt
	p.mixDebt = 0
	work := p.slow
	if t.Share.Batch > 0 {
		work *= t.Share.Batch
	}
	for k := range t.Steps {
		step := min(stretch(p.Pace(), work), forever-took)
		if step < 0 {
			n.abortFor(p, fmt.Errorf("a local step takes %d ns: return a positive duration from Pace", step))
			return
		}
		took += step
		p.block.steps[k] = step
	}
	n.work(p, took, func() { n.finishBlock(p) })
}

// work occupies the trainer for a time, and for that of any outstanding mix or delay.
func (n *Network) work(p *peer, took consensus.Duration, then func()) {
	p.block.then = then
	n.finishIn(p, took+p.mixDebt)
	p.mixDebt = 0
}

// works reports whether the trainer is computing.
func (p *peer) works() bool { return p.block != nil && p.block.then != nil }

// cutBlock ends the current block after the running step. Time added by mixing or a pause counts as spent before the
// block's last steps.
func (n *Network) cutBlock(p *peer, number uint64) {
	b := p.block
	if b == nil || b.train.Block != number {
		return
	}
	if b.steps == nil { // none has begun
		b.train.Steps = 1
		return
	}
	left := consensus.Duration(b.end - n.now)
	if p.paused {
		left = b.left
	}
	for b.train.Steps > 1 {
		last := b.steps[b.train.Steps-1]
		if last > left {
			break
		}
		left -= last
		b.train.Steps--
	}
	if p.paused {
		b.left = left
		return
	}
	n.finishIn(p, left)
}

// finishIn reschedules the end of the current block.
func (n *Network) finishIn(p *peer, left consensus.Duration) {
	b := p.block
	end := n.now + consensus.Time(left)
	b.end = end
	n.after(p, left, func() {
		if p.block == b && b.end == end && !p.paused && p.works() {
			then := b.then
			b.then = nil
			then()
		}
	})
}

// finishBlock runs the block's local steps and delivers Trained.
func (n *Network) finishBlock(p *peer) {
	t, after := p.block.train, p.block.after
	p.block = nil
	done := consensus.Trained{Block: t.Block, Params: t.Params, Steps: t.Steps}
	if p.Trainer != nil {
		done.Params = vec.Clone(t.Params)
		if s, ok := p.Trainer.(train.Sharer); ok && t.Share.Batch > 0 {
			s.Share(train.Part(t.Share))
		}
		follower, follows := p.Trainer.(train.Follower)
		for k := range t.Steps {
			if follows && n.config.Clock {
				done.Course = consensus.Course{Follows: true, Rate: follower.Follow(t.Clock.At(k), t.Clock.Gain)}
			}
			loss, err := p.Trainer.Step(done.Params)
			if err != nil {
				n.abortFor(p, fmt.Errorf("local step: %w", err))
				return
			}
			done.Loss = loss
			if t.Drift != nil {
				vec.Axpy(done.Params, 1, t.Drift)
			}
		}
	} else if n.config.DryBlock != nil {
		n.config.DryBlock(t, &done)
	}
	if p.sums != nil {
		p.sums.replica.TrainedWhole(&done, after)
	}
	n.step(p, done)
}

// chargeMix adds the time of a mix to the peer's current block, or else to its next.
func (n *Network) chargeMix(p *peer, replicas float64) {
	cost := stretch(p.Step, n.config.MixCost*replicas/4*p.slow)
	if cost == 0 {
		return
	}
	n.after(p, 0, func() { n.step(p, consensus.MixTook{Duration: cost}) })
	if !p.works() {
		p.mixDebt += cost
		return
	}
	n.finishIn(p, consensus.Duration(p.block.end-n.now)+cost)
}

// forever is 36 years: longer than any run, but safe to add to any time in one.
const forever consensus.Duration = 1 << 60

// stretch multiplies a duration and rounds to nanoseconds.
func stretch(d consensus.Duration, factor float64) consensus.Duration {
	if factor == 1 {
		return d
	}
	return consensus.Duration(min(math.Round(float64(d)*factor), float64(forever)))
}
