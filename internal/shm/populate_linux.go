package shm

import "syscall"

// populate maps all pages of shared memory for writing, which would otherwise lengthen the first turns.
func populate(memory []byte) {
	const populateWrite = 23                   // MADV_POPULATE_WRITE
	_ = syscall.Madvise(memory, populateWrite) // Linux before 5.14 maps each page at its first use
}
