package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// CPUTime returns the time for which the threads of some processes have run. /proc/PID/stat would round it to 10 ms.
func CPUTime(tb testing.TB, pids ...int) (total time.Duration) {
	tb.Helper()
	for _, pid := range pids {
		before := total
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // the pattern is valid
		for _, path := range threads {
			var used time.Duration
			if text, err := os.ReadFile(path); err == nil { // a thread may have exited
				_, _ = fmt.Sscan(string(text), &used) // checked below
			}
			total += used
		}
		if total == before {
			tb.Fatalf("no CPU time in /proc/%d/task/*/schedstat: the process has ended, or the kernel keeps none", pid)
		}
	}
	return total
}
