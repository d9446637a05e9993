package consensus

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// sampleLog records the samples of published blocks and when each pass completed.
type sampleLog struct {
	pool     Pool
	block    map[Peer]Share
	trained  map[uint64][]int // counts by pass and sample
	complete map[uint64]Time
	again    int // samples that were trained more than once in their pass
}

func logSamples(w *network) *sampleLog {
	d := &sampleLog{block: map[Peer]Share{}, trained: map[uint64][]int{}, complete: map[uint64]Time{}}
	w.check = func(p Peer, m *Machine, ev Event, effects []Effect) {
		d.pool = w.configs[m.engine.Self()].Pool
		for _, e := range effects {
			switch e := e.(type) {
			case Published:
				if done, ok := ev.(Trained); ok {
					d.count(d.block[p], done.Steps*d.pool.Batch)
				}
			case Pass:
				if _, known := d.complete[e.Number]; !known && e.Done == e.Of {
					d.complete[e.Number] = w.now
				}
			case Train:
				d.block[p] = e.Share
			}
		}
	}
	return d
}

// count reads a Share as a trainer does.
func (d *sampleLog) count(s Share, samples int) {
	if d.trained[s.Pass] == nil {
		d.trained[s.Pass] = make([]int, d.pool.Samples)
	}
	for i, shard := range s.Shards {
		from, to := shard*d.pool.Samples/s.Of, (shard+1)*d.pool.Samples/s.Of
		for at := from + s.Skip[i]; at < to && samples > 0; at++ {
			if d.trained[s.Pass][at]++; d.trained[s.Pass][at] > 1 {
				d.again++
			}
			samples--
		}
	}
}

// missed returns a sample that was not trained in a completed pass, if there is one.
func (d *sampleLog) missed() (pass uint64, sample int, some bool) {
	for pass := range d.complete {
		if d.trained[pass] == nil {
			return pass, 0, true
		}
		for sample, times := range d.trained[pass] {
			if times == 0 {
				return pass, sample, true
			}
		}
	}
	return 0, 0, false
}

// While peers crash and rejoin without state, passes keep completing, and each covers every sample.
func TestEverySampleIsTrainedInEveryPass(t *testing.T) {
	testkit.Numerical(t)
	property.Check(t, func(r *rapid.T) {
		root := rapid.Uint64().Draw(r, "seed")
		o := Options{
			Recipe: rapid.SampledFrom([]string{"quorum", "dpsgd", "auto"}).Draw(r, "recipe"), Share: ByShards,
			Shards: rapid.IntRange(1, 100).Draw(r, "shards"), Lease: Duration(rapid.IntRange(100, 50_000).Draw(r, "lease")),
		}
		configs := map[Peer]Config{}
		w := newNetwork(t, ring(6, 2), o, func(_ int, c *Config) {
			c.Pool = Pool{Samples: 300, Batch: rapid.IntRange(1, 20).Draw(r, "batch")}
			configs[c.Self] = *c
		})
		w.step = jitter(root, map[Peer]float64{"b": rapid.Float64Range(0.3, 10).Draw(r, "slow")})
		w.latency = delays(root, 1000)
		d := logSamples(w)
		for i := range rapid.IntRange(0, 5).Draw(r, "kills") {
			p := w.names[(i*5+1)%6]
			at := Time(rapid.IntRange(0, 60_000).Draw(r, "at"))
			w.call(at, func() { w.kill(p, 500) })
			if rapid.Bool().Draw(r, "back") {
				w.call(at+20_000, func() { w.revive(configs[p]) })
			}
		}
		w.run(100_000)
		before := len(d.complete)
		w.run(600_000)
		if len(d.complete) <= before {
			r.Fatalf("%d passes, and no more in 500 blocks; crashed: %v", before, w.dead)
		}
		if pass, sample, some := d.missed(); some {
			r.Fatalf("pass %d is complete without sample %d", pass, sample)
		}
	})
}

// revive restarts a killed peer without its state.
func (w *network) revive(c Config) {
	delete(w.dead, c.Self)
	c.Join, c.Connected = true, nil
	w.add(c)
	for _, n := range w.neighbours(c.Self) {
		if !w.dead[n] {
			w.at(w.now+1, n, Joined{Peer: c.Self})
			w.at(w.now+1, c.Self, Joined{Peer: n})
		}
	}
}

// With small shards, a pass runs at nearly the combined speed of all peers.
func TestPassRunsAtTheCombinedSpeed(t *testing.T) {
	testkit.Numerical(t)
	for _, factor := range []float64{1, 4, 10} {
		w := newNetwork(t, ring(6, 2), Options{Recipe: "swift", Share: ByShards, Shards: 100}, func(_ int, c *Config) {
			c.Pool = Pool{Samples: 3000, Batch: 5}
		})
		w.step = jitter(1, map[Peer]float64{"a": factor})
		d := logSamples(w)
		w.run(1_000_000)
		steps := float64(d.pool.Samples) / float64(d.pool.Batch)
		want := 1000 * steps / (5 + 1/factor)
		got := float64(d.complete[uint64(len(d.complete))]) / float64(len(d.complete))
		t.Logf("one %v times slower: a pass takes %.0f, its samples %.0f", factor, got, want)
		if got < want || got > 1.1*want {
			t.Errorf("one %v times slower: a pass takes %.0f, want %.0f and little more", factor, got, want)
		}
	}
}

// A message with an invalid lease changes nothing.
func TestInvalidLeasesAreIgnored(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, ring(4, 1), Options{Recipe: "quorum", Share: ByShards}, nil)
	w.run(10_000)
	m := w.peers["a"]
	before := m.State().Division.Rota
	for _, l := range []Leases{
		{Pass: 1, List: []Lease{{Shard: 3, Issued: 9}, {Shard: 64}}},
		{Pass: 1, List: []Lease{{Shard: -1}}},
		{Pass: 1, List: []Lease{{Shard: 5, Done: 17}}},
		{Pass: 1, List: []Lease{{Shard: 5, Done: -1}}},
		{Pass: 1, List: []Lease{{Shard: 5, Issued: 1<<20 + 1}}},
		{Pass: protocol.MaxLead + 2},
	} {
		m.Step(w.now, Received{From: "b", Message: l})
		if diff := cmp.Diff(before, m.State().Division.Rota); diff != "" {
			t.Errorf("%v is accepted: %s", l, diff)
		}
	}
	old := m.Step(w.now, Received{From: "b", Message: Leases{}})
	if len(old) != 1 || old[0] != (Ignored{From: "b", Reason: ReasonOldPass}) {
		t.Errorf("an old pass: %v", old)
	}
}
