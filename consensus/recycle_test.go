package consensus

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// recycler destroys what a machine recycles, as the next message would.
type recycler struct {
	t                  *testing.T
	received, recycled int
}

func (r *recycler) recycle(e Estimate) {
	if r.recycled++; !vec.Finite(e.Params) {
		r.t.Error("a vector was recycled twice")
	}
	for i := range e.Params {
		e.Params[i] = float32(math.NaN())
	}
	clear(e.Frame)
}

// receive gives each estimate its own memory, as a socket does.
func (r *recycler) receive(message Message) Message {
	e, ok := message.(Estimate)
	if !ok {
		return message
	}
	r.received++
	e.Params, e.Frame = slices.Clone(e.Params), slices.Clone(e.Frame)
	return e
}

// runRecycling runs a network with a straggler, a joining peer, losses and flapping links, and returns the hash of its
// events. It fails if a vector from State or Snapshots changes.
func runRecycling(t *testing.T, o Options, r *recycler, recycle func(Estimate)) uint64 {
	const root = 7
	w := newNetwork(t, ring(5, 2), o, func(i int, c *Config) {
		spread(i, c)
		c.Recycle, c.Join, c.SerialCodec = recycle, i == 4, i == 3
	})
	count := 0
	w.lose = func(Peer, Peer) bool { count++; return count%23 == 0 }
	w.step, w.latency = jitter(root, map[Peer]float64{"b": 3}), delays(root, 900)
	w.learn = towards(0.1, map[Peer][]float32{"a": {1, 2}, "b": {2, 1}, "c": {0, 3}})
	w.receive, w.logging = r.receive, true
	w.sending = 1500 // longer than a block, so that frames use a base older than the replica
	flap(w, root, 1)
	var shared [][]float32
	w.call(20_000, func() {
		for _, x := range w.peers["a"].State().Vectors {
			shared = append(shared, x)
		}
		for _, s := range w.peers["c"].Snapshots() {
			shared = append(shared, s.Params)
		}
	})
	w.run(100_000)
	if !vec.Finite(slices.Concat(shared...)) {
		t.Error("a vector of a checkpoint or a snapshot was recycled")
	}
	return w.hash
}

// No recipe reads or shares a vector after recycling it, and most recipes recycle nearly all.
func TestRecyclingChangesNothing(t *testing.T) {
	testkit.Numerical(t)
	for name, o := range variants() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &recycler{t: t}
			if runRecycling(t, o, &recycler{}, nil) != runRecycling(t, o, r, r.recycle) {
				t.Error("recycling changed the run")
			}
			o = recipe.Complete(o)
			if o.Fragmented() || o.Coded() || o.Codec.Kind == vec.Dense && recipe.Build(o).Link != nil {
				return
			}
			if r.received-r.recycled > 60 { // replicas, shared vectors, and those that arrived during the join
				t.Errorf("%d of %d estimates were recycled", r.recycled, r.received)
			}
		})
	}
}

// A joining peer may adopt a received vector as its estimate.
func TestAdoptedVectorIsNotRecycled(t *testing.T) {
	r := &recycler{t: t}
	m, err := Join(Config{
		Self: "a", Members: peerNames(3), Graph: ring(3, 1), Params: []float32{0}, Options: Options{Recipe: "swift"},
		Connected: []Peer{"b"}, Recycle: r.recycle,
	}, Snapshot{Params: []float32{1e9}})
	if err != nil {
		t.Fatal(err)
	}
	m.Step(0, Wake{})
	adopted := []float32{1}
	for i, x := range [][]float32{{1e9}, adopted, {2}, {3}} {
		m.Step(0, Received{From: "b", Message: Estimate{Seq: uint64(i + 1), Params: x}})
	}
	if x := m.Params(); &x[0] != &adopted[0] || x[0] != 1 || r.recycled != 1 {
		t.Errorf("the estimate is %v after %d vectors were recycled, want [1] after 1", x, r.recycled)
	}
}

// runChurn runs a network with new member lists, a diverged block and a peer that leaves, and returns the hash of its
// events.
func runChurn(t *testing.T, o Options, r *recycler, recycle func(Estimate)) uint64 {
	const root = 11
	w := newNetwork(t, ring(6, 2), o, func(i int, c *Config) {
		spread(i, c)
		c.Recycle = recycle
	})
	w.step, w.latency = jitter(root, map[Peer]float64{"b": 3}), delays(root, 900)
	blocks := map[Peer]int{}
	w.learn = func(p Peer, x []float32, _ int) {
		x[0] += 0.01
		if blocks[p]++; p == "c" && blocks[p] == 8 {
			x[0] = 1e9
		}
	}
	w.receive, w.logging = r.receive, true
	for epoch := range uint64(3) {
		rewireAll(w, root, epoch+1, Time(15_000*(epoch+1)))
	}
	w.at(55_000, "d", Leaving{})
	w.run(70_000)
	return w.hash
}

func TestRecyclingChangesNothingUnderChurn(t *testing.T) {
	testkit.Numerical(t)
	all := variants()
	all["swift-clip"] = Options{Recipe: "swift", Robust: "clip"}
	all["swift-trim"] = Options{Recipe: "swift", Robust: "trim", Codec: vec.Codec{Kind: vec.Int8}}
	all["dpsgd-nna"] = Options{Recipe: "dpsgd", Robust: "nna"}
	for name, o := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &recycler{t: t}
			if runChurn(t, o, &recycler{}, nil) != runChurn(t, o, r, r.recycle) {
				t.Error("recycling changed the run")
			}
		})
	}
}
