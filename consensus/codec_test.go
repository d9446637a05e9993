package consensus

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// quadratic is a network of eight peers, each with a quadratic loss around its own point.
type quadratic struct {
	*network
	options Options
	points  map[Peer][]float32
	best    []float64 // the optimum: the mean of the points
	bytes   map[bool]int
	frames  map[bool]int // by whether they are encoded
}

const quadraticSize = 512

func newQuadratic(t *testing.T, o Options, rate float32) *quadratic {
	t.Helper()
	p := &quadratic{
		points: map[Peer][]float32{}, best: make([]float64, quadraticSize), bytes: map[bool]int{}, frames: map[bool]int{},
	}
	p.network = newNetwork(t, ring(8, 2), Options{}, func(_ int, c *Config) { c.Params = make([]float32, quadraticSize) })
	p.options = recipe.Complete(o)
	p.rebuild(p.options, nil)
	for _, name := range p.names {
		random := seed.Stream(1, "point", string(name))
		points := make([]float32, quadraticSize)
		for i := range points {
			points[i] = 2*random.Float32() - 1
			p.best[i] += float64(points[i]) / 8
		}
		p.points[name] = points
	}
	p.step = jitter(3, nil)
	p.learn = towards(rate, p.points)
	p.check = func(_ Peer, _ *Machine, _ Event, effects []Effect) { p.countSent(effects) }
	return p
}

// countSent counts the sent estimates and their bytes.
func (p *quadratic) countSent(effects []Effect) {
	for _, e := range effects {
		if send, ok := e.(Send); ok {
			if e, ok := send.Message.(Estimate); ok {
				p.frames[e.Frame != nil]++
				p.bytes[e.Frame != nil] += len(e.Frame) + 4*len(e.Params)
			}
		}
	}
}

// squaredError returns the mean squared distance of the parameters from the optimum.
func (p *quadratic) squaredError() float64 {
	sum := 0.0
	for _, name := range p.names {
		for i, v := range p.peers[name].Params() {
			d := float64(v) - p.best[i]
			sum += float64(d * d)
		}
	}
	if sum /= 8 * quadraticSize; math.IsNaN(sum) {
		return math.Inf(1)
	}
	return sum
}

// settled runs the network and returns the mean of squaredError over the second half of the run.
func (p *quadratic) settled(until Time) float64 {
	sum, count := 0.0, 0
	for at := until / 2; at <= until; at += until / 40 {
		p.run(at)
		sum, count = sum+p.squaredError(), count+1
	}
	return sum / float64(count)
}

func coded(recipe string, c vec.Codec) Options { return Options{Recipe: recipe, Codec: c} }

// Each codec stays within its bytes per value, and only the first estimate on a link is sent in full.
func TestFramesAreSmall(t *testing.T) {
	for kind, most := range map[vec.CodecKind]float64{
		vec.BF16: 2, vec.Int8: 1.02, vec.TopK: 0.61, vec.Slim: 0.45, vec.Fragment: 1.01,
	} {
		p := newQuadratic(t, coded("quorum", vec.Codec{Kind: kind}), 0.05)
		p.run(100_000)
		if each := float64(p.bytes[true]) / float64(p.frames[true]) / quadraticSize; each > most {
			t.Errorf("%s: %.3f bytes per value, want at most %.2f", kind, each, most)
		}
		if p.frames[false] > 32 {
			t.Errorf("%s: %d full estimates on 32 links, and %d frames", kind, p.frames[false], p.frames[true])
		}
	}
}

// Every codec converges as well as dense estimates with the same gamma, so only the smaller gamma has a cost.
func TestCodecsReachTheOptimum(t *testing.T) {
	testkit.Study(t)
	const until, rate = 400_000, 0.02
	for _, c := range []vec.Codec{
		{Kind: vec.BF16},
		{Kind: vec.Int8},
		{Kind: vec.TopK},
		{Kind: vec.TopK, Keep: 0.05},
		{Kind: vec.Slim},
		{Kind: vec.Fragment},
		{Kind: vec.Fragment, Parts: 8},
	} {
		o := Options{Recipe: "quorum", Momentum: 0.5, Codec: c, Gamma: codec.DefaultGamma(c.WithDefaults())}
		got := newQuadratic(t, o, rate).settled(until)
		o.Codec = vec.Codec{}
		dense := newQuadratic(t, o, rate).settled(until)
		if got > 1.2*dense {
			t.Errorf("%+v: settles %.3g from the optimum, dense with gamma %v %.3g", c, got, o.Gamma, dense)
		}
	}
}

