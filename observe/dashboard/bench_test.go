package dashboard

import (
	"fmt"
	"testing"

	"github.com/starling-ml/starling/observe"
)

// BenchmarkUpdate measures the work of one second for 32 peers of degree 9: a sample, and a message for each page.
func BenchmarkUpdate(b *testing.B) {
	const count = 32
	peers := make([]observe.PeerState, count)
	for v := range peers {
		peers[v] = peer(fmt.Sprintf("%052d", v), 1/float64(v+3))
		for _, name := range []string{observe.AccuracyValue, observe.DistanceValue, "eval/loss", "lr"} {
			peers[v].Values[name] = 1 / observe.Number(v+3)
		}
		for _, hop := range []int{1, 2, 4, 8, 16, 24, 28, 30, 31} {
			peers[v].Links = append(peers[v].Links, observe.LinkState{
				Peer: fmt.Sprintf("%052d", (v+hop)%count), Up: true, Path: "direct",
				Averaged: 0.9876543, Fresh: 0.9876543, Influence: 0.0987654,
			})
		}
	}
	for _, pages := range []int{0, 3} {
		b.Run(fmt.Sprint("pages=", pages), func(b *testing.B) {
			board, cursors, at := newBoard(), make([]cursor, pages), 0.0
			for b.Loop() {
				at++
				board.Update(Sample{Time: at, Peers: peers})
				for i := range cursors {
					if _, _, err := board.next(&cursors[i]); err != nil {
						b.Fatal(err)
					}
				}
			}
			b.ReportMetric(100*b.Elapsed().Seconds()/at, "%core")
		})
	}
}
