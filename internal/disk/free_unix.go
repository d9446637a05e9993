//go:build linux || darwin

package disk

import "syscall"

// Free returns the bytes that this user may still write to the file system of dir.
func Free(dir string) (bytes int64, known bool) {
	var s syscall.Statfs_t
	known = syscall.Statfs(dir, &s) == nil && s.Blocks > 0 // a tmpfs without a limit has no blocks
	return int64(s.Bavail) * int64(s.Bsize), known         //nolint:gosec,unconvert // the types differ between systems
}
