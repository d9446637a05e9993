package consensus

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// Replaying a peer's logged events on a new machine reproduces its effects.
func TestReplayOfALog(t *testing.T) {
	testkit.Numerical(t)
	for name, o := range variants() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newNetwork(t, ring(6, 2), o, spread)
			w.step = jitter(4, map[Peer]float64{"d": 5})
			w.learn = towards(0.2, map[Peer][]float32{"a": {5, 5}, "d": {-5, 1}})
			w.call(20_000, func() { w.kill("f", 300) })
			w.logging = true
			w.run(60_000)
			m, err := New(w.configs["d"])
			if err != nil {
				t.Fatal(err)
			}
			replay(t, m, w.log, "d")
		})
	}
}

func replay(t *testing.T, m *Machine, log []string, peer Peer) {
	t.Helper()
	var effects []string
	for _, line := range log {
		stamp, rest, _ := strings.Cut(line, " ")
		who, rest, _ := strings.Cut(rest, " ")
		direction, what, _ := strings.Cut(rest, " ")
		if Peer(who) != peer {
			continue
		}
		if direction == ">" {
			if len(effects) == 0 || effects[0] != what {
				t.Fatalf("at %s the log has %q, the replay %q", stamp, what, effects)
			}
			effects = effects[1:]
			continue
		}
		if len(effects) > 0 {
			t.Fatalf("at %s the replay does more than the log: %q", stamp, effects)
		}
		ev, err := ParseEvent(what)
		if err != nil {
			t.Fatal(err)
		}
		at, err := ParseEvent("mix-took duration=" + stamp)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range m.Step(Time(at.(MixTook).Duration), ev) {
			effects = append(effects, e.String())
		}
	}
}

func BenchmarkStep(b *testing.B) {
	for _, recipe := range []string{"auto", "pulse", "quorum", "dpsgd", "dybw"} {
		b.Run(recipe, func(b *testing.B) {
			w := newNetwork(b, ring(16, 2), Options{Recipe: recipe}, nil)
			w.step = jitter(1, map[Peer]float64{"d": 10})
			var all []struct {
				at Time
				ev Event
			}
			c := w.configs["d"]
			w.check = func(p Peer, _ *Machine, ev Event, _ []Effect) {
				if p == "d" {
					all = append(all, struct {
						at Time
						ev Event
					}{w.now, ev})
				}
			}
			w.run(2_000_000)
			b.ReportAllocs()
			events := 0
			for b.Loop() {
				m, err := New(c)
				if err != nil {
					b.Fatal(err)
				}
				for _, e := range all {
					m.Step(e.at, e.ev)
				}
				events += len(all)
			}
			b.ReportMetric(float64(events)/b.Elapsed().Seconds(), "events/s")
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(events), "ns/event")
		})
	}
}
