package subprocess

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// sendTree is send, and also reaches the descendants that have left the child's process group.
func sendTree(child *exec.Cmd, sig Signal) error {
	others := descendantsOutside(child.Process.Pid) // a signal that ends their parent would hide them
	err := send(child, sig)
	for _, pid := range others {
		if sent := syscall.Kill(pid, sig); sent != nil && !errors.Is(sent, syscall.ESRCH) {
			err = errors.Join(err, fmt.Errorf("signal %s to process %d: %w", sig, pid, sent))
		}
	}
	return err
}

// descendantsOutside returns the processes that descend from a member of a process group and are not in it.
func descendantsOutside(group int) (found []int) {
	entries, _ := os.ReadDir("/proc") // without it, only the group gets the signal
	var next []int
	children := map[int][]int{}
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		stat, _ := os.ReadFile("/proc/" + entry.Name() + "/stat") // empty if the process has ended
		var state string
		var parent, own int
		if _, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent, &own); err != nil {
			continue
		}
		if own == group {
			next = append(next, pid)
		} else {
			children[parent] = append(children[parent], pid)
		}
	}
	for i := 0; i < len(next); i++ {
		found, next = append(found, children[next[i]]...), append(next, children[next[i]]...)
	}
	return found
}
