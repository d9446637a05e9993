package consensus

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/engine"
)

// sends returns the receivers of estimate seq.
func sends(effects []Effect, seq uint64) []Peer {
	var to []Peer
	for _, e := range effects {
		if s, ok := e.(Send); ok {
			if estimate, ok := s.Message.(Estimate); ok && estimate.Seq == seq {
				to = append(to, s.To)
			}
		}
	}
	return to
}

// The send time ends with the last successful copy of a publish.
func TestSendTime(t *testing.T) {
	for name, c := range map[string]struct {
		events []Event
		at     []Time
		want   Duration
	}{
		"all": {
			[]Event{sent("b", 1), sent("c", 1), sent("d", 1), sent("e", 1)}, []Time{1010, 1020, 1030, 1040}, 40,
		},
		"not yet": {[]Event{sent("b", 1), sent("c", 1), sent("d", 1)}, []Time{1010, 1020, 1030}, 0},
		"twice": {
			[]Event{sent("b", 1), sent("b", 1), sent("c", 1), sent("d", 1)}, []Time{1010, 1020, 1030, 1040}, 0,
		},
		"one failed": {
			[]Event{sent("b", 1), sent("c", 1), sent("d", 1), failed("e", 1)}, []Time{1, 2, 3, 9000}, 3,
		},
		"all failed": {[]Event{failed("b", 1), failed("c", 1), failed("d", 1), failed("e", 1)}, nil, 0},
		"one left": {
			[]Event{sent("b", 1), sent("c", 1), sent("d", 1), Left{Peer: "e"}}, []Time{1010, 1020, 1030, 9000}, 30,
		},
		"not its own": {[]Event{sent("b", 2), sent("x", 1), failed("b", 7)}, nil, 0},
	} {
		m := published(t, Options{Recipe: "pulse"})
		for i, ev := range c.events {
			at := Time(1001 + i)
			if i < len(c.at) {
				at = c.at[i]
				if at < 1000 {
					at += 1000
				}
			}
			m.Step(at, ev)
		}
		if m.State().Send != c.want {
			t.Errorf("%s: %d, want %d", name, m.State().Send, c.want)
		}
	}
}

func TestPulseSkipsWhileTheUplinkIsBusy(t *testing.T) {
	m := published(t, Options{Recipe: "pulse"})
	if !m.engine.Any((*engine.Neighbour).Busy) {
		t.Fatal("four sends are pending and the uplink is not busy")
	}
	for _, p := range peerNames(5)[1:] {
		deliver(m, 1010, p)
	}
	effects := m.Step(2000, Trained{Block: 2, Params: []float32{2}, Steps: 1})
	if len(sends(effects, 2)) != 0 || m.engine.Seq() != 1 {
		t.Error("published although the uplink was busy")
	}
	for _, p := range []Peer{"b", "c", "d"} {
		m.Step(2000, Sent{To: p, Seq: 1})
	}
	m.Step(2000, SendFailed{To: "e", Seq: 1})
	if m.engine.Any((*engine.Neighbour).Busy) {
		t.Error("all sends are resolved and the uplink is busy")
	}
	m.Step(2500, Wake{})
	effects = m.Step(3000, Trained{Block: 3, Params: []float32{3}, Steps: 1})
	if got := sends(effects, 2); !slices.Equal(got, peerNames(5)[1:]) {
		t.Errorf("the next publish went to %v", got)
	}
}

// Recipe quorum publishes on a busy uplink and lets newer estimates replace queued ones; dpsgd does not replace.
func TestQuorumReplacesQueuedEstimates(t *testing.T) {
	m := published(t, Options{Recipe: "quorum"})
	deliver(m, 1010, "b")
	deliver(m, 1010, "c")
	for _, e := range m.Step(2000, Trained{Block: 2, Params: []float32{2}, Steps: 1}) {
		if s, ok := e.(Send); ok && !s.Replace {
			t.Errorf("%s lacks Replace", s)
		}
	}
	m.Step(2010, SendFailed{To: "b", Seq: 1}) // replaced by the newer one
	if m.Wake() != Never {
		t.Error("a replaced estimate is retried")
	}
	if !m.engine.Neighbour("b").Busy() {
		t.Error("not busy although the newer estimate is pending")
	}
	m.Step(2020, Sent{To: "b", Seq: 2})
	if m.engine.Neighbour("b").Busy() {
		t.Error("busy although the newer estimate was sent")
	}
	m = newNetwork(t, ring(5, 2), Options{Recipe: "dpsgd"}, nil).peers["a"]
	m.Step(0, Wake{})
	for _, e := range m.Step(1000, Trained{Block: 1, Params: m.Params(), Steps: 1}) {
		if s, ok := e.(Send); ok && s.Replace {
			t.Errorf("%s must arrive: its round waits for it", s)
		}
	}
}

// A failed send is retried after a delay until it succeeds or the neighbour leaves.
func TestLostEstimatesAreRetriedWithPauses(t *testing.T) {
	m := published(t, Options{Recipe: "dpsgd"})
	at := Time(1000)
	for range 3 {
		m.Step(at, SendFailed{To: "c", Seq: 1})
		wake := m.Wake()
		if wake < at+Time(Second/10) || wake == Never {
			t.Fatalf("failed at %d, tried again at %d", at, wake)
		}
		if got := sends(m.Step(wake-1, Wake{}), 1); got != nil {
			t.Errorf("tried before the pause was over: %v", got)
		}
		if got := sends(m.Step(wake, Wake{}), 1); !slices.Equal(got, []Peer{"c"}) {
			t.Errorf("tried %v, want only c", got)
		}
		at = wake
	}
	m.Step(at, Sent{To: "c", Seq: 1})
	if m.Wake() != Never {
		t.Error("a successful send is retried")
	}
	m.Step(at, SendFailed{To: "b", Seq: 1})
	m.Step(at, Left{Peer: "b"})
	if m.Wake() != Never {
		t.Error("tries to send to a neighbour that left")
	}
}

// Effects come in an order that drivers may rely on: publish, then the recipe's messages, then the mix,
// then Save, then the next Train.
func TestOrderOfEffects(t *testing.T) {
	rank := func(e Effect) int {
		switch e := e.(type) {
		case Send:
			if _, ok := e.Message.(Estimate); ok {
				return 1
			}
			return 3
		case Published:
			return 2
		case Lost, Mixed:
			return 4
		case Save:
			return 5
		case Train:
			return 6
		}
		return 0
	}
	all := variants()
	delete(all, "dasgd") // it publishes after the mix
	for name, o := range all {
		w := newNetwork(t, ring(5, 1), o, func(_ int, c *Config) { c.SaveEvery = 1 })
		w.check = func(p Peer, _ *Machine, ev Event, effects []Effect) {
			if _, ok := ev.(Trained); !ok {
				return
			}
			last := 0
			for _, e := range effects {
				if r := rank(e); r > 0 {
					if r < last {
						t.Errorf("%s: %s comes too late in %v", name, e, effects)
					}
					last = r
				}
			}
		}
		w.run(20_000)
	}
}

func sent(to Peer, seq uint64) Event   { return Sent{To: to, Seq: seq} }
func failed(to Peer, seq uint64) Event { return SendFailed{To: to, Seq: seq} }
