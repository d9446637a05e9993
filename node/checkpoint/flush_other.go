//go:build !linux

package checkpoint

import "os"

// startWriteback leaves the timing to the operating system.
func startWriteback(*os.File, int64, int64) {}
