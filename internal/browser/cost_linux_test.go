package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// BenchmarkPages measures the CPU time of one of 32 agent processes, alternately without pages and with three pages
// that are open in a browser. Each iteration takes most of a minute; use -benchtime 5x.
func BenchmarkPages(b *testing.B) {
	needBrowser(b)
	const peers, span = 32, 10 * time.Second
	common := "train: {eval_every: 30s}\nworker: {compute: {step: 500ms}}\nobserve: {http: \"127.0.0.1:0\"}"
	first := agent(b, b.TempDir(), "peer-0", common, network("10s"))
	last := first
	for i := 1; i < peers; i++ {
		last = agent(b, b.TempDir(), fmt.Sprint("peer-", i), common, network("10s", first.address()))
		last.url()
	}
	load := func() float64 { // in percent of a core
		began, before := time.Now(), cpuTime(b, last.Process.Pid)
		time.Sleep(span)
		return 100 * float64(cpuTime(b, last.Process.Pid)-before) / float64(time.Since(began))
	}
	var without, added []float64
	for b.Loop() {
		var pages []window
		for range 3 {
			page := open(b, last.url())
			page.shows("#totals div", fmt.Sprintf("^Peers training %d of %[1]d$", peers))
			pages = append(pages, page)
		}
		with := load()
		for _, page := range pages {
			page.must(page.Close())
		}
		without = append(without, load())
		added = append(added, with-without[len(without)-1])
	}
	b.Logf("without pages %.2f, added by three %.2f", without, added)
	median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	b.ReportMetric(median(without), "%core-without")
	b.ReportMetric(median(added), "%core-for-3-pages")
	b.ReportMetric(0, "ns/op")
}

// cpuTime returns the CPU time of all threads of a process.
func cpuTime(b *testing.B, pid int) (total time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // the pattern is valid
	for _, path := range threads {
		var used time.Duration
		if text, err := os.ReadFile(path); err == nil {
			_, _ = fmt.Sscan(string(text), &used) // checked below
		}
		total += used
	}
	if total == 0 {
		b.Skip("this kernel reports no CPU time in /proc/PID/task/*/schedstat")
	}
	return total
}
