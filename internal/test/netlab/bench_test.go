//go:build linux && netns

package netlab

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

// BenchmarkNAT runs each scenario once and prints one table. Run it with -benchtime 1x.
func BenchmarkNAT(b *testing.B) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer table.Flush()
	var rows []string
	measure := func(name string, row func(*Lab) string) {
		b.Run(name, func(b *testing.B) { rows = append(rows, name+"\t"+row(New(quiet{b}, binary))) })
	}
	kinds := []Kind{Public, Cone, Symmetric}
	var reference float64 // the throughput of the first pair
	for i, first := range kinds {
		for _, second := range kinds[i:] {
			measure(fmt.Sprintf("%s-%s", first, second), func(l *Lab) string {
				path, took, rate := measurePair(l, first, second)
				if second == Public {
					reference = rate
				}
				return fmt.Sprintf("first average\t%.1f\t%s\t%.1f\t%.2f", took.Seconds(), path, rate/1e6, rate/reference)
			})
		}
	}
	measure("nine-peers", func(l *Lab) string {
		_, took := startNine(l)
		return fmt.Sprintf("all neighbours\t%.1f", took.Seconds())
	})
	for _, d := range disruptions {
		measure(d.name, func(l *Lab) string { return fmt.Sprintf("recovery\t%.1f", awaitRecovery(l, d.run(l)).Seconds()) })
	}
	fmt.Fprintf(table, "\nscenario\tuntil\tseconds\tpath\tMB/s\tof public-public\n%s\n\n", strings.Join(rows, "\n"))
}

// quiet omits the times that Wait logs.
type quiet struct{ testing.TB }

func (quiet) Logf(string, ...any) {}

// measurePair links two peers that know only a third, public one. It returns the path of their link, the time from
// their start until each has mixed an estimate of the other, and the bytes per second that they then send each other.
// The model has 4.5 MB, and every round waits for the estimates of both neighbours.
func measurePair(l *Lab, first, second Kind) (path string, took time.Duration, rate float64) {
	hosts := add(l, Public, first, second)
	a, b := hosts[1], hosts[2]
	start(hosts, "train.task.model=mlp-1024-1024", "train.task.batch=1", "train.lr=0.001", "train.recipe=dpsgd",
		"worker.compute.step=1ms", "checkpoint.every=1h")
	took = l.Wait("the first average", averaging(time.Now(), a, b))
	l.Wait("the best path", all(complete(hosts...), onBestPaths(a, b)))
	sent := func() (bytes int) {
		l.Wait("the counters", each(hosts[1:], func(h *Host, s State) error {
			if h == a {
				bytes, path = s.Member(b).SentBytes, s.Member(b).Path
			} else {
				bytes += s.Member(a).SentBytes
			}
			return nil
		}))
		return bytes
	}
	before, began := sent(), time.Now()
	time.Sleep(5 * time.Second)
	return path, took, float64(sent()-before) / time.Since(began).Seconds()
}
