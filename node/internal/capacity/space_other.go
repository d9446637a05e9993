//go:build !linux

package capacity

// Space returns Unknown, because only Linux is measured.
func Space(string) int64 { return Unknown }
