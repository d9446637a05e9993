package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/members"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train/task"
)

func TestStepTimeFormat(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		steps  int
		passed time.Duration
		want   string
	}{
		{10, time.Second, "100.0 ms (compute 50.0, mix 10.0, wait 20.0)"},
		{2000, time.Second, "500 µs (compute 250, mix 50, wait 100)"},
		{1000, time.Second, "1.0 ms (compute 0.5, mix 0.1, wait 0.2)"},
	} {
		r := interval{
			steps: c.steps, trained: c.passed / 2,
			mixed: consensus.Duration(c.passed / 10), waited: consensus.Duration(c.passed / 5),
		}
		if got := r.stepTime(c.passed); got != c.want {
			t.Errorf("%d steps in %s: %s, want %s", c.steps, c.passed, got, c.want)
		}
	}
}

func TestOldestIsAnAge(t *testing.T) {
	t.Parallel()
	used := []consensus.Source{{Age: 2e6, Staleness: 9000}, {Age: 40e6, Staleness: -9000}}
	if got := oldest(consensus.Mixed{Used: used}); got != " (models up to 40ms old)" {
		t.Errorf("got %q", got)
	}
	if got := oldest(consensus.Mixed{}); got != "" {
		t.Errorf("got %q of nobody", got)
	}
}

func TestProgressNamesThePartners(t *testing.T) {
	t.Parallel()
	for counts, want := range map[[3]int]string{
		{0, 0, 0}: "training alone",
		{0, 0, 1}: "no neighbour's model has arrived",
		{0, 2, 2}: "no neighbour's model has arrived",
		{1, 1, 1}: "averaging with 1 neighbour",
		{2, 3, 3}: "averaging with 2 of 3 neighbours",
	} {
		if got := partners(counts[0], counts[1], counts[2]); got != want {
			t.Errorf("used, all and links %v: got %q, want %q", counts, got, want)
		}
	}
}

func TestLongRunsPrintLessOften(t *testing.T) {
	t.Parallel()
	digits, err := task.Load(t.Context(), task.Spec{})
	if err != nil {
		t.Fatal(err)
	}
	score, err := digits.Evaluate(digits.Initial(1))
	if err != nil {
		t.Fatal(err)
	}
	for running, want := range map[time.Duration]int{0: 3, time.Hour: 1} {
		r, out := newReporter(running)
		r.Task = digits
		for range 3 {
			r.Evaluation(0, score)
		}
		if printed := strings.Count(out.String(), "\n"); printed != want {
			t.Errorf("%d of 3 evaluations told after %s, want %d", printed, running, want)
		}
	}
	first, later := printInterval(time.Minute), printInterval(24*time.Hour)
	if first != minInterval || later != time.Minute {
		t.Errorf("a line every %s, and every %s after a day", first, later)
	}
}

func TestDebouncer(t *testing.T) {
	t.Parallel()
	at := time.Unix(0, 0)
	var w debouncer
	for i, step := range []struct {
		mixed int
		after time.Duration
		want  bool
	}{
		{2, 0, false},
		{2, minInterval, true},
		{1, minInterval, false}, // reported once
		{3, time.Second, false},
		{2, time.Second, false},
		{3, time.Second, false}, // too brief
		{4, minInterval, true},
		{3, minInterval, false},
	} {
		at = at.Add(step.after)
		if got := w.update(step.mixed < 3, at); got != step.want {
			t.Errorf("step %d: %v, want %v", i, got, step.want)
		}
	}
	if new(debouncer).update(false, at) {
		t.Error("an unchanged condition was reported")
	}
}

func TestDialFailures(t *testing.T) {
	t.Parallel()
	silent := gossip.Contact{Addr: "/ip4/10.0.0.1/tcp/4001", State: gossip.ContactTimeout}
	refused := gossip.Contact{Addr: "/ip4/10.0.0.2/tcp/4001", State: gossip.ContactRejected, Detail: "another seed"}
	for _, c := range []struct {
		contacts []gossip.Contact
		want     int // lines
	}{
		{nil, 0},
		{[]gossip.Contact{silent}, 2},
		{[]gossip.Contact{silent, silent}, 3},
		{[]gossip.Contact{silent, refused}, 0},
	} {
		if got := slices.Collect(strings.Lines(dialFailures(c.contacts))); len(got) != c.want {
			t.Errorf("%v: %q", c.contacts, got)
		}
	}
}

