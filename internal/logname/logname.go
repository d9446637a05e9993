// Package logname formats and parses the names of rotated event logs. When events.jsonl is rotated, it becomes
// events.0001.jsonl, the next time events.0002.jsonl, and so on.
package logname

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Rotated returns the path that the current file of a log gets at its nth rotation.
func Rotated(current string, n int) string {
	ext := filepath.Ext(current)
	return fmt.Sprintf("%s.%04d%s", strings.TrimSuffix(current, ext), n, ext)
}

// Parse is the inverse of Rotated, but accepts any number of digits. For a path without a number, it returns that path
// and 0.
func Parse(path string) (current string, n int) {
	for _, ext := range []string{filepath.Ext(path), ""} { // a log need not have an extension
		stem := strings.TrimSuffix(path, ext)
		number := filepath.Ext(stem)
		if n, err := strconv.Atoi(strings.TrimPrefix(number, ".")); err == nil && n > 0 {
			return strings.TrimSuffix(stem, number) + ext, n
		}
	}
	return path, 0
}

// List returns the numbers of the rotated files of a log that exist, oldest first. It counts only the names that
// Rotated returns.
func List(current string) ([]int, error) {
	entries, err := os.ReadDir(filepath.Dir(current))
	var numbers []int
	for _, entry := range entries {
		if _, n := Parse(entry.Name()); n > 0 && entry.Name() == Rotated(filepath.Base(current), n) {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}
