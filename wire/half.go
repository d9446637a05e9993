package wire

import (
	"slices"
	"strings"
)

// The hashes of a frozen base are of values that were rounded to BF16. A float16 copy has been rounded twice, so its
// hashes differ. A peer with a base therefore also has one of these words in Hello.Habits, followed by the hash that a
// float16 copy would have. They contain no "=", so that two different ones cause no warning.
const (
	widerBase = "base:"
	halfBase  = "base-float16:"
)

// HalfHash returns the word for Hello.Habits that describes a frozen base. hash identifies its float16 copy, and isHalf
// says that the peer holds such a copy.
func HalfHash(hash string, isHalf bool) string {
	if isHalf {
		return halfBase + hash
	}
	return widerBase + hash
}

// halfHash returns the arguments of HalfHash. The hash is empty if the hello has no such word.
func (h Hello) halfHash() (hash string, isHalf bool) {
	if hash := h.habit(halfBase); hash != "" {
		return hash, true
	}
	return h.habit(widerBase), false
}

// habit returns the rest of the first word of Habits that has a prefix, or "" if there is none.
func (h Hello) habit(prefix string) string {
	for word := range strings.FieldsSeq(h.Habits) {
		if rest, ok := strings.CutPrefix(word, prefix); ok {
			return rest
		}
	}
	return ""
}

// HasHalfHash reports whether the peer may admit one whose signature has another hash.
func (h Hello) HasHalfHash() bool {
	hash, _ := h.halfHash()
	return hash != ""
}

// differInFrozenValues reports whether two signatures are equal in all else.
func differInFrozenValues(mine, theirs Hello) bool {
	return slices.EqualFunc(mine.Signature, theirs.Signature, func(a, b Tensor) bool {
		if a.frozen() && b.frozen() {
			a.DType = b.DType
		}
		return a.equal(b)
	})
}

// compareRounded explains two signatures that differ only in frozen values, if just one base is in float16. It reports
// whether that is the case. The refusal is nil if that base is a copy of the other.
func compareRounded(mine, theirs Hello) (_ *Refuse, applies bool) {
	here, halfHere := mine.halfHash()
	there, halfThere := theirs.halfHash()
	if halfHere == halfThere || !differInFrozenValues(mine, theirs) {
		return nil, false
	}
	if here == there {
		return nil, true
	}
	half, wider := "this peer", theirs.Name
	if halfThere {
		half, wider = wider, half
	}
	if here == "" || there == "" {
		return NewRefuse(CodeModel, "%s has its frozen base in float16, which %s cannot compare with its own: upgrade "+
			"starling and its Python package there and start it with --fresh, or load both in one type", half, wider), true
	}
	return NewRefuse(CodeModel, "the frozen base of %s is in float16, and is not a copy of that of %s: load the same "+
		"model and revision on both, and on %[2]s in the type in which it is stored", half, wider), true
}
