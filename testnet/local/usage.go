package local

import (
	"time"

	"github.com/starling-ml/starling/testnet"
)

// usage is the resident memory, in MB, and the open files of a process.
type usage struct{ memory, files float64 }

// meter is implemented by networks that can measure each peer's resource usage.
type meter interface {
	// usages returns the usage by vertex, with nil where the peer is not running or the usage is unknown.
	usages() []*usage
}

// usageLog accumulates usage samples during a run.
type usageLog struct {
	length time.Duration // of the run
	all    total
	early  []total // by vertex: in the second quarter, since its process started
	late   []total // in the last quarter
}

// total is a sum of usages.
type total struct {
	usage
	count float64
}

func (t *total) add(u usage) {
	t.memory += u.memory
	t.files += u.files
	t.count++
}

// mean returns zero if there are no samples.
func (t total) mean() usage {
	n := max(t.count, 1)
	return usage{t.memory / n, t.files / n}
}

func newUsageLog(peers int, length time.Duration) *usageLog {
	return &usageLog{length: max(length, 1), early: make([]total, peers), late: make([]total, peers)}
}

// record adds one sample of each process.
func (l *usageLog) record(at time.Duration, now []*usage) {
	for v, u := range now {
		if u == nil {
			continue
		}
		l.all.add(*u)
		switch quarter := 4 * at / l.length; {
		case quarter == 1:
			l.early[v].add(*u)
		case quarter >= 3 && l.early[v].count > 0:
			l.late[v].add(*u)
		}
	}
}

// reset discards the growth samples of a stopped peer, which cannot be compared with those of its next process.
func (l *usageLog) reset(vertex int) { l.early[vertex], l.late[vertex] = total{}, total{} }

// result returns nil if there are no samples. Growth is 1 if no peer ran long enough.
func (l *usageLog) result() *testnet.Usage {
	if l.all.count == 0 {
		return nil
	}
	var early, late usage
	for v := range l.early {
		if l.late[v].count > 0 {
			before, after := l.early[v].mean(), l.late[v].mean()
			early = usage{early.memory + before.memory, early.files + before.files}
			late = usage{late.memory + after.memory, late.files + after.files}
		}
	}
	mean := l.all.mean()
	return &testnet.Usage{
		Memory: mean.memory, MemoryGrowth: ratio(late.memory, early.memory),
		Files: mean.files, FilesGrowth: ratio(late.files, early.files),
	}
}

func ratio(after, before float64) float64 {
	if before == 0 {
		return 1
	}
	return after / before
}
