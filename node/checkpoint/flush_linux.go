package checkpoint

import (
	"os"

	"golang.org/x/sys/unix"
)

// startWriteback begins to write a range of a file to the disk, so that Sync does not write all of it in one burst.
func startWriteback(file *os.File, offset, n int64) {
	_ = unix.SyncFileRange(int(file.Fd()), offset, n, unix.SYNC_FILE_RANGE_WRITE) // Sync reports a failure
}
