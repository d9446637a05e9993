// Package capacity measures the memory and the file space that are left on this machine.
package capacity

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// Unknown is the capacity on a system that does not report it.
const Unknown = math.MaxInt64

// Memory returns the bytes that this process can still allocate, and what limits them. root is the root directory of a
// Linux system.
func Memory(root fs.FS) (bytes int64, limit string) {
	bytes = Unknown
	if kb, ok := number(root, "proc/meminfo", "MemAvailable:"); ok {
		bytes, limit = kb<<10, "MemAvailable"
	}
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // without it there is no limit
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(rest, ":")
		if c, ok := cgroups[controller]; ok {
			if left := c.left(root, group); left < bytes {
				bytes, limit = left, "cgroup limit"
			}
		}
	}
	return bytes, limit
}

// cgroup names the files of a memory controller.
type cgroup struct {
	mount, limit string
	used         []string // keys of memory.stat; the page cache is left out because it can be reclaimed
}

// cgroups holds versions 2 and 1, by their controller field in /proc/self/cgroup.
var cgroups = map[string]cgroup{
	"":       {"sys/fs/cgroup", "memory.max", []string{"anon ", "shmem "}},
	"memory": {"sys/fs/cgroup/memory", "memory.limit_in_bytes", []string{"total_rss ", "total_shmem "}},
}

// left returns the least unused memory of a group and its ancestors.
func (c cgroup) left(root fs.FS, group string) int64 {
	least := int64(Unknown)
	for dir := path.Join(c.mount, group); strings.HasPrefix(dir, c.mount); dir = path.Dir(dir) {
		left, ok := number(root, path.Join(dir, c.limit), "")
		if !ok {
			continue
		}
		for _, key := range c.used {
			used, _ := number(root, path.Join(dir, "memory.stat"), key)
			left -= used
		}
		least = min(least, max(left, 0))
	}
	return least
}

// number returns the integer after prefix in the first line of a file that has that prefix.
func number(root fs.FS, name, prefix string) (int64, bool) {
	text, _ := fs.ReadFile(root, name) // a missing file has no number
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			digits, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, err := strconv.ParseInt(digits, 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}
