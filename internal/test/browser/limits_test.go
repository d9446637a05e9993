//go:build unix

package browser

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/observe/dashboard"
)

// serveBoard returns an empty board and the address of its page.
func serveBoard(t *testing.T) (*dashboard.Board, string) {
	t.Helper()
	server, err := observe.Listen(observe.ServerConfig{Addr: "127.0.0.1:0", Page: dashboard.Page()})
	if err != nil {
		t.Fatal(err)
	}
	board := dashboard.New(server, nil)
	server.Start()
	t.Cleanup(func() {
		board.Close()
		_ = server.Close(context.Background()) // the test is over
	})
	return board, "http://" + server.Addr()
}

// TestUnusualRuns gives a page what takes too long to produce with agents: days of history, values that are not finite,
// hostile names of figures, and a thousand peers.
func TestUnusualRuns(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	needBrowser(t)
	board, url := serveBoard(t)
	sample := func(count int, at float64) dashboard.Sample {
		s := dashboard.Sample{Time: at, Peers: make([]observe.PeerState, count)}
		for v := range s.Peers {
			p := &s.Peers[v]
			p.Peer, p.Name, p.Status, p.Step = fmt.Sprint("id", v), fmt.Sprint("peer-", v), "training", uint64(at)
			p.Values = map[string]observe.Number{
				"loss": observe.Number(1 / (1 + at)), hostileName: observe.Number(v), "__proto__": 1, "constructor": 1e30,
				"never": observe.Number(math.NaN()), "eval/loss": observe.Number(math.Inf(1)),
			}
			p.Links = []observe.LinkState{{Peer: fmt.Sprint("id", v/2), Up: true, Path: "relayed", Averaged: 1}}
			p.Warnings = []observe.Warn{{ID: "W105", Text: hostileName}}
		}
		return s
	}
	board.Begin(dashboard.Run{Name: hostileName, Recipe: hostileName})
	board.Update(sample(15, 0))
	page := open(t, url)
	page.activate("logarithmic loss", " ")
	page.activate("Data", "Enter")
	for at := range 2000 {
		board.Update(sample(15, 100*float64(at)))
	}
	page.shows("#about", "55 h 31 min$")
	page.shows("#charts .card", "^"+regexp.QuoteMeta(hostileName)+` mean 7 \(0 to 14\)`)
	page.shows("#charts .card", `^__proto__ mean 1 `)
	page.shows("#charts tbody tr", `^55 h \d+ min 5\.\d+e-6 `)
	page.shows("#warnings li", "^Peers peer-0, .* and 7 more: .*"+regexp.QuoteMeta(hostileName))
	page.shows("#graph .path.relayed", "relayed")
	page.expect(`document.images.length === 1`)
	page.expect(`import("./dashboard/files/state.js").then(({state}) =>
		state.times.length === 501 && state.times.every((t, i) => i === 0 || t > state.times[i - 1]))`)
	page.checkLooks(t)

	board.Begin(dashboard.Run{Name: "large"})
	board.Update(sample(1000, 1))
	page.shows("#peers-note", "^The first 200 of 1,000 peers")
	page.shows("#graph-note", "^Only peer-0 and its neighbours")
}
