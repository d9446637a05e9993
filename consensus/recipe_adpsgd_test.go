package consensus

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
)

// As in the paper, both partners end an exchange at their average.
func TestExchangeAveragesAPair(t *testing.T) {
	w := newNetwork(t, ring(2, 1), Options{Recipe: "adpsgd"}, spread)
	w.step = func(p Peer, _ uint64) Duration { return map[Peer]Duration{"a": 1000, "b": 50_000}[p] }
	w.run(1005)
	if a, b := w.peers["a"].Params(), w.peers["b"].Params(); a[0] != 0 || b[0] != 1 {
		t.Fatalf("moved before anything arrived: %v, %v", a, b)
	}
	w.run(1500)
	for _, p := range w.names {
		if x := w.peers[p].Params(); x[0] != 0.5 || x[1] != 8.5 {
			t.Errorf("%s has %v, the average is [0.5 8.5]", p, x)
		}
	}
}

// The two moves of an exchange cancel under any timing, so only updates move the mean.
func TestExchangesKeepTheMean(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		o := Options{Recipe: "adpsgd", RateCap: 1, TimeoutFactor: 1000} // no answer is too late
		w := newNetwork(t, randomGraph(root, n), o, func(i int, c *Config) {
			spread(i, c)
			c.Seed = root
		})
		w.step = jitter(root, map[Peer]float64{"b": rapid.Float64Range(0.2, 8).Draw(r, "slow")})
		w.latency = delays(root, rapid.IntRange(1, 5000).Draw(r, "delay"))
		learned, midBlock := 0.0, 0
		w.learn = func(_ Peer, x []float32, _ int) {
			x[0] += 0.25
			learned += 0.25 / float64(n)
		}
		w.check = func(_ Peer, _ *Machine, _ Event, effects []Effect) {
			for _, e := range effects {
				if m, ok := e.(Mixed); ok && m.MidBlock {
					midBlock++
				}
			}
		}
		before := mean(w)
		w.last = 20
		w.run(1_000_000)
		after := mean(w)
		if math.Abs(after[0]-before[0]-learned) > 1e-4*(1+learned) || math.Abs(after[1]-before[1]) > 1e-4 {
			r.Fatalf("the mean went from %v to %v, learned was %v", before, after, learned)
		}
		if midBlock < 2*n {
			r.Fatalf("%d mixes by %d peers in 20 blocks", midBlock, n)
		}
	})
}

// Simultaneous requests on a triangle would deadlock the paper's algorithm, which needs a bipartite graph.
func TestExchangesDoNotDeadlock(t *testing.T) {
	w := newNetwork(t, ring(3, 1), Options{Recipe: "adpsgd"}, spread)
	w.latency = func(Peer, Peer) Duration { return 1700 } // longer than a block
	w.check = func(p Peer, m *Machine, _ Event, effects []Effect) {
		for _, e := range effects {
			if mixed, ok := e.(Mixed); ok && mixed.Waited > 0 {
				t.Errorf("%s waited", p)
			}
		}
	}
	w.run(100_000)
	for _, p := range w.names {
		if w.peers[p].Round() < 99 {
			t.Errorf("%s closed %d rounds in 100 blocks", p, w.peers[p].Round())
		}
		if x := w.peers[p].Params(); math.Abs(float64(x[0])-5.0/3) > 1e-3 {
			t.Errorf("%s has %v, the average is 1.667", p, x)
		}
	}
}

// exchanging returns peer a after it has sent request 1 to b at time 1000.
func exchanging(t *testing.T) *Machine {
	t.Helper()
	m, err := New(Config{
		Self: "a", Members: peerNames(2), Graph: ring(2, 1), Params: []float32{0},
		Options: Options{Recipe: "adpsgd"}, Connected: []Peer{"b"},
	})
	if err != nil {
		t.Fatal(err)
	}
	m.Step(0, Wake{})
	if got := countRequests(m.Step(1000, Trained{Block: 1, Params: []float32{4}, Steps: 1})); got != 1 {
		t.Fatalf("sent %d requests, want 1", got)
	}
	return m
}

func countRequests(effects []Effect) int {
	count := 0
	for _, e := range effects {
		if s, ok := e.(Send); ok && isRequest(s) {
			count++
		}
	}
	return count
}

func isRequest(s Send) bool {
	e := s.Message.(Estimate)
	return e.Answer == 0 && e.Weight > 0
}