func TestScriptMetricsLimits(t *testing.T) {
	t.Parallel()
	var f ScriptMetrics
	for _, name := range []string{"", strings.Repeat("x", maxNameBytes+1), "a\nb 1", "\x00", "\ufffd"} {
		f.Record(map[string]float64{name: 1})
		if fresh, refused := f.drain(); len(fresh) > 0 || refused != name {
			t.Errorf("%q was taken in; refused is %q", name, refused)
		}
	}
	for i := range 2 * maxMetrics {
		f.Record(map[string]float64{fmt.Sprint(i): 1, "0": 2})
	}
	if fresh, refused := f.drain(); len(fresh) != maxMetrics || fresh["0"] != 2 || refused != fmt.Sprint(2*maxMetrics-1) {
		t.Errorf("%v were taken in; refused is %q", fresh, refused)
	}
	f.Record(map[string]float64{"new": 1, "3": 4})
	if fresh, _ := f.drain(); len(fresh) != 1 || fresh["3"] != 4 {
		t.Errorf("then came %v", fresh)
	}
}

func TestWithCommas(t *testing.T) {
	t.Parallel()
	for n, want := range map[uint64]string{0: "0", 999: "999", 1240: "1,240", 1234567: "1,234,567"} {
		if got := withCommas(n); got != want {
			t.Errorf("%d is %s, want %s", n, got, want)
		}
	}
}

// newReporter returns the reporter of a single peer whose clock reads elapsed, and its output.
func newReporter(elapsed time.Duration) (*Reporter, *strings.Builder) {
	out := new(strings.Builder)
	return New(Config{
		Agent: config.Default(), Members: members.New("a", nil, 0), Meter: observe.NewMeter(observe.MeterConfig{}),
		Contacts: func() []gossip.Contact { return nil },
		Unlinked: func() []gossip.Finding { return nil },
		Now:      func() consensus.Time { return consensus.Time(elapsed) },
		Say:      func(format string, args ...any) { fmt.Fprintf(out, format+"\n", args...) },
	}), out
}

func TestUnreachableMembersWarning(t *testing.T) {
	t.Parallel()
	r, out := newReporter(0)
	if r.checkUnreachable(1000); out.Len() > 0 {
		t.Errorf("printed %q without delay", out)
	}
	r.unreachable.since = time.Now().Add(-minInterval)
	r.checkUnreachable(1000)
	if !strings.Contains(out.String(), "1000 more were announced") || r.Meter.State(0).Warning == "" {
		t.Errorf("printed %q after the delay", out)
	}
	r.unreachable.since = time.Now().Add(-minInterval)
	if r.checkUnreachable(0); r.Meter.State(0).Warning != "" {
		t.Error("the warning was not cleared")
	}
}

func TestPathChangeIsPrintedOnce(t *testing.T) {
	t.Parallel()
	r, out := newReporter(0)
	r.LinkUp(gossip.Up{Peer: "b", Path: gossip.Relayed})
	for _, path := range []gossip.Path{gossip.Relayed, gossip.Punched, gossip.Punched} {
		r.Stats = func() gossip.Stats { return gossip.Stats{Neighbours: []gossip.Neighbour{{Peer: "b", Path: path}}} }
		r.checkPaths()
	}
	if want := "joined     b (relayed)\npath       b: now punched\n"; out.String() != want {
		t.Errorf("printed %q, want %q", out, want)
	}
}

func TestUnlinkedWarning(t *testing.T) {
	t.Parallel()
	r, out := newReporter(0)
	b := []gossip.Finding{{Peer: "b", Name: "bob", Cause: "no relay", Next: "start one"}}
	const line = "unlinked   cannot link to bob: no relay; start one (starling doctor) (W124)\n"
	for i, step := range []struct {
		unlinked []gossip.Finding
		lines    int
	}{{b, 1}, {b, 1}, {nil, 1}, {b, 2}} {
		r.Unlinked = func() []gossip.Finding { return step.unlinked }
		r.checkUnlinked()
		warning := r.Meter.State(0).Warning
		if out.String() != strings.Repeat(line, step.lines) || (warning != "") != (step.unlinked != nil) {
			t.Errorf("step %d: printed %q, warning %q", i, out, warning)
		}
	}
}

func TestRejectionSuppressesDiscoveryHint(t *testing.T) {
	t.Parallel()
	for _, rejected := range []bool{false, true} {
		r, out := newReporter(minInterval)
		if rejected {
			r.Rejected(gossip.Rejected{Peer: "b", Reason: "schema"})
		}
		if r.checkContacts(); strings.Contains(out.String(), "no peer found") == rejected {
			t.Errorf("rejected: %v, printed %q", rejected, out)
		}
	}
}
