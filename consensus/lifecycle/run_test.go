package lifecycle_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/topology"
)

const (
	stepTime  = consensus.Second / 20
	dimension = 256
)

// bowl minimises the squared distance to a centre from noisy gradients, with a rate that falls linearly to 0.
type bowl struct {
	random      *rand.Rand
	total       float64
	peak, noise float64
	centre      float32
	rate        float64
	gains       []float64
	positions   []float64
}

func (b *bowl) Follow(position, gain float64) float64 {
	rate := b.peak * max(1-position/b.total, 0)
	b.rate, b.gains, b.positions = rate*gain, append(b.gains, gain), append(b.positions, position)
	return rate
}

func (b *bowl) Step(x []float32) (float32, error) {
	loss := float32(0)
	for i := range x {
		d := x[i] - b.centre
		loss += d * d / dimension
		x[i] -= float32(b.rate) * (d + float32(b.noise*b.random.NormFloat64()))
	}
	return loss, nil
}

func (*bowl) State() ([]byte, error) { return nil, nil }
func (*bowl) Restore([]byte) error   { return nil }

// run is a simulated run with a clock.
type run struct {
	*sim.Network
	t        *testing.T
	config   sim.Config
	bowls    []*bowl
	lastStep consensus.Time // of p0
	ended    map[consensus.Peer]consensus.Time
	status   map[consensus.Peer]job.Status // at the end
	clocks   map[*lifecycle.Machine]float64
	effects  map[consensus.Peer][]consensus.Effect // Holding, Discrepancy, Agreed, Met and Stranded
	mixes    int                                   // of p0 with a neighbour
}

func peerName(i int) consensus.Peer { return consensus.Peer(fmt.Sprint("p", i)) }

// newRun returns a run of the given total on a complete graph. A peer's speed is relative to one step in stepTime.
func newRun(t *testing.T, recipe string, total uint64, speeds []float64, change ...func(*run)) *run {
	t.Helper()
	r := &run{
		t: t, ended: map[consensus.Peer]consensus.Time{}, status: map[consensus.Peer]job.Status{},
		clocks: map[*lifecycle.Machine]float64{}, effects: map[consensus.Peer][]consensus.Effect{},
	}
	r.config = sim.Config{
		Params: slices.Repeat([]float32{1}, dimension), Options: consensus.Options{Recipe: recipe},
		Clock: recipe != "coded", SaveEvery: consensus.Second, Observe: r.observe,
	}
	for i, speed := range speeds {
		b := &bowl{random: rand.New(rand.NewPCG(1, uint64(i))), total: float64(total), peak: 0.02, noise: 10}
		times := rand.New(rand.NewPCG(2, uint64(i)))
		r.bowls = append(r.bowls, b)
		r.config.Peers = append(r.config.Peers, sim.Peer{
			Name: peerName(i), Trainer: b, Limits: lifecycle.Limits{Steps: total}, Link: sim.Link{Latency: stepTime / 50},
			Pace: func() consensus.Duration { return stepTime.Times((0.98 + 0.04*times.Float64()) / speed) },
		})
	}
	onGraph("full")(r)
	for _, apply := range change {
		apply(r)
	}
	var err error
	if r.Network, err = sim.New(r.config); err != nil {
		t.Fatal(err)
	}
	return r
}

func onGraph(kind string) func(*run) {
	return func(r *run) {
		var err error
		if r.config.Graph, err = topology.Generate(topology.Spec{Graph: kind, N: len(r.config.Peers)}); err != nil {
			r.t.Fatal(err)
		}
	}
}

func late(vertex int) func(*run) { return func(r *run) { r.config.Peers[vertex].Late = true } }

func equal(peers int) []float64 { return slices.Repeat([]float64{1}, peers) }

// observe also checks that no machine's clock runs backwards.
func (r *run) observe(at consensus.Time, self consensus.Peer, _ consensus.Event, effects []consensus.Effect) {
	m := r.Machine(self)
	if m.Position() < r.clocks[m] {
		r.t.Fatalf("the clock of %s went back from %v to %v", self, r.clocks[m], m.Position())
	}
	r.clocks[m] = m.Position()
	for _, effect := range effects {
		switch e := effect.(type) {
		case consensus.Mixed:
			if self == "p0" && len(e.Used) > 0 {
				r.mixes++
			}
		case consensus.Halt:
			if self == "p0" {
				r.lastStep = at
			}
		case consensus.Ended:
			r.ended[self] = at
			r.status[self], _ = m.Job()
		case consensus.Holding, consensus.Discrepancy, consensus.Agreed, consensus.Met, consensus.Stranded:
			r.effects[self] = append(r.effects[self], effect)
		}
	}
}

// runSteps runs until the time that a peer of speed 1 needs for some steps.
func (r *run) runSteps(steps float64) { r.Run(consensus.Time(stepTime.Times(steps))) }

func (r *run) restart(vertex int, fresh bool) {
	r.t.Helper()
	if err := r.Restart(peerName(vertex), fresh); err != nil {
		r.t.Fatal(err)
	}
}

// finish runs until all peers have ended, and returns how many times sooner than a lone peer the last one did.
func (r *run) finish() (sooner float64) {
	r.t.Helper()
	total := float64(r.config.Peers[0].Limits.Steps)
	r.runSteps(100 * total)
	if err := r.Err(); err != nil || len(r.Running()) > 0 {
		r.t.Fatalf("error %v; %v have not ended", err, r.Running())
	}
	last := consensus.Time(0)
	for _, at := range r.ended {
		last = max(last, at)
	}
	return total * float64(stepTime) / float64(last)
}

// requireOneModel fails unless the given peers, or else all, have the same final model.
func (r *run) requireOneModel(vertices ...int) {
	r.t.Helper()
	if vertices == nil {
		for i := range r.config.Peers {
			vertices = append(vertices, i)
		}
	}
	first := r.Final(peerName(vertices[0]))
	for _, i := range vertices {
		if x := r.Final(peerName(i)); len(x) == 0 || !slices.Equal(x, first) {
			r.t.Fatalf("the final models of p%d and p%d differ: %v", vertices[0], i, r.effects)
		}
	}
}

// loss returns the mean square of the final model of p0.
func (r *run) loss() (sum float64) {
	for _, v := range r.Final("p0") {
		sum += float64(v) * float64(v) / dimension
	}
	return sum
}

// discrepancies returns the kinds that have begun at a peer.
func (r *run) discrepancies(vertex int) (kinds []string) {
	for _, effect := range r.effects[peerName(vertex)] {
		if d, ok := effect.(consensus.Discrepancy); ok && d.On {
			kinds = append(kinds, string(d.What))
		}
	}
	return kinds
}

// liar rewrites the reports of a peer.
type liar func(*consensus.Progress)

func (l liar) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return forger(func(message consensus.Message) consensus.Message {
		if p, ok := message.(consensus.Progress); ok {
			l(&p)
			return p
		}
		return message
	}).Alter(ev, effects)
}
