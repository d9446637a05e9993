package capacity

import (
	"runtime"

	"github.com/starling-ml/starling/internal/disk"
)

// Space returns the free bytes in the file system of dir. Like Memory, it measures only Linux.
func Space(dir string) int64 {
	if free, known := disk.Free(dir); known && runtime.GOOS == "linux" {
		return free
	}
	return Unknown
}
