package wire

// Double quantisation rounds the scales of a base around their mean, which depends on the order in which a GPU adds. A
// peer with such a base has this word in Hello.Habits, followed by a hash of all frozen values except those scales.
const packedBase = "base-packed:"

// PackedHash returns that word.
func PackedHash(hash string) string { return packedBase + hash }

// differInScales reports whether two signatures differ only in the rounding of their bases' scales.
func differInScales(mine, theirs Hello) bool {
	hash := mine.habit(packedBase)
	return hash != "" && hash == theirs.habit(packedBase) && differInFrozenValues(mine, theirs)
}