// The next request is sent only after the open one is answered, fails or times out.
func TestOneRequestIsOpenAtATime(t *testing.T) {
	received := Estimate{Seq: 1, Answer: 1, Weight: requestWeight, StepTime: 1000, Params: []float32{8}}
	answer := Received{From: "b", Message: received}
	for name, c := range map[string]struct {
		before []Event
		block  uint64 // at whose end the next exchange begins
	}{
		"nothing happens": {nil, 21},
		"answered":        {[]Event{answer}, 2},
		"lost":            {[]Event{SendFailed{To: "b", Seq: 1}}, 2},
		"link down":       {[]Event{Left{Peer: "b"}, Joined{Peer: "b"}}, 2},
	} {
		m := exchanging(t)
		for _, ev := range c.before {
			m.Step(1500, ev)
		}
		block := uint64(2)
		for countRequests(m.Step(Time(1000*block), Trained{Block: block, Params: []float32{4}, Steps: 1})) == 0 &&
			block < 99 {
			block++
		}
		if block != c.block {
			t.Errorf("%s: asks again at the end of block %d, want %d", name, block, c.block)
		}
	}
	m := exchanging(t)
	m.Step(1500, answer)
	if m.Params()[0] != 6 {
		t.Errorf("after the answer: %v", m.Params())
	}
	if effects := m.Step(1600, answer); effects[0].(Ignored).Reason != ReasonNoExchange || m.Params()[0] != 6 {
		t.Errorf("an answer counts twice: %v", effects)
	}
	if m.Step(2000, Trained{Block: 2, Params: []float32{5}, Steps: 1}); m.Params()[0] != 7 {
		t.Errorf("an update of 1 after the answer gives %v, want 7", m.Params())
	}
}

// A request is answered once, with the estimate before the move. The weight is halved here, because the peer's own
// request is open.
func TestPartnersAnswerOnce(t *testing.T) {
	m := exchanging(t)
	request := Received{From: "b", Message: Estimate{Seq: 3, Weight: requestWeight, StepTime: 1000, Params: []float32{8}}}
	effects := m.Step(1500, request)
	s, ok := effects[0].(Send)
	if e, _ := s.Message.(Estimate); !ok || e.Answer != 3 || e.Params[0] != 4 || e.Weight != 0.25 || m.Params()[0] != 5 {
		t.Errorf("answered %v and has %v", effects, m.Params())
	}
	for name, ev := range map[string]Event{
		"again":      request,
		"older":      Received{From: "b", Message: Estimate{Seq: 2, Weight: requestWeight, Params: []float32{8}}},
		"no request": Received{From: "b", Message: Estimate{Seq: 4, Params: []float32{8}}},
	} {
		if m.Step(1600, ev); m.Params()[0] != 5 {
			t.Errorf("%s: moved to %v", name, m.Params())
		}
	}
}

// A joining peer answers a request so that neither partner moves.
func TestJoiningPeerEchoesRequests(t *testing.T) {
	m, err := New(Config{
		Self: "a", Members: peerNames(3), Graph: ring(3, 1), Params: []float32{0}, Join: true,
		Options: Options{Recipe: "adpsgd"}, Connected: []Peer{"b", "c"},
	})
	if err != nil {
		t.Fatal(err)
	}
	m.Step(0, Wake{})
	effects := m.Step(10, Received{From: "b", Message: Estimate{Seq: 3, Weight: requestWeight, Params: []float32{8}}})
	if e, _ := effects[0].(Send).Message.(Estimate); e.Answer != 3 || e.Params[0] != 8 {
		t.Errorf("answered %v", effects)
	}
	m.Step(20, Received{From: "c", Message: Estimate{Seq: 1, Params: []float32{4}}})
	if m.Params()[0] != 6 {
		t.Errorf("starts from %v, its neighbours' average is 6", m.Params())
	}
}

// A constant step is biased towards fast peers. A step in proportion to slowness is not.
func TestRateScalingRemovesBias(t *testing.T) {
	constant := settledMean(t, Options{Recipe: "adpsgd", RateCap: 1}, 4)
	capped := settledMean(t, Options{Recipe: "adpsgd"}, 4)
	if constant > 0.4 {
		t.Errorf("a constant step settles at %.3f, want about 0.29: 6/4 updates of 5 + 1/4", constant)
	}
	if math.Abs(capped-1) > 0.1 {
		t.Errorf("1/rate settles at %.3f, the optimum is 1", capped)
	}
}

// Every estimate stays a convex combination of the initial ones, even with concurrent requests.
func TestExchangesStayInTheConvexHull(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 6).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		recipe := rapid.SampledFrom([]string{"adpsgd", "noloco"}).Draw(r, "recipe")
		w := newNetwork(t, randomGraph(root, n), Options{Recipe: recipe, OuterMoment: 1e-9}, func(i int, c *Config) {
			spread(i, c)
			c.Seed = root
		})
		if delay := rapid.IntRange(0, 5000).Draw(r, "delay"); delay > 0 { // 0: all requests are simultaneous
			w.latency = delays(root, delay)
		}
		largest := float32((n - 1) * (n - 1))
		w.check = func(p Peer, m *Machine, _ Event, _ []Effect) {
			if x := m.Params()[0]; x < -1e-3 || x > largest+1e-3 {
				r.Fatalf("%s has %v, all began between 0 and %v", p, x, largest)
			}
		}
		w.run(50_000)
	})
}

func TestSimultaneousRequestsAverage(t *testing.T) {
	w := newNetwork(t, ring(2, 1), Options{Recipe: "adpsgd"}, spread)
	w.run(1500)
	for _, p := range w.names {
		if x := w.peers[p].Params(); x[0] != 0.5 || x[1] != 8.5 {
			t.Errorf("%s has %v, the average is [0.5 8.5]", p, x)
		}
	}
}

// requestWeight is the Weight of a request.
const requestWeight = 0.5
