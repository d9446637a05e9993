package observe

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestProgressFormat(t *testing.T) {
	t.Parallel()
	for want, p := range map[string]Progress{
		"step 7":                              {Step: 7},
		"step 4000 of 4000 (100 %)":           {Step: 4000, Total: 4000},
		"step 3999 of 4000 (99 %)   1 s left": {Step: 3999, Total: 4000, Remaining: 0.01},
		"step 1200 of 4000 (30 %)   2 min 10 s left   speed-up 3.1x": {
			Step: 1200, Total: 4000, Remaining: 130, Speedup: 3.14,
		},
		"step 0 of 9 (0 %)   1 h 1 min left": {Total: 9, Remaining: 3700},
		"step 0 of 9 (0 %)   2 d 3 h left":   {Total: 9, Remaining: 51 * 3600},
	} {
		if got := p.Position() + p.Pace(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestProgressIsServed(t *testing.T) {
	t.Parallel()
	metrics := NewMetrics(BuildInfo{})
	meter := NewMeter(MeterConfig{Source: virtual(), Metrics: metrics})
	meter.SetProgress(Progress{Step: 3, Gain: 1})
	if n := testutil.CollectAndCount(metrics.progress.remaining); n != 0 {
		t.Errorf("an unknown remaining time has %d series", n)
	}
	meter.SetProgress(Progress{Step: 30, Total: 100, Remaining: 20, Speedup: 2.5, Gain: 3, CombinedSpeed: 4, Interval: 12})
	g := metrics.progress
	if got := [...]float64{
		testutil.ToFloat64(g.step), testutil.ToFloat64(g.total), testutil.ToFloat64(g.remaining),
		testutil.ToFloat64(g.speedup), testutil.ToFloat64(g.gain), testutil.ToFloat64(g.speed),
		testutil.ToFloat64(g.interval),
	}; got != [...]float64{30, 100, 20, 2.5, 3, 4, 12} {
		t.Errorf("the metrics are %v", got)
	}
	if problems, err := testutil.GatherAndLint(metrics.Registry()); len(problems) > 0 || err != nil {
		t.Errorf("%v, %v", problems, err)
	}
	var received State
	var text strings.Builder
	encoded, err := json.Marshal(meter.State(0))
	if err != nil || json.Unmarshal(encoded, &received) != nil || received.Print(&text) != nil ||
		!strings.Contains(text.String(), "progress   step 30 of 100 (30 %)   20 s left   speed-up 2.5x\n"+
			"gain       3.00   combined speed 4.0x   12.0 steps per exchange\n") {
		t.Errorf("%s prints as\n%s", encoded, &text)
	}
}

func TestAFinishedPeerKeepsItsRowUntilItReturns(t *testing.T) {
	t.Parallel()
	meter := NewMeter(MeterConfig{Source: virtual()})
	meter.SetFinished("b", "bee", 9)
	meter.Emit(0, Straggler{Peer: "b"})
	meter.Emit(0, Member{Change: "leave", Peer: "b"})
	if rows := meter.State(0).Peers; len(rows) != 1 || rows[0].Status != Finished || rows[0].Name != "bee" {
		t.Errorf("the table is %+v", rows)
	}
	if meter.Emit(0, Link{Peer: "b", Up: true}); meter.HasFinished("b") {
		t.Error("a peer that has linked again counts as finished")
	}
	meter.SetProgress(Progress{Step: 9, Total: 9})
	if meter.Emit(0, Member{Change: "leave", Peer: "b"}); !meter.HasFinished("b") {
		t.Error("a peer that leaves at the end of the run does not count as finished")
	}
}

// The last summary of a finished peer can arrive after it has left.
func TestTheRowsOfDepartedPeersAreBounded(t *testing.T) {
	t.Parallel()
	meter := NewMeter(MeterConfig{Source: virtual()})
	for i := range 2 * maxFinished {
		peer := strconv.Itoa(i)
		meter.UpdatePeer(peer, func(*PeerState) {})
		meter.Emit(0, Member{Change: "leave", Peer: peer})
		meter.SetFinished(peer, "", 9)
	}
	if rows := len(meter.State(0).Peers); rows != maxFinished {
		t.Errorf("%d rows, want %d", rows, maxFinished)
	}
}
