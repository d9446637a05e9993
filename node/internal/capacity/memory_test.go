package capacity

import (
	"testing"
	"testing/fstest"
)

func TestMemory(t *testing.T) {
	t.Parallel()
	root := fstest.MapFS{}
	for _, c := range []struct {
		file, text string // added to the earlier ones
		want       int64
		limit      string
	}{
		{"proc/self/cgroup", "4:memory:/docker/x\n0::/a/b\n", Unknown, ""},
		{"proc/meminfo", "MemTotal: 99 kB\nMemAvailable:   10 kB\n", 10240, "MemAvailable"},
		{"sys/fs/cgroup/a/b/memory.max", "max\n", 10240, "MemAvailable"},
		{"sys/fs/cgroup/a/memory.max", "9000\n", 9000, "cgroup limit"},
		{"sys/fs/cgroup/a/memory.stat", "anon_thp 7\nanon 1000\nfile 5000\nshmem 500\n", 7500, "cgroup limit"},
		{"sys/fs/cgroup/memory/memory.limit_in_bytes", "4096\n", 4096, "cgroup limit"},
	} {
		root[c.file] = &fstest.MapFile{Data: []byte(c.text)}
		if got, limit := Memory(root); got != c.want || limit != c.limit {
			t.Errorf("with %s: %d (%s), want %d (%s)", c.file, got, limit, c.want, c.limit)
		}
	}
}
