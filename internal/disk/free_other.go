//go:build !linux && !darwin

package disk

// Free reports that the free space is unknown.
func Free(string) (bytes int64, known bool) { return 0, false }
