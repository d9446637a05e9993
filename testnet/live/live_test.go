package live

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/observe/dashboard"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
)

const manifest = `
version: 1
name: lab
peers: {count: 3, defaults: {compute: {step: 100ms}}}
topology: {graph: full}
train: {stop: {time: 2s}}
schedule:
  - {at: 500ms, do: kill, peers: 1}
  - {at: 1s, do: restart, peers: 1}
`

func load(t *testing.T, set ...string) *testnet.Loaded {
	t.Helper()
	files := []settings.File{{Name: "lab.yaml", Text: []byte(manifest)}}
	l, err := testnet.Load(settings.Sources{Files: files, Set: append(set, "output.dir="+t.TempDir())})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// watch returns a server with an open page.
func watch(t *testing.T, realTime bool) *Server {
	t.Helper()
	s, err := Listen(Config{Addr: "127.0.0.1:0", RealTime: realTime})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	openStream(t, s)
	return s
}

// openStream returns the messages that a new page receives.
func openStream(t *testing.T, s *Server) io.Reader {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL()+"/dashboard/stream", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	return response.Body
}

// shownLoss returns the loss of the average model that a new page shows.
func shownLoss(t *testing.T, s *Server) float32 {
	t.Helper()
	line, err := bufio.NewReader(openStream(t, s)).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	var message struct {
		Mesh struct{ Model map[string]float32 }
	}
	if err := json.Unmarshal([]byte(strings.TrimPrefix(line, "data: ")), &message); err != nil {
		t.Fatal(err)
	}
	return message.Mesh.Model["eval/loss"]
}

// A time limit ends the run at the time of its last poll, and a step limit ends it between two polls.
func TestThePageShowsTheLastEvaluation(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"train.stop.time=2s", "train.stop.steps=7"} {
		plans, err := load(t, "peers.defaults.compute.step=4ms", limit).Plans()
		if err != nil {
			t.Fatal(err)
		}
		var want float32
		plans[0].Watch = func(e testnet.Moment) { want = float32(e.Loss) }
		s := watch(t, false)
		if _, err := s.Wrap(testnet.Virtual{}).Run(t.Context(), plans[0]); err != nil {
			t.Fatal(err)
		}
		if got := shownLoss(t, s); got != want {
			t.Errorf("%s: the page shows a loss of %v, want %v", limit, got, want)
		}
	}
}

func TestWatchingDoesNotChangeASimulation(t *testing.T) {
	t.Parallel()
	for _, set := range []string{"train.recipe=auto", "train.recipe=trickle", "train.stop.steps=7"} {
		plans, err := load(t, set).Plans()
		if err != nil {
			t.Fatal(err)
		}
		want, err := testnet.Virtual{}.Run(t.Context(), plans[0])
		if err != nil {
			t.Fatal(err)
		}
		got, err := watch(t, false).Wrap(testnet.Virtual{}).Run(t.Context(), plans[0])
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v\n%+v, want\n%+v", set, err, got, want)
		}
	}
}

func TestOrders(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	s, l := watch(t, true), load(t, "schedule=[]", "train.stop.time=1h", "train.stop.steps=30")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		for s.order(dashboard.Order{Do: "kill", Peer: "0"}) != nil && ctx.Err() == nil { // until the run has begun
			time.Sleep(10 * time.Millisecond)
		}
	}()
	job := testnet.Job{Manifest: l, Runtimes: map[testnet.RuntimeName]testnet.Runtime{}}
	job.Runtimes["virtual"] = s.Wrap(testnet.Virtual{})
	summary, dir, err := job.Run(ctx)
	if err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	if err := summary.WriteTable(&table, testnet.Style{}); err != nil || summary.Runs[0].Orders != 1 ||
		!strings.Contains(table.String(), "changed from the dashboard") {
		t.Errorf("%v\n%s", err, &table)
	}
	if err := s.order(dashboard.Order{Do: "kill", Peer: "1"}); !errors.Is(err, errEnded) {
		t.Errorf("an order after the end: %v", err)
	}

	if err := l.Resume(dir); err != nil {
		t.Fatal(err)
	}
	job.Runtimes["virtual"] = testnet.Virtual{}
	if summary, _, err = job.Run(ctx); err != nil || summary.Runs[0].Orders != 0 {
		t.Errorf("a resumed job reuses the disturbed run: %v", err)
	}
}

func TestRefusedOrders(t *testing.T) {
	t.Parallel()
	plans, err := load(t, "schedule=[{at: 1s, do: kill, peers: 1}]").Plans()
	if err != nil {
		t.Fatal(err)
	}
	m := newMonitor(watch(t, false).board, plans[0], nil, false)
	for v, member := range plans[0].Members {
		m.peers[v].last.Peer, m.peers[v].stopped = member.Name, v == 2
	}
	for want, o := range map[string]dashboard.Order{
		"restart another first": {Do: "kill", Peer: "0"},
		"not in this run":       {Do: "kill", Peer: "3"},
		"was not killed":        {Do: "restart", Peer: "0"},
		"restart it first":      {Do: "pause", Peer: "2"},
		"use 1 to 1000":         {Do: "slow", Peer: "0"},
	} {
		if err := m.order(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

func TestPeerThatStopsByItself(t *testing.T) {
	t.Parallel()
	plans, err := load(t).Plans()
	if err != nil {
		t.Fatal(err)
	}
	m := newMonitor(watch(t, false).board, plans[0], nil, false)
	samples := make([]testnet.PeerSample, 3)
	for v := range samples {
		samples[v].Row = observe.PeerState{Peer: plans[0].Members[v].Name, Status: "training"}
	}
	m.sample(0, samples)
	samples[0].Row.Status, samples[1].Row.Status = "stopped", ""
	rows := m.sample(0, samples).Peers
	if rows[0].Status != observe.Gone || len(rows[0].Warnings) != 1 {
		t.Errorf("a peer that has diverged: %+v", rows[0])
	}
	if rows[1].Status != "training" {
		t.Errorf("a peer that is too busy to answer: %+v", rows[1])
	}
}
