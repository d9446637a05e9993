package lineage

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

const second = protocol.Time(protocol.Second)

// train takes steps of the given duration from time 0 on, and returns the time after the last.
func train(h *History, steps int, step protocol.Duration) (now protocol.Time) {
	for range steps {
		now = now.Add(step)
		h.Trained(now, 1, 1, step)
	}
	return now
}

func resume(t *testing.T, h *History) *History {
	t.Helper()
	text, err := json.Marshal(protocol.State{Lineage: new(h.State())})
	var s protocol.State
	if err != nil || json.Unmarshal(text, &s) != nil {
		t.Fatal(err, string(text))
	}
	return Restore(s, 99, 0)
}

func TestALineageBecomesEstablished(t *testing.T) {
	for _, c := range []struct {
		steps            int
		step             protocol.Duration
		running, resumed bool
	}{
		{100, protocol.Second / 50, false, false},
		{3000, protocol.Second / 1000, false, true},
		{3, 60 * protocol.Second, false, false},
		{40, protocol.Second, true, true},
	} {
		h := Found(math.MaxUint64)
		train(h, c.steps, c.step)
		again := resume(t, h).State()
		if h.State().Established != c.running || again.Established != c.resumed || again.ID != math.MaxUint64 {
			t.Errorf("%+v: got %+v, and %+v after a restart", c, h.State(), again)
		}
	}
}

func TestACheckpointOfAnEarlierReleaseGetsALineage(t *testing.T) {
	for _, c := range []struct {
		steps       uint64
		step        protocol.Duration
		established bool
	}{{3000, 0, true}, {50, protocol.Second, true}, {50, protocol.Second / 100, false}} {
		h := Restore(protocol.State{Steps: c.steps, Step: c.step}, 7, 5)
		want := report{ID: 7, Length: c.steps, Tolerance: minLead, Established: c.established, Untracked: true, Signs: 5}
		for _, h := range []*History{h, resume(t, h)} {
			if got := h.Report(0, Situation{}); got != want {
				t.Errorf("got %v, want %v", got, want)
			}
		}
	}
}

func TestMixingPassesOnWhatIsKnown(t *testing.T) {
	h := Found(1)
	now := train(h, 100, protocol.Second/100)
	if r := h.Report(now, Situation{}); !r.Solitary || r.Established || r.Untracked {
		t.Errorf("alone: %v", r)
	}
	h.Mixed(established(1, 100))
	if r := h.Report(now, Situation{}); r.Solitary || !r.Established || r.Untracked {
		t.Errorf("after a mix: %v", r)
	}
	if h.Mixed(report{}); !h.State().Untracked {
		t.Error("the history is complete after a mix with an earlier release")
	}
}

func TestTolerance(t *testing.T) {
	donor := Found(1)
	now := train(donor, 800, protocol.Second/10)
	joiner := Inherit(donor.Report(now, Situation{}), now)
	if r := joiner.Report(now+60*second, Situation{}); r.Tolerance < 600 {
		t.Errorf("after a fetch during which the donor took 600 steps, the tolerance is %d", r.Tolerance)
	}
	joiner.Trained(now+61*second, 1, 1, protocol.Second)
	for at, want := range map[Situation]uint64{
		{}: minLead, {Recovers: true}: 100, {Keeps: true}: Unlimited,
	} {
		if got := joiner.Report(now+61*second, at).Tolerance; got != want {
			t.Errorf("%+v: %d, want %d", at, got, want)
		}
	}
	if got := donor.Report(now, Situation{}).Tolerance; got != 200 {
		t.Errorf("after 800 steps alone: %d, want 200", got)
	}
}

func TestReportsOutOfRangeAreInvalid(t *testing.T) {
	for _, r := range []report{
		{Length: math.MaxUint64}, {Steps: 1 << 41}, {Tolerance: 1 << 41}, {Rate: math.NaN()}, {Position: math.Inf(1)},
	} {
		if Valid(r) {
			t.Errorf("%v is valid", r)
		}
	}
	h := Inherit(report{ID: 1, Length: Unlimited, Rate: Unlimited}, 0)
	h.Reached(second, math.MaxUint64)
	if r := h.Report(protocol.Never, Situation{Recovers: true}); !Valid(r) {
		t.Errorf("a peer that believed the largest valid numbers reports %v", r)
	}
}

func TestALengthFallsWithThePosition(t *testing.T) {
	const second = protocol.Time(protocol.Second)
	h := Found(1)
	h.Place(second, 100)
	h.Place(2*second, 300)
	h.Place(3*second, 50)
	if r := h.Report(3*second, Situation{}); r.Length != 50 || r.Rate != 200 {
		t.Errorf("after a rollback the report is %v", r)
	}
}

func TestAModelWithAPositionToleratesTheLeadAtWhichItLags(t *testing.T) {
	for name, c := range map[string]struct {
		alone    int
		recovers bool
		want     uint64
	}{
		"just restarted":        {0, false, minLead},
		"briefly alone":         {10, false, 56},
		"long alone":            {700, false, 116},
		"with other neighbours": {0, true, 116},
	} {
		h := Found(1)
		h.Trained(1, c.alone, 0, 0)
		h.Place(1, 800)
		if got := h.Report(1, Situation{Placed: true, Recovers: c.recovers}).Tolerance; got != c.want {
			t.Errorf("%s: a tolerance of %d, want %d", name, got, c.want)
		}
	}
}
