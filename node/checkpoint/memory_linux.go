package checkpoint

import (
	"os"

	"golang.org/x/sys/unix"
)

// memoryFile returns a file without a name. The size of /dev/shm, which is small in containers, does not limit it.
func memoryFile() (*os.File, error) {
	fd, err := unix.MemfdCreate("checkpoint", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), "memory"), nil
}