// Sparse codecs diverge with a gamma that Compose refuses, and converge with the largest that it accepts.
func TestSparseCodecsNeedASmallGamma(t *testing.T) {
	testkit.Study(t)
	for _, c := range []struct {
		codec vec.Codec
		gamma float64
	}{
		{vec.Codec{Kind: vec.TopK}, 0.8}, {vec.Codec{Kind: vec.Slim}, 1}, {vec.Codec{Kind: vec.Fragment}, 0.5},
	} {
		o := Options{Recipe: "quorum", Codec: c.codec, Gamma: c.gamma}
		if _, err := Compose(o, nil); err == nil || !strings.Contains(err.Error(), "gamma") {
			t.Errorf("%+v with gamma %v: %v", c.codec, c.gamma, err)
		}
		if got := newQuadratic(t, o, 0.02).settled(400_000); got < 1 {
			t.Errorf("%+v with gamma %v settles %.3g from the optimum although it is refused", c.codec, c.gamma, got)
		}
		o.Gamma, o.Momentum = codec.MaxGamma(c.codec.WithDefaults()), 0.5
		if _, err := Compose(o, nil); err != nil {
			t.Error(err)
		}
		if got := newQuadratic(t, o, 0.02).settled(400_000); got > 0.02 {
			t.Errorf("%+v with gamma %v settles %.3g from the optimum although it is accepted", c.codec, o.Gamma, got)
		}
	}
}

// uncheckedBase applies each frame to the latest replica, as if the link lost nothing.
type uncheckedBase struct{ engine.Link }

func (b *uncheckedBase) Encode(m *engine.Machine, n *engine.Neighbour) (Estimate, bool) {
	e, _ := b.Link.Encode(m, n)
	b.Resolve(m, n, e.Seq, true)
	return e, true
}

func (b *uncheckedBase) Decode(m *engine.Machine, n *engine.Neighbour, e Estimate) (Estimate, string) {
	if n.Replica.Seq > 0 {
		e.Base = n.Replica.Seq
	}
	return b.Link.Decode(m, n, e)
}

// Silently losing 5% of the frames is harmless only because each frame names its base.
func TestSilentLossDoesNotAccumulate(t *testing.T) {
	testkit.Numerical(t)
	const until = 400_000
	run := func(o Options, naive bool) float64 {
		p := newQuadratic(t, o, 0.02)
		random := seed.Stream(5, "loss")
		p.loseSilently = func(Peer, Peer) bool { return random.Float64() < 0.05 }
		if naive {
			p.rebuild(p.options, func(_ Peer, to *engine.Policy) { to.Link = &uncheckedBase{to.Link} })
		}
		return p.settled(until)
	}
	codecs := []vec.Codec{{Kind: vec.Int8}, {Kind: vec.TopK}, {Kind: vec.Slim}, {Kind: vec.Fragment}}
	for _, c := range testkit.Scale(codecs[:1], codecs) {
		o := Options{Recipe: "quorum", Momentum: 0.5, Codec: c, Gamma: codec.DefaultGamma(c.WithDefaults())}
		exact := newQuadratic(t, o, 0.02).settled(until)
		if got := run(o, false); got > 1.2*exact {
			t.Errorf("%s: 5 %% lost settles %.3g from the optimum, none lost %.3g", c.Kind, got, exact)
		}
		if got := run(o, true); c.Kind == vec.Int8 && got < 10*exact {
			t.Errorf("%s: without base checks it settles %.3g from the optimum, without loss %.3g", c.Kind, got, exact)
		}
	}
}

