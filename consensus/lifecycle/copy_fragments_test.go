package lifecycle_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// holder drives a machine whose parameters stay with its trainer, as the agent does for a script. The trainer runs an
// Access only after its step, even if the block was cancelled.
type holder struct {
	name    consensus.Peer
	machine *lifecycle.Machine
	params  fragment.Vector
	store   *fragment.Store
	bowl    *bowl
	step    consensus.Duration
	busy    consensus.Time // until the end of its step
	ended   consensus.Time

	survival  *float64 // that it reports for its updates
	last      uint64   // the step after which its script evaluates and ends; 0: none
	evaluates consensus.Duration
}

// holders is a network of them, in which every event takes a millisecond.
type holders struct {
	t     *testing.T
	peers map[consensus.Peer]*holder
	now   consensus.Time
	queue []delivery // by time
}

type delivery struct {
	at consensus.Time
	do func()
}

const millisecond = consensus.Second / 1000

func (h *holders) at(at consensus.Time, do func()) {
	i := slices.IndexFunc(h.queue, func(d delivery) bool { return d.at > at })
	if i < 0 {
		i = len(h.queue)
	}
	h.queue = slices.Insert(h.queue, i, delivery{at, do})
}

func (h *holders) deliver(p *holder, ev consensus.Event) {
	h.at(h.now.Add(millisecond), func() { h.step(p, ev) })
}

func (h *holders) step(p *holder, ev consensus.Event) {
	if p.ended > 0 {
		return
	}
	wake := p.machine.Wake()
	for _, effect := range p.machine.Step(h.now, ev) {
		h.execute(p, effect)
	}
	if next := p.machine.Wake(); next != consensus.Never && (next != wake || ev == consensus.Event(consensus.Wake{})) {
		h.at(next, func() {
			if p.machine.Wake() <= h.now {
				h.step(p, consensus.Wake{})
			}
		})
	}
}

func (h *holders) execute(p *holder, effect consensus.Effect) {
	switch e := effect.(type) {
	case consensus.Train:
		if p.last > 0 && p.machine.Steps() >= p.last {
			p.busy = h.now.Add(p.evaluates)
			h.at(p.busy, func() { h.step(p, consensus.Finish{}) })
			return
		}
		p.busy = h.now.Add(p.step)
		h.at(p.busy, func() { h.step(p, p.train(e)) })
	case consensus.Access:
		h.at(max(p.busy, h.now).Add(millisecond), func() {
			done, err := p.store.Run(p.params, e)
			if err != nil {
				h.t.Fatal(err)
			}
			h.step(p, done)
		})
	case consensus.Send:
		h.deliver(h.peers[e.To], consensus.Received{From: p.name, Message: e.Message})
		if seq, bulk := consensus.Bulk(e.Message); bulk {
			h.deliver(p, consensus.Sent{To: e.To, Seq: seq})
		}
	case consensus.Halt:
		h.deliver(p, consensus.Finish{})
	case consensus.Ended:
		p.ended = h.now
		h.at(h.now.Add(2*millisecond), func() {
			for i := range len(h.peers) {
				h.step(h.peers[peerName(i)], consensus.Left{Peer: p.name, Cause: consensus.Graceful})
			}
		})
	}
}

func (p *holder) train(block consensus.Train) consensus.Trained {
	before := slices.Clone(p.params)
	rate := p.bowl.Follow(block.Clock.Position, max(block.Clock.Gain, 1))
	loss, _ := p.bowl.Step(p.params)
	done := consensus.Trained{
		Block: block.Block, Steps: 1, Loss: loss, Survival: p.survival,
		Course: consensus.Course{Follows: true, Total: uint64(p.bowl.total), Rate: rate},
	}
	for _, r := range block.Sample {
		for i := r.Lo; i < r.Hi; i++ {
			done.Change = append(done.Change, p.params[i]-before[i])
		}
	}
	return done
}

// runInPlace trains a model of several fragments on a ring, and returns the peers once all have ended.
func runInPlace(t *testing.T, total float64, speeds []float64, change ...func(*lifecycle.Config, *holder)) []*holder {
	var peers []*holder
	const size = 2048
	graph, err := topology.Generate(topology.Spec{Graph: "ring", N: len(speeds)})
	if err != nil {
		t.Fatal(err)
	}
	h, members := &holders{t: t, peers: map[consensus.Peer]*holder{}}, []consensus.Peer{}
	for i := range speeds {
		members = append(members, peerName(i))
	}
	for i, speed := range speeds {
		c := lifecycle.Config{Clock: true, Config: consensus.Config{
			Self: members[i], Members: members, Graph: graph, InPlace: size, Options: consensus.Options{Recipe: "trickle"},
		}}
		for _, v := range graph.Neighbours(i) {
			c.Connected = append(c.Connected, members[v])
		}
		p := &holder{
			name: members[i], params: slices.Repeat([]float32{1}, size), store: fragment.NewStore(size),
			bowl: &bowl{random: rand.New(rand.NewPCG(1, uint64(i))), total: total, peak: 0.02, noise: 10},
			step: stepTime.Times(1 / speed),
		}
		for _, apply := range change {
			apply(&c, p)
		}
		if p.machine, err = lifecycle.New(c); err != nil {
			t.Fatal(err)
		}
		h.peers[p.name], peers = p, append(peers, p)
		h.deliver(p, consensus.Wake{})
	}
	for len(h.queue) > 0 && h.now < consensus.Time(stepTime.Times(10*total)) {
		next := h.queue[0]
		h.now, h.queue = next.at, h.queue[1:]
		next.do()
	}
	return peers
}

