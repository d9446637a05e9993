package checkpoint

import (
	"os"

	"golang.org/x/sys/unix"
)

// startWriteback begins to write a range of a file to the disk, so that Sync does not write all of it in one burst.
func startWriteback(file *os.File, offset, n int64) {
	_ = unix.SyncFileRange(int(file.Fd()), offset, n, unix.SYNC_FILE_RANGE_WRITE) // Sync reports a failure
}

// allocate gives an empty file blocks for size bytes, without writing them.
func allocate(file *os.File, size int64) error { return unix.Fallocate(int(file.Fd()), 0, 0, size) }