// Under reported and silent losses, every replica equals what its sender expects the receiver to decode.
func TestReplicasMatchTheSender(t *testing.T) {
	kinds := []vec.CodecKind{vec.BF16, vec.Int8, vec.TopK, vec.Slim, vec.Fragment}
	property.Check(t, func(r *rapid.T) {
		o := coded(rapid.SampledFrom([]string{"quorum", "pulse", "swift", "dasgd"}).Draw(r, "recipe"),
			vec.Codec{Kind: rapid.SampledFrom(kinds).Draw(r, "codec")})
		w := newNetwork(t, ring(4, 1), o, func(_ int, c *Config) { c.Params = make([]float32, 40) })
		random := seed.Stream(rapid.Uint64().Draw(r, "seed"), "loss")
		lost := func(Peer, Peer) bool { return random.Float64() < 0.1 }
		if w.lose = lost; rapid.Bool().Draw(r, "silent") {
			w.loseSilently = lost
		}
		w.latency = delays(random.Uint64(), rapid.IntRange(1, 3000).Draw(r, "delay"))
		w.learn = func(_ Peer, x []float32, _ int) {
			for i := range x {
				x[i] += random.Float32() - 0.4
			}
		}
		sent := map[[2]Peer]map[uint64][]float32{}
		w.check = func(p Peer, m *Machine, _ Event, _ []Effect) {
			s := m.State()
			for i, n := range m.engine.Neighbours() {
				out, in := [2]Peer{p, n.Name}, [2]Peer{n.Name, p}
				if track := s.Neighbours[i].Track; track != nil {
					if sent[out] == nil {
						sent[out] = map[uint64][]float32{}
					}
					for _, v := range track.Flying {
						sent[out][v.Seq] = s.Vectors[fmt.Sprintf("flying/%s/%d", n.Name, v.Seq)]
					}
				}
				if seq := n.Replica.Seq; seq > 0 && !slices.Equal(n.Replica.Params, sent[in][seq]) {
					r.Fatalf("%s has a replica of %s that differs from publish %d", p, n.Name, seq)
				}
			}
		}
		w.run(60_000)
		for name, m := range w.peers {
			if m.Round() < 5 {
				r.Fatalf("%s is still in round %d", name, m.Round())
			}
		}
	})
}

// A publish is encoded once for all neighbours that keep up, wherever a slow one comes in their order.
func TestPublishIsEncodedOnce(t *testing.T) {
	for _, kind := range []vec.CodecKind{vec.Dense, vec.BF16, vec.Int8, vec.TopK} {
		for _, serial := range []bool{false, true} {
			o := coded("swift", vec.Codec{Kind: kind})
			w := newNetwork(t, ring(7, 3), o, func(_ int, c *Config) { c.SerialCodec = serial })
			count := 0
			w.lose = func(from, to Peer) bool { // the link to d falls behind and has other bases
				if from != "a" || to != "d" {
					return false
				}
				count++
				return count%3 == 0
			}
			publishes, encodings := 0, map[any]bool{} // by the address of the payload
			w.check = func(p Peer, _ *Machine, _ Event, effects []Effect) {
				for _, effect := range effects {
					send, _ := effect.(Send)
					e, ok := send.Message.(Estimate)
					if !ok || p != "a" || send.To == "d" {
						continue
					}
					if e.Frame != nil {
						encodings[&e.Frame[0]] = true
					} else {
						encodings[&e.Params[0]] = true
					}
					if send.To == "b" {
						publishes++
					}
				}
			}
			w.run(20_000)
			if publishes < 10 || len(encodings) != publishes {
				t.Errorf("codec %q, serial %t: %d encodings for %d publishes", kind, serial, len(encodings), publishes)
			}
		}
	}
}

func TestPulseWarnsOfCodecSlim(t *testing.T) {
	w := compose(t, coded("pulse", vec.Codec{Kind: vec.Slim})).Warnings
	if len(w) != 1 || w[0].ID != "W015 slim-misses-target" {
		t.Errorf("the warnings are %v", w)
	}
	if w := compose(t, coded("pulse", vec.Codec{Kind: vec.Int8})).Warnings; w != nil {
		t.Errorf("with int8 the warnings are %v", w)
	}
}
