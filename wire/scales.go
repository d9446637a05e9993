package wire

import "strings"

// Double quantisation rounds the scales of a base around their mean, which depends on the order in which a GPU adds. A
// peer with such a base has this word in Hello.Habits, followed by a hash of all frozen values except those scales.
const packedBase = "base-packed:"

// PackedHash returns that word.
func PackedHash(hash string) string { return packedBase + hash }

// packedHash returns the argument of PackedHash, or "" if the hello has no such word.
func (h Hello) packedHash() string {
	for word := range strings.FieldsSeq(h.Habits) {
		if hash, ok := strings.CutPrefix(word, packedBase); ok {
			return hash
		}
	}
	return ""
}

// differInScales reports whether two signatures differ only in the rounding of their bases' scales.
func differInScales(mine, theirs Hello) bool {
	return mine.packedHash() != "" && mine.packedHash() == theirs.packedHash() && differInFrozenValues(mine, theirs)
}
