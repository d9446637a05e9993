package observe

import (
	"encoding/json"
	"errors"
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
)

// trainFor emits blocks of one step, each followed by a mix after a quarter of the period. It returns the last time.
func trainFor(m *Meter, blocks int, period consensus.Duration, mix func(i int) Mix) (now consensus.Time) {
	m.Emit(0, RunStart{})
	for _, peer := range []string{"fast", "slow"} {
		m.Emit(0, Link{Up: true, Peer: peer, Path: "direct"})
	}
	for i := range blocks {
		now += consensus.Time(period)
		m.Emit(now-consensus.Time(period/4), Step{Steps: 1, Loss: Number(1 + 2*(i%2))})
		b := mix(i)
		b.Waited = Seconds(period / 4)
		m.Emit(now, b)
	}
	return now
}

func roughly(x, want Number) bool { return math.Abs(float64(x-want)) <= 0.1*float64(want) }

func TestRatesAtAnyStepTime(t *testing.T) {
	t.Parallel()
	for _, period := range []consensus.Duration{consensus.Second / 100, consensus.Second, 60 * consensus.Second} {
		m := NewMeter(MeterConfig{})
		now := trainFor(m, 500, period, func(int) Mix { return Mix{} })
		d := m.Own(now + consensus.Time(period/2))
		if !roughly(d.StepRate, 1/Seconds(period)) || !roughly(d.Waiting, 0.25) {
			t.Errorf("a step every %g s: %g steps/s, waiting %g", Seconds(period), d.StepRate, d.Waiting)
		}
	}
}

func TestPeerThatWaitsForever(t *testing.T) {
	t.Parallel()
	m := NewMeter(MeterConfig{})
	now := trainFor(m, 500, consensus.Second/100, func(int) Mix { return Mix{} })
	if loss := m.Own(now).Values[LossValue]; !roughly(loss, 2) {
		t.Errorf("the loss alternates between 1 and 3, and is reported as %g", loss)
	}
	m.Emit(now, Step{Steps: 1})
	if d := m.Own(now + consensus.Time(10*consensus.Second)); d.StepRate > 0.1 || d.Waiting < 0.99 {
		t.Errorf("%g steps/s, waiting %g", d.StepRate, d.Waiting)
	}
}

func TestRoles(t *testing.T) {
	t.Parallel()
	m := NewMeter(MeterConfig{})
	now := trainFor(m, 500, consensus.Second/100, func(i int) Mix {
		if i%10 == 0 {
			return Mix{Used: []Used{{Peer: "fast"}, {Peer: "slow", Fresh: true}}}
		}
		return Mix{Used: []Used{{Peer: "fast", Fresh: true}}, Missing: []string{"slow"}}
	})
	links := m.Own(now).Links
	if len(links) != 2 || links[0].Role() != "averaged" || !roughly(links[0].Fresh, 0.9) ||
		links[1].Role() != "backup" || !roughly(links[1].Averaged, 0.1) {
		t.Errorf("%+v", links)
	}
	m.Emit(now, Link{Peer: "fast", Reason: "lost"})
	m.Emit(now, Link{Peer: "slow", Reason: "rewired"})
	m.Emit(now, Link{Peer: "third", Up: true})
	if links := m.Own(now).Links; len(links) != 2 || links[0].Role() != "down" || links[1].Role() != "linked" {
		t.Errorf("%+v", links)
	}
}

// The recall of each class would tell other members about the data.
func TestDetailsHaveNoRecall(t *testing.T) {
	t.Parallel()
	m := NewMeter(MeterConfig{})
	m.Emit(0, Eval{Metrics: map[string]float64{"eval/loss": 1, "eval/recall/ill": 0.5}})
	m.Emit(0, Figures{Values: map[string]Number{"reward": 3}})
	if values := m.Own(0).Values; len(values) != 2 || values["eval/loss"] != 1 || values["reward"] != 3 {
		t.Errorf("%v", values)
	}
}

func TestTableOfTheWholeMesh(t *testing.T) {
	t.Parallel()
	link := func(to string, averaged, influence Number) LinkState {
		return LinkState{Peer: to, Up: true, Path: "relayed", Averaged: averaged, Influence: influence, Straggler: to == "c"}
	}
	row := func(id, status string, links ...LinkState) PeerState {
		return PeerState{Peer: id, Name: id, Status: status, Self: id == "a", Details: Details{Links: links, Waiting: 0.5}}
	}
	s := State{Peer: "a", Peers: []PeerState{
		row("a", "training", link("b", 1, 0.3), link("c", 0.1, 0.05), link("d", 1, 0.3)),
		row("b", "training", link("a", 1, 0.3), link("c", 0.1, 0.05)),
		row("c", "training", link("a", 1, 0.15), link("b", 1, 0.15)),
		row("d", "silent", link("a", 1, 0.9)),
	}}
	var out strings.Builder
	if err := s.Print(&out); err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"a/a (this agent) training 0 - - 50 % 45 % -", "b/b training 0 - - 50 % 45 % averaged, relayed",
		"c/c straggling 0 - - 50 % 10 % backup, relayed", "d/d gone",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

// A script reports no loss if it is not finite, and some report one only now and then.
func TestLossExpires(t *testing.T) {
	t.Parallel()
	m := NewMeter(MeterConfig{})
	for second := 1; second <= 200; second++ {
		now, step := consensus.Time(second)*consensus.Time(consensus.Second), Step{Steps: 1, Loss: Number(nan)}
		if second%20 == 0 && second <= 100 {
			step.Loss = 1
		}
		m.Emit(now, step)
		if _, shown := m.Own(now).Values[LossValue]; shown != (second >= 20 && second <= 165) {
			t.Fatalf("after %d s, shown is %t", second, shown)
		}
	}
}

func TestNoInfluenceBesideAnOlderAgent(t *testing.T) {
	t.Parallel()
	link := LinkState{Peer: "old", Up: true, Influence: 0.5}
	for _, row := range MeshRows([]PeerState{{Peer: "new", Details: Details{Links: []LinkState{link}}}, {Peer: "old"}}) {
		if row.Share != 0 {
			t.Errorf("%s has %g", row.Peer, row.Share)
		}
	}
}

func TestPrintTheStateOfAnOlderAgent(t *testing.T) {
	t.Parallel()
	const answer = `{"v": 1, "peer": "a", "status": "training", "peers": [
		{"peer": "a", "name": "self", "status": "training", "self": true, "influence": 0.52},
		{"peer": "b", "name": "fast", "status": "training", "neighbour": true, "influence": 0.34},
		{"peer": "c", "name": "slow", "status": "straggling", "neighbour": true, "influence": 0.14}]}`
	var state State
	var out strings.Builder
	if err := errors.Join(json.Unmarshal([]byte(answer), &state), state.Print(&out)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`self/.* training .* 52 %`, `fast/.* training .* 34 %`, `slow/.* straggling .* 14 %`} {
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}
