package dashboard

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/observe"
)

func peer(id string, loss float64, links ...observe.LinkState) observe.PeerState {
	return observe.PeerState{Peer: id, Name: id, Status: "training", Step: 1, Details: observe.Details{
		Values: map[string]observe.Number{"loss": observe.Number(loss)}, Links: links,
	}}
}

func newBoard() *Board { return &Board{changed: make(chan struct{}), closed: make(chan struct{})} }

func TestHistoryCoversTheWholeRun(t *testing.T) {
	t.Parallel()
	b := newBoard()
	const samples = 10_000
	for i := range samples {
		at := float64(i)
		peers := []observe.PeerState{peer("a", at), peer("b", 3*at), peer("nan", math.NaN())}
		b.Update(Sample{Time: at, Peers: peers})
	}
	m := b.history.since(0, []string{"a", "unknown"})
	if n := len(m.Times); n > maxPoints || n < maxPoints/2 || m.Times[0] > 16 || m.Times[n-1] < samples-32 {
		t.Fatalf("%d points from %g to %g", n, m.Times[0], m.Times[n-1])
	}
	c := m.Charts["loss"]
	for i, at := range m.Times {
		got := []figure{c.Low[i], c.Peers["a"][i], c.Mean[i] / 2, c.High[i] / 3}
		if slices.ContainsFunc(got, func(x figure) bool { return !(math.Abs(float64(x)-float64(at)) < 0.05) }) {
			t.Fatalf("at %g: %v", at, got)
		}
	}
}

// Members that keep changing their identity and their figures fill neither the memory nor the charts.
func TestChurnIsBounded(t *testing.T) {
	t.Parallel()
	b := newBoard()
	self := peer("self", 1)
	self.Self = true
	for i := range 1000 {
		other := peer(fmt.Sprint("peer", i), 1)
		other.Values[fmt.Sprint("figure", i)] = 1
		other.Warnings = []observe.Warn{{ID: fmt.Sprint("W", i)}}
		if i == 999 {
			self.Values = map[string]observe.Number{"reward": 1}
		}
		b.Update(Sample{Time: float64(i), Peers: []observe.PeerState{self, other}})
	}
	if len(b.rows) != 2+maxDeparted || len(b.events.latest) != maxEvents || len(b.history.charts) != foreignCharts+1 ||
		b.history.peerCurves > 4*len(b.rows) || b.history.charts["reward"] == nil {
		t.Errorf("%d rows, %d events, %d charts, %d curves",
			len(b.rows), len(b.events.latest), len(b.history.charts), b.history.peerCurves)
	}
	if newest := b.rows[2]; newest.Peer != "peer998" || newest.State != observe.Gone {
		t.Errorf("the last peer to depart is %s, %s", newest.Peer, newest.State)
	}
}

func TestEvents(t *testing.T) {
	t.Parallel()
	b := newBoard()
	link := func(to, path string) observe.LinkState {
		return observe.LinkState{Peer: to, Up: path != "", Path: path, Averaged: 1}
	}
	alone := peer("b", 1, link("a", ""))
	alone.Warnings = []observe.Warn{{ID: "W103"}}
	for at, peers := range [][]observe.PeerState{
		{peer("b", 1)},
		{peer("a", 1, link("b", "relayed")), peer("b", 1, link("a", "relayed"))},
		{peer("a", 1, link("b", "punched")), peer("b", 1, link("a", "punched"))},
		{alone},
		{alone},
	} {
		b.Update(Sample{Time: float64(at), Peers: peers})
	}
	var got []string
	for _, e := range b.events.since(1) {
		got = append(got, fmt.Sprintf("%g %s %s", e.Time, e.Peer, e.Text))
	}
	want := []string{
		"1 a joined", "2 a link to b is punched",
		"3 b W103: The peer is connected to no other, and trains alone.", "3 a is gone",
	}
	if !slices.Equal(got, want) {
		t.Errorf("events:\n%s", strings.Join(got, "\n"))
	}
}

func TestEqualNamesAreToldApart(t *testing.T) {
	t.Parallel()
	rows, _ := nextRows(nil, []observe.PeerState{{Peer: "1", Name: "pc"}, {Peer: "2", Name: "pc"}, {Peer: "3", Name: "x"}})
	if got := []string{rows[0].label, rows[1].label, rows[2].label}; !slices.Equal(got, []string{"pc/1", "pc/2", "x"}) {
		t.Error(got)
	}
}

func TestEachEvaluationOfATestnetIsOnePoint(t *testing.T) {
	t.Parallel()
	b := newBoard()
	for i := range 4 {
		b.Update(Sample{
			Time: float64(i), Peers: []observe.PeerState{peer("a", 1)}, Scored: i == 1,
			Model: map[string]observe.Number{"loss": 2}, ModelTime: float64(i / 2),
		})
	}
	if c := b.history.since(0, nil).Charts["loss"]; fmt.Sprint(c.Model, c.Mean) != "[2 NaN 2] [NaN 1]" {
		t.Errorf("model %v, mean %v", c.Model, c.Mean)
	}
}
