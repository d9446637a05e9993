package local

import (
	"fmt"
	"os"
	"syscall"
)

// usageOf reads a process's usage from /proc. It returns nil if the process has exited.
func usageOf(pid int) *usage {
	folder := fmt.Sprintf("/proc/%d", pid)
	text, err := os.ReadFile(folder + "/statm")
	if err != nil {
		return nil
	}
	var size, resident float64
	if _, err := fmt.Sscan(string(text), &size, &resident); err != nil {
		return nil
	}
	files, err := os.ReadDir(folder + "/fd")
	if err != nil {
		return nil
	}
	return &usage{memory: resident * float64(os.Getpagesize()) / 1e6, files: float64(len(files))}
}

// openFileLimit returns this process's limit on open files, or 0 if it is unknown.
func openFileLimit() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return limit.Cur
}
