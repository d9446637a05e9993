package consensus

import (
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// A flooding neighbour cannot grow its inbox beyond MaxAhead, and the oldest rounds are kept.
func TestFloodingNeighbourIsBounded(t *testing.T) {
	testkit.Numerical(t)
	for name, o := range variants() {
		w := newNetwork(t, ring(4, 1), o, func(_ int, c *Config) { c.MaxAhead = 8 })
		m := w.peers["a"]
		m.Step(0, Wake{})
		for i := range uint64(5000) {
			m.Step(Time(i), Received{From: "b", Message: Estimate{Round: i, Seq: i + 1, Params: []float32{1, 2}}})
			m.Step(Time(i), Received{From: "b", Message: Intent{Round: i, Include: i%2 == 0}})
			m.Step(Time(i), Received{From: "b", Message: Degree{Round: i, Active: int(i)}})
			m.Step(Time(i), Received{From: "b", Message: Established{Epoch: 3, Round: 1, U: "a", V: "b"}})
			m.Step(Time(i), Received{From: "b", Message: Done{Round: i % 7, Peer: "q"}})
			m.Step(Time(i), Received{From: "q", Message: Estimate{Epoch: 9, Seq: i, Params: []float32{1, 2}}})
		}
		if got := len(m.engine.Neighbour("b").Inbox); got > 8 {
			t.Errorf("%s: %d inbox entries, want at most 8", name, got)
		}
		if b := m.engine.Neighbour("b").Inbox; len(b) > 0 && o.Late != Abort && b[0].Round != 0 {
			t.Errorf("%s: the oldest round kept is %d, round 0 is still open", name, b[0].Round)
		}
	}
}

// Under any sequence of events, a machine does not panic, has at most one block in flight and modifies no input
// vector.
func TestAnyEventsInAnyOrder(t *testing.T) {
	for name, o := range variants() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			property.Check(t, func(r *rapid.T) {
				var script []byte
				for range rapid.IntRange(1, 300).Draw(r, "events") {
					script = append(script, rapid.Byte().Draw(r, "b"))
				}
				play(r, o, script)
			})
		})
	}
}

func FuzzMachine(f *testing.F) {
	f.Add(uint8(0), []byte("\x00\x01\x02\x03\x04\x05\x06\x07\x08\x09"))
	f.Add(uint8(4), []byte("hello, is there anybody out there? just step if you can hear me"))
	all := variants()
	names := slices.Sorted(maps.Keys(all))
	f.Fuzz(func(t *testing.T, which uint8, script []byte) {
		play(t, all[names[int(which)%len(names)]], script[:min(len(script), 1000)])
	})
}

// play builds a machine and drives it with a script.
func play(t rapid.TB, o Options, script []byte) {
	c := Config{
		Self: "a", Members: peerNames(4), Graph: ring(4, 1), Params: []float32{1, 2}, Options: o,
		Connected: []Peer{"b"}, SaveEvery: 20, Join: len(script)%5 == 0, Pool: Pool{Samples: 100, Batch: 3},
	}
	m, err := New(c)
	if len(script)%10 == 0 {
		m, err = Join(c, Snapshot{Round: 2, Params: []float32{2, 3}})
	}
	if err != nil {
		t.Fatal(err)
	}
	drive(t, m, 0, script)
}

// drive decodes a script into plausible events for a machine of two parameters, and checks the invariants.
func drive(t rapid.TB, m *Machine, now Time, script []byte) {
	at := func(i int) uint64 { return uint64(script[i%len(script)]) }
	flight := uint64(0)
	given := map[*float32][]float32{}
	for i := range script {
		now += Time(at(i+1) % 40)
		ev := playEvent(m, at, i, flight)
		if trained, ok := ev.(Trained); ok {
			given[unsafe.SliceData(trained.Params)] = append([]float32{}, trained.Params...)
			flight = 0 // answered
		}
		for _, e := range m.Step(now, ev) {
			switch e := e.(type) {
			case CancelTrain:
				flight = 0
			case Train:
				if flight != 0 {
					t.Fatalf("block %d was asked for while %d is in flight", e.Block, flight)
				}
				flight = e.Block
			}
			_ = e.String()
		}
		for first, want := range given {
			for k, f := range unsafe.Slice(first, len(want)) {
				if f != want[k] {
					t.Fatalf("an input vector was modified")
				}
			}
		}
		for _, f := range m.Params() {
			if math.IsNaN(float64(f)) {
				t.Fatalf("the estimate is %v", m.Params())
			}
		}
		if m.Wake() < 0 {
			t.Fatalf("wake at %d", m.Wake())
		}
	}
}

