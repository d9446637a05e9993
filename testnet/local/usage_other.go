//go:build !linux

package local

// usageOf is not supported on this system.
func usageOf(int) *usage { return nil }

// openFileLimit is unknown on this system.
func openFileLimit() uint64 { return 0 }
