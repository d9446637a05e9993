package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/bench"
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
		began, before := time.Now(), bench.CPUTime(b, last.Process.Pid)
		time.Sleep(span)
		return 100 * float64(bench.CPUTime(b, last.Process.Pid)-before) / float64(time.Since(began))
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
	b.ReportMetric(bench.Median(without), "%core-without")
	b.ReportMetric(bench.Median(added), "%core-for-3-pages")
	b.ReportMetric(0, "ns/op")
}