func playEvent(m *Machine, at func(int) uint64, i int, flight uint64) Event {
	who := peerNames(5)[at(i+2)%5]
	round := m.Round() + at(i+3)%4
	switch at(i) % 20 {
	case 0, 1, 2:
		return Trained{Block: flight, Params: []float32{float32(at(i + 4)), 1}, Steps: int(at(i+5) % 3)}
	case 3:
		return Joined{Peer: who}
	case 4:
		return Left{Peer: who}
	case 5:
		return Sent{To: who, Seq: at(i + 4)}
	case 6:
		return SendFailed{To: who, Seq: m.engine.Seq()}
	case 7:
		n := 2 + int(at(i+4)%4)
		return Rewired{Epoch: at(i + 5), Members: peerNames(n), Graph: ring(n, 1), Slow: []Peer{who}}
	case 8:
		return Received{From: who, Message: Intent{Round: round, Include: at(i+4)%2 == 0}}
	case 9:
		return Received{From: who, Message: Degree{Round: round, Active: int(at(i + 4))}}
	case 10:
		v := peerNames(5)[at(i+4)%5]
		return Received{From: who, Message: Established{
			Epoch: at(i+5) % 2, Cycle: at(i+6) % 3, Round: round, U: min(who, v), V: max(who, v),
		}}
	case 11:
		return Received{From: who, Message: Done{Round: round, Peer: peerNames(5)[at(i+4)%5], Gone: at(i+5)%2 == 0}}
	case 12:
		return MixTook{Duration: Duration(at(i + 4))}
	case 13:
		return Wake{}
	case 14:
		return Received{From: who, Message: Speed{
			Epoch: at(i+5) % 2, Peer: peerNames(5)[at(i+4)%5], Version: at(i + 6), StepTime: longTime(at(i+7), at(i+8)),
		}}
	case 15:
		return Received{From: who, Message: Leases{Epoch: at(i+5) % 2, Pass: at(i+4) % 4, List: []Lease{
			{Shard: int(at(i+6)) - 1, Issued: int(at(i + 7)), Holder: who, Done: int(at(i+8)) - 1}, {Shard: int(at(i + 9))},
		}}}
	}
	return Received{From: who, Message: playEstimate(at, i, round)}
}

// playEstimate decodes an estimate that package wire would accept.
func playEstimate(at func(int) uint64, i int, round uint64) Estimate {
	e := Estimate{
		Round: round, Seq: at(i + 4), StepTime: longTime(at(i+5), at(i+7)), Degree: int(at(i + 6)),
		Work: int(at(i+8) << (at(i+7) % 4 * 7)), Params: []float32{1, 0}, Last: at(i+9)%16 == 1,
	}
	if form := at(i + 10); form%2 == 1 {
		e.Base, e.Answer, e.Weight = at(i+11), at(i+12), float64(at(i+13))/64
		if form%4 == 1 {
			e.Extra = []float32{float32(at(i+14)) - 128, 1}
		}
		if form%8 == 3 {
			e.Params, e.Frame = nil, []byte{byte(at(i + 14)), byte(at(i + 15)), byte(at(i + 16)), byte(at(i + 17))}
		}
	}
	return e
}

// longTime decodes a non-negative duration of any magnitude.
func longTime(digits, size uint64) Duration {
	return Duration(digits << (size % 8 * 8) & math.MaxInt64)
}

func TestStepPanicsWhenTimeGoesBack(t *testing.T) {
	w := newNetwork(t, ring(2, 1), Options{Recipe: "quorum"}, nil)
	w.peers["a"].Step(5, Wake{})
	defer func() {
		if text, _ := recover().(string); !strings.Contains(text, "from 5 to 4") {
			t.Errorf("got %q", text)
		}
	}()
	w.peers["a"].Step(4, Wake{})
}

// No peer follows a neighbour that reports huge counters. The neighbour is mixed again once its counters are
// plausible.
func TestHugeCountersAreIgnored(t *testing.T) {
	testkit.Numerical(t)
	all := variants()
	all["shards"] = Options{Recipe: "quorum", Share: ByShards}
	all["speed"] = Options{Recipe: "dpsgd", Share: BySpeed}
	for name, o := range all {
		w := newNetwork(t, ring(4, 1), o, spread)
		w.step = jitter(1, nil)
		w.run(20_500)
		w.at(w.now, "a", Received{From: "b", Message: Estimate{
			Round: w.peers["b"].Round(), Seq: w.peers["b"].engine.Seq() + 1, Steps: math.MaxUint64, StepTime: math.MaxInt64,
			Degree: 1 << 20, Work: 1 << 30, Loss: math.MaxFloat32, Params: []float32{1, 2},
		}})
		for _, number := range []uint64{math.MaxUint64, math.MaxUint64 - 1, 1 << 41} {
			for _, message := range messagesWithCounter(number) {
				w.at(w.now, "a", Received{From: "b", Message: message})
			}
		}
		w.run(30_000)
		before := map[Peer]uint64{}
		for peer, m := range w.peers {
			before[peer] = w.rounds[peer]
			if m.Round() > 1000 {
				t.Errorf("%s: peer %s went to round %d", name, peer, m.Round())
			}
		}
		w.mixLog = nil
		w.run(100_000)
		for peer, m := range w.peers {
			if w.rounds[peer] < before[peer]+4 || m.Round() > 1000 {
				t.Errorf("%s: peer %s closed %d rounds after the forged messages and is in round %d",
					name, peer, w.rounds[peer]-before[peer], m.Round())
			}
		}
		met := false
		for edge, weight := range w.weights() {
			met = met || edge.from == "a" && edge.to == "b" && weight > 0
		}
		if !met && name != "local" {
			t.Errorf("%s: peer a does not mix with b any more", name)
		}
	}
}

// messagesWithCounter returns messages of every kind with the given round, cycle, version or pass.
func messagesWithCounter(number uint64) []Message {
	return []Message{
		Estimate{Round: number, Seq: 1 << 30, Steps: number, Params: []float32{1, 2}},
		Intent{Round: number, Include: true},
		Degree{Round: number, Active: 1 << 20},
		Established{Cycle: number, Round: number, U: "a", V: "b"},
		Established{Cycle: number, Round: 1, U: "c", V: "d"},
		Done{Round: number, Peer: "a"},
		Done{Round: number, Peer: "c"},
		Done{Round: number, Peer: "d", Gone: true},
		Speed{Peer: "a", Version: number, StepTime: 1},
		Speed{Peer: "d", Version: number, StepTime: 1},
		Leases{Pass: number},
		Leases{Pass: 1, List: []Lease{{Issued: math.MaxInt, Holder: "d"}}},
	}
}