func TestModelsThatAreTrainedInPlaceEndAlike(t *testing.T) {
	for _, c := range []struct {
		speeds []float64
		sooner float64
	}{
		{[]float64{1, 1}, 1.7},
		{[]float64{1, 1, 1, 1}, 2.4},
		{[]float64{0.1, 1, 1, 1, 0.5}, 2},
	} {
		const total = 600
		peers := runInPlace(t, total, c.speeds)
		for _, p := range peers {
			if sooner := total * float64(stepTime) / float64(p.ended); p.ended == 0 || sooner < c.sooner {
				t.Errorf("%v: %s ends %.2f times sooner", c.speeds, p.name, sooner)
			}
			if !slices.Equal(p.params, peers[0].params) {
				t.Errorf("%v: the model of %s differs", c.speeds, p.name)
			}
		}
	}
}

// endApart lets p0 evaluate for the time of some steps before it ends, while p1 takes those steps. Their data pull the
// model towards 110 and 90. It returns the means of their final models, less 100.
func endApart(t *testing.T, pause, survival float64) (means []float64) {
	peers := runInPlace(t, 1e9, equal(2), func(c *lifecycle.Config, p *holder) {
		c.Clock, c.Tensors = false, []vec.Range{{Hi: c.InPlace}}
		p.survival, p.last, p.evaluates = &survival, 400, stepTime.Times(pause)
		if p.bowl.centre, p.bowl.noise = 110, 1; p.name == "p1" {
			p.bowl.centre, p.last, p.evaluates = 90, 400+uint64(pause), 0
		}
	})
	for _, p := range peers {
		if p.ended == 0 {
			t.Fatalf("%s has not ended", p.name)
		}
		sum := 0.0
		for _, v := range p.params {
			sum += float64(v)
		}
		means = append(means, sum/float64(len(p.params))-100)
	}
	return means
}

func TestTheFinalExchangesRemoveTheDriftOfANeighbourThatTrainedLonger(t *testing.T) {
	for _, pause := range []float64{0, 10, 40} {
		if means := endApart(t, pause, 0); max(math.Abs(means[0]), math.Abs(means[1])) > 0.4 { // two steps
			t.Errorf("after a pause of %v steps the peers end at %.2f, want 0", pause, means)
		}
	}
}

func TestAFinishingPeerDoesNotUndoItsNeighboursProgress(t *testing.T) {
	for name, c := range map[string]struct{ pause, survival float64 }{
		"updates do not cancel": {40, 1}, "the pause is long": {200, 0},
	} {
		alone := -10 * (1 - math.Pow(0.98, c.pause))
		if means := endApart(t, c.pause, c.survival); max(means[0], means[1]) > 0.75*alone {
			t.Errorf("%s: the peers end at %.2f, and p1 had reached %.2f", name, means, alone)
		}
	}
}

// A script that trains in place runs an Access only after its step.
func TestAVerySlowScriptTakesTheModelWithoutSpoilingIt(t *testing.T) {
	const total = 300
	quiet := func(_ *lifecycle.Config, p *holder) { p.bowl.noise = 0.1 }
	without := runInPlace(t, total, equal(2), quiet)
	with := runInPlace(t, total, []float64{0.01, 1, 1}, quiet)
	zero := make([]float32, len(with[0].params))
	for _, p := range with {
		ratio := vec.Distance(p.params, zero) / vec.Distance(without[0].params, zero)
		if p.ended == 0 || !slices.Equal(p.params, with[1].params) || ratio > 1.1 {
			t.Errorf("%s ends at %d, %.2f times as far from the optimum", p.name, p.ended, ratio)
		}
	}
}

func TestAScriptThatHangsIsNamed(t *testing.T) {
	peers := runInPlace(t, 300, []float64{1, 1, 1e-6})
	for _, p := range peers[:2] {
		missing := p.machine.Unconfirmed()
		if p.ended == 0 || !slices.Equal(p.params, peers[0].params) || !slices.Equal(missing, []consensus.Peer{"p2"}) {
			t.Errorf("%s ends at %d without %v", p.name, p.ended, missing)
		}
	}
}
