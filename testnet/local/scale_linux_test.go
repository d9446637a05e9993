package local

import (
	"fmt"
	"os"
	"runtime/debug"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/bench"
)

// cost is what one peer of a running network uses.
type cost struct{ cpu, memory, files float64 } // share of a core, MB, open files

// BenchmarkScale trains a large and a small network of degree 4 at two steps a second. It reports the cost of a peer
// of the large one, and each figure relative to the small one.
func BenchmarkScale(b *testing.B) {
	for _, c := range []struct {
		runtime      string
		small, large int
		perPeer      time.Duration
		start        launch
	}{
		{"process", 8, 64, processCost, func(d *deployment) (network, error) {
			return startProcesses(b.Context(), os.Args[0], d)
		}},
		{"inproc", 64, 512, hostCost, openHosts},
	} {
		b.Run(fmt.Sprintf("%s/%d", c.runtime, c.large), func(b *testing.B) {
			for b.Loop() {
				small, large := steadyCost(b, c.small, c.perPeer, c.start), steadyCost(b, c.large, c.perPeer, c.start)
				for unit, value := range map[string]float64{
					"ns/op": 0, "%core": 100 * large.cpu, "MB": large.memory, "files": large.files,
					"x-cpu": large.cpu / small.cpu, "x-memory": large.memory / small.memory, "x-files": large.files / small.files,
				} {
					b.ReportMetric(value, unit)
				}
			}
		})
	}
}

// steadyCost launches a network and returns the medians of five intervals of training.
func steadyCost(b *testing.B, peers int, perPeer time.Duration, start launch) cost {
	const interval = 3 * time.Second
	p := plan(b, fmt.Sprint("peers.count=", peers), "peers.groups=[]", "peers.defaults.compute.step=500ms",
		"topology={graph: circulant, degree: 4}")
	debug.FreeOSMemory()
	empty := *usageOf(os.Getpid())
	d, err := newDeployment(b.Context(), p, leadOf(p, perPeer))
	if err != nil {
		b.Fatal(err)
	}
	defer d.close()
	net, err := start(d)
	if err != nil {
		b.Fatal(err)
	}
	defer net.stop()
	if err := d.await(b.Context(), net); err != nil {
		b.Fatalf("%v: run this on an idle machine", err)
	}
	pids := []int{os.Getpid()}
	if children, ok := net.(*processes); ok {
		pids, empty = nil, usage{}
		for _, child := range children.peers {
			pids = append(pids, child.Pid())
		}
	}
	time.Sleep(interval)
	var cpu, memory, files []float64
	for range 5 {
		before, began := bench.CPUTime(b, pids...), time.Now()
		time.Sleep(interval)
		cpu = append(cpu, (bench.CPUTime(b, pids...)-before).Seconds()/time.Since(began).Seconds())
		var all total
		for _, pid := range pids {
			all.add(*usageOf(pid))
		}
		memory, files = append(memory, all.memory-empty.memory), append(files, all.files-empty.files)
	}
	for v, s := range net.statuses(b.Context()) {
		if s == nil || s.Trained < 20 {
			b.Fatalf("peer %d of %d has not kept its pace: run this on an idle machine", v, peers)
		}
	}
	n := float64(peers)
	return cost{bench.Median(cpu) / n, bench.Median(memory) / n, bench.Median(files) / n}
}
