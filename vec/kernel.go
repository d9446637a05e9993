package vec

// Each function has a portable loop, which defines its result. With AVX2 a kernel in assembly computes the same bits
// for most values, and the loop does the rest. The command in asm generates the kernels.

const (
	// turnValues is the number of values in one turn of a kernel's loop.
	turnValues = 32
	// callValues bounds one call of a kernel, because the runtime cannot preempt assembly.
	callValues = 1 << 16
	// streamValues is the length from which a result does not fit the cache together with its input.
	streamValues = 1 << 22
)

// vectorised calls kernel on consecutive ranges of [0, n), and returns where the portable loop must continue. The
// runtime can preempt at the start of kernel, unless the compiler inlines it.
//
//go:noinline
func vectorised(n int, kernel func(lo, hi int)) (done int) {
	if !hasAVX2 {
		return 0
	}
	n &^= turnValues - 1
	for lo := 0; lo < n; lo += callValues {
		kernel(lo, min(lo+callValues, n))
	}
	return n
}

// filling calls fill, which writes a result of n values. If stream is set, its kernels should bypass the cache, which
// saves reading each line before it is written. Such stores need a fence before another core may read them.
func filling(n int, fill func(stream bool)) {
	stream := hasAVX2 && n >= streamValues
	fill(stream)
	if stream {
		storeFence()
	}
}
