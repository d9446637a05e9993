package manifest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/testnet/plan"
)

func describe(actions []plan.Action) []string {
	var lines []string
	for _, a := range actions {
		lines = append(lines, fmt.Sprintf("%v %s %d %g %t", a.At, a.Do, a.Peer, a.Factor, a.Fresh))
	}
	return lines
}

func TestSchedule(t *testing.T) {
	t.Parallel()
	for entry, want := range map[string][]string{
		"{at: 1s, do: pause, peers: 5, for: 500ms}":          {"1s pause 5 0 false", "1.5s resume 5 0 false"},
		"{at: 1s, do: slow, peers: slow, compute: 2x}":       {"1s slow 3 2 false", "1s slow 5 2 false"},
		"{at: 1s, do: slow, peers: 0, compute: 2x, for: 1s}": {"1s slow 0 2 false", "2s slow 0 1 false"},
		"{at: 1s, do: kill, peers: 7, restart_after: 1s, fresh: true}": {
			"1s kill 7 0 true", "2s restart 7 0 true",
		},
		"{every: 600ms, do: resume, peers: 0}": {
			"600ms resume 0 0 false", "1.2s resume 0 0 false", "1.8s resume 0 0 false",
		},
		"{every: 600ms, until: 1s, do: restart, peers: 0-1}": {"600ms restart 0 0 false", "600ms restart 1 0 false"},
	} {
		got := describe(plansOf(t, small+"schedule: ["+entry+"]\n")[0].Actions)
		if !slices.Equal(got, want) {
			t.Errorf("%s gives %q, expected %q", entry, got, want)
		}
	}
}

// Groups attack from the start, and the schedule adds further attackers.
func TestAttackers(t *testing.T) {
	t.Parallel()
	p := plansOf(t, small+"schedule: [{at: 1s, do: attack, peers: 1, kind: noise, for: 500ms}]\n",
		"peers.groups.slow.attack=alie")[0]
	var got []string
	for _, a := range p.Actions {
		got = append(got, fmt.Sprintf("%v %s %d %s", a.At, a.Do, a.Peer, a.Kind))
	}
	attacks := []string{"0s attack 3 alie", "0s attack 5 alie", "1s attack 1 noise", "1.5s attack 1 none"}
	if !slices.Equal(got, attacks) {
		t.Errorf("got %q, want %q", got, attacks)
	}
	want := []bool{false, true, false, true, false, true, false, false}
	if attackers := p.Attackers(); !slices.Equal(attackers, want) {
		t.Errorf("attackers are %v, want %v", attackers, want)
	}
	if slices.Contains(p.Late(), true) {
		t.Error("a peer that attacks is late")
	}
}

func TestScheduleIsSortedByTime(t *testing.T) {
	t.Parallel()
	p := plansOf(t, small+"schedule:\n"+
		"  - {at: 1500ms, do: pause, peers: 1}\n"+
		"  - {every: 700ms, do: slow, peers: \"random: 1\", compute: 2x}\n"+
		"  - {at: 1500ms, do: resume, peers: 1}\n")[0]
	var order []string
	for _, a := range p.Actions {
		order = append(order, string(a.Do))
	}
	if !slices.Equal(order, []string{"slow", "slow", "pause", "resume"}) {
		t.Errorf("order %v", order)
	}
	if p.Actions[0].Line != 20 || p.Actions[2].Line != 19 {
		t.Errorf("lines %d and %d", p.Actions[0].Line, p.Actions[2].Line)
	}
}

// Random targets depend on the seed and are drawn again at each occurrence.
func TestRandomTargets(t *testing.T) {
	t.Parallel()
	entry := small + "schedule: [{every: 100ms, do: slow, peers: \"random: 2\", compute: 2x}]\n"
	first, again := plansOf(t, entry)[0].Actions, plansOf(t, entry)[0].Actions
	if !slices.Equal(first, again) {
		t.Error("one seed gives two schedules")
	}
	if slices.Equal(first, plansOf(t, entry, "seed=43")[0].Actions) {
		t.Error("two seeds give one schedule")
	}
	targets := map[int]bool{}
	for _, a := range first {
		targets[a.Peer] = true
	}
	if len(targets) < 5 {
		t.Errorf("twenty draws of two peers hit only %v", targets)
	}
}

func TestScheduleRefuses(t *testing.T) {
	t.Parallel()
	for entry, want := range map[string]string{
		"{at: 1s, every: 1s, do: kill, peers: 1}":          "at and every are both given",
		"{at: 1s, until: 1s, do: kill, peers: 1}":          "until without every",
		"{at: 1s, do: kill, peers: 1, compute: 2x}":        "does not apply to do: kill",
		"{at: 1s, do: kill, peers: 1, for: 1s}":            "killed peers come back with restart_after",
		"{at: 1s, do: pause, peers: 1, restart_after: 1s}": "does not apply to do: pause",
		"{at: 1s, do: kill, peers: 1, fresh: true}":        "nothing is restarted here",
		"{at: 1s, do: attack, peers: 1}":                   "name the attack, as in kind: sign-flip",
		"{at: 1s, do: slow, peers: 1, kind: noise}":        "kind and do: attack go together",
		"{at: 1s, do: attack, peers: 1, kind: krum}":       `"krum" is not one of`,
		"{at: 1s, do: link, peers: 1}":                     "link and do: link go together",
		"{at: 1s, do: kill, peers: 1, link: 1ms}":          "link and do: link go together",
		"{at: 1s, do: kill}":                               "schedule.0.peers: missing",
	} {
		_, err := load(t, small+"schedule: ["+entry+"]\n")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, expected %q", entry, err, want)
		}
	}
}

func TestFinishAndRewindAreRefused(t *testing.T) {
	t.Parallel()
	const (
		base   = "{version: 1, name: n, peers: {count: 2}, train: {stop: {time: 5s}}}"
		finish = "{at: 1s, do: finish, peers: 0}"
	)
	rewind := func(n string) string { return "{at: 1s, do: kill, peers: 0, restart_after: 1s, rewind: " + n + "}" }
	for _, c := range []struct{ runtime, entry, want string }{
		{"virtual", finish, ""},
		{"inproc", finish, "schedule.0.do: runtime inproc cannot make a peer finish; use runtime: virtual, or do: leave"},
		{"process", finish, "schedule.0.do: runtime process cannot make a peer finish"},
		{"virtual", rewind("100"), ""},
		{"process", rewind("0"), ""},
		{"inproc", rewind("1"), "schedule.0.rewind: runtime inproc cannot rewind a peer; use runtime: virtual"},
		{"process", rewind("1"), "schedule.0.rewind: runtime process cannot rewind a peer"},
		{"virtual", rewind("-1"), "schedule.0.rewind: -1 must be at least 0"},
		{"virtual", rewind("101"), "schedule.0.rewind: 101 must be at most 100"},
		{"virtual", "{at: 1s, do: kill, peers: 0, rewind: 1}", "schedule.0.rewind: no peer restarts from a checkpoint"},
		{"virtual", rewind("1, fresh: true"), "schedule.0.rewind: no peer restarts from a checkpoint"},
	} {
		_, err := load(t, base, "runtime="+c.runtime, "schedule=["+c.entry+"]")
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s under %s: got %v, want %q", c.entry, c.runtime, err, c.want)
		}
	}
}
