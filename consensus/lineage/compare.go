// Package lineage decides what happens when two models meet. A lineage is all the estimates that descend from one set
// of first weights. The average of two lineages is useless, and the average with a much older estimate undoes training.
//
// A [History] follows one peer's model and describes it in a report. [Compare] turns the reports of two neighbours into
// a verdict, and [Choose] selects the donors of a joining peer. Package lifecycle acts on both.
package lineage

import (
	"math/bits"

	"github.com/starling-ml/starling/consensus/protocol"
)

const (
	// minLead is the lead, in steps, up to which no model counts as behind.
	minLead = 32
	// leadShare is the inverse of the share of its length by which a model must lead to be clearly better trained.
	leadShare = 8
	// maxOtherSigns is the number of different signs, of 64, up to which two models are related. Independent weights
	// differ in about 32.
	maxOtherSigns = 16
)

// Compare returns the verdict of the peer that sent own. Of two models with equal claims, that of the first peer stays;
// first says whether that is this one.
func Compare(own, theirs protocol.Lineage, first bool) protocol.Verdict {
	switch {
	case own.ID == 0 || theirs.ID == 0: // a joining peer fetches over this link
		return protocol.Mix
	case own.ID != theirs.ID:
		return compareLineages(own, theirs)
	case own.Final || theirs.Final: // they do not average, but agree on the final model over this link
		return protocol.Mix
	case behind(own, theirs):
		return protocol.Take
	case behind(theirs, own):
		return protocol.Give
	case own.Solitary && theirs.Solitary: // they have little more in common than their first weights
		return keepsIf(own.Length > theirs.Length || own.Length == theirs.Length && first)
	}
	return protocol.Mix
}

func compareLineages(own, theirs protocol.Lineage) protocol.Verdict {
	switch related := mayBeRelated(own, theirs); {
	case related && (own.Tolerance == Unlimited || theirs.Tolerance == Unlimited):
		return protocol.Mix
	case worthKeeping(own, theirs) && worthKeeping(theirs, own) && !related:
		return protocol.Unrelated
	}
	return keepsIf(precedes(own, theirs))
}

// worthKeeping reports whether only a user may give up lineage r for another. One that is not established yet counts if
// it already has clearly more training than one that is.
func worthKeeping(r, other protocol.Lineage) bool {
	return r.Established || other.Established && leads(r.Length, other.Length)
}

func keepsIf(keeps bool) protocol.Verdict {
	if keeps {
		return protocol.Give
	}
	return protocol.Take
}

func behind(r, other protocol.Lineage) bool {
	return other.Length > r.Length && other.Length-r.Length > r.Tolerance
}

// mayBeRelated reports whether two lineages may be one that agents of an earlier release have trained.
func mayBeRelated(a, b protocol.Lineage) bool {
	return a.Untracked && b.Untracked &&
		(a.Signs == 0 || b.Signs == 0 || bits.OnesCount64(a.Signs^b.Signs) <= maxOtherSigns)
}

// precedes reports whether lineage a replaces b. Lengths decide only if they differ clearly, because all peers of the
// two lineages must reach the same result from reports of different times.
func precedes(a, b protocol.Lineage) bool {
	switch {
	case a.Established != b.Established:
		return a.Established
	case leads(a.Length, b.Length) || leads(b.Length, a.Length):
		return a.Length > b.Length
	case (a.Length == 0) != (b.Length == 0):
		return a.Length > 0
	}
	return a.ID < b.ID
}

func leads(a, b uint64) bool { return a > b && a-b > max(a/leadShare, minLead) }

// Donates reports whether the sender of r can serve a peer that fetches the model which best describes. With anyLength
// the peer does not believe the lengths.
func Donates(r, best protocol.Lineage, anyLength bool) bool {
	return r.ID == best.ID && (anyLength || !leads(best.Length, r.Length))
}

// Choose returns the indices of the reports from whose senders a joining peer fetches. They are of one lineage, and
// none is far behind the others. A report without an ID is from an agent of an earlier release.
func Choose(reports []protocol.Lineage, want protocol.FetchState) (chosen []int) {
	best := target(reports, want)
	for i, r := range reports {
		if Donates(r, best, want.Majority) {
			chosen = append(chosen, i)
		}
	}
	return chosen
}

// target describes the model that a joining peer fetches: a lineage, and the greatest length reported for it.
func target(reports []protocol.Lineage, want protocol.FetchState) (best protocol.Lineage) {
	longest, senders := map[uint64]protocol.Lineage{}, map[uint64]int{}
	for _, r := range reports {
		if senders[r.ID]++; r.Length >= longest[r.ID].Length {
			longest[r.ID] = r
		}
	}
	if want.Lineage != 0 {
		return protocol.Lineage{ID: want.Lineage, Length: max(longest[want.Lineage].Length, want.Length)}
	}
	replaces := func(a, b protocol.Lineage) bool {
		if want.Majority && senders[a.ID] != senders[b.ID] {
			return senders[a.ID] > senders[b.ID]
		}
		return precedes(a, b)
	}
	for _, r := range reports {
		if r.ID != 0 && (best.ID == 0 || replaces(longest[r.ID], best)) {
			best = longest[r.ID]
		}
	}
	if senders[0] > 0 && !best.Established {
		return protocol.Lineage{} // what those agents have trained is unknown, and they would average it with any model
	}
	return best
}

// TrainedTogether reports whether a model cannot be from the trial of one peer. A report does not show that for the
// first steps, or if its sender takes no other model.
func TrainedTogether(r protocol.Lineage) bool {
	return r.Length > minLead && !r.Solitary && r.Tolerance != Unlimited
}
