// Package naming holds the conventions by which manifests, results and run folders name runs.
package naming

import (
	"slices"
	"strings"
)

// CaseKey is the key under which results, conditions and --only refer to the case.
const CaseKey = "case"

// ShortKey returns the last segment of a dotted key.
func ShortKey(key string) string { return key[strings.LastIndexByte(key, '.')+1:] }

// KeyMatches reports whether word is the dotted key or one of its segments.
func KeyMatches(key, word string) bool {
	return key == word || slices.Contains(strings.Split(key, "."), word)
}

// FileName replaces the characters that are unsafe in a file name.
func FileName(text string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(`/\:*?"<>| `, r) {
			return '_'
		}
		return r
	}, text)
}
