package e2e

import (
	"flag"
	"fmt"
	"testing"
	"time"
)

var memoryParams = flag.Int("params", 10_000_000, "parameters of the model in BenchmarkAgentMemory")

// BenchmarkAgentMemory reports the peak RssAnon of the centre of a star with n neighbours, in models.
func BenchmarkAgentMemory(b *testing.B) {
	for _, c := range []struct{ recipe, codec string }{
		{"trickle", ""},
		{"pulse", ""},
		{"quorum", ""},
		{"dpsgd", ""},
		{"gt", ""},
		{"sgp", ""},
		{"pulse", "int8"},
		{"quorum", "int8"},
		{"dpsgd", "int8"},
	} {
		name, args := c.recipe, []string{"--recipe", c.recipe, "--set", "topology.graph=star"}
		if c.codec != "" {
			name, args = name+"-"+c.codec, append(args, "--set", "train.codec.kind="+c.codec)
		}
		for _, n := range []int{1, 2, 4} {
			b.Run(fmt.Sprintf("%s/n=%d", name, n), func(b *testing.B) {
				b.ReportMetric(float64(peakMemory(b, n+1, args))/float64(4**memoryParams), "models")
			})
		}
	}
}

// peakMemory runs agents for 15 steps and returns the largest RssAnon among them.
func peakMemory(b *testing.B, count int, args []string) (peak int64) {
	step := time.Duration(*memoryParams) * 100 * time.Nanosecond
	var peers []*largePeer
	for n := range count {
		peers = append(peers, newLargePeer(b, *memoryParams, n, step.String()))
		args = append(args, "--peer", peers[n].up(args...))
		peers[0].awaitCheckpoint()
	}
	for _, p := range peers {
		p.awaitCheckpoint()
	}
	time.Sleep(15 * step)
	for _, p := range peers {
		peak = max(peak, p.peak.Load())
	}
	return peak
}
