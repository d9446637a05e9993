package capacity

import "syscall"

// Space returns the free bytes in the file system of dir.
func Space(dir string) int64 {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil || s.Blocks == 0 { // a tmpfs without a limit has no blocks
		return Unknown
	}
	return int64(s.Bavail * uint64(s.Bsize))
}
