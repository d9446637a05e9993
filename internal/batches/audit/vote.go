package audit

import "slices"

// Vote is the comparison of the samples of one step.
type Vote struct {
	Winner   int   // the index of the sample with which most others agree, or -1 if there are no samples
	Votes    int   // the samples that agree with it, including itself
	Compared int   // the samples that have a gradient
	Outvoted []int // the indexes of those that differ from it
}

// Hold compares some samples, of which any may be nil. In a tie, the earliest wins.
func Hold(samples []*Sample) Vote {
	best := Vote{Winner: -1}
	hasGradients := slices.ContainsFunc(samples, (*Sample).HasGradient)
	for i, s := range samples {
		if s == nil || hasGradients && !s.HasGradient() {
			continue
		}
		v, isUnanimous := voteFor(samples, i)
		if v.Votes > best.Votes {
			best = v
		}
		if isUnanimous {
			break
		}
	}
	return best
}

func voteFor(samples []*Sample, winner int) (v Vote, isUnanimous bool) {
	v.Winner = winner
	voters := 0
	for i, s := range samples {
		if s == nil {
			continue
		}
		voters++
		if s.HasGradient() {
			v.Compared++
		}
		switch Compare(s, samples[winner]).Outcome {
		case Differs:
			v.Outvoted = append(v.Outvoted, i)
		case Agrees:
			v.Votes++
		case Unknown: // it has the same data, which is all that counts outside an audit
			if !samples[winner].HasGradient() {
				v.Votes++
			}
		case Resembles:
		}
	}
	return v, v.Votes == voters
}

// Opposition returns how a sample differs grossly from more than half of all samples. Otherwise it reports false.
func Opposition(s *Sample, all []*Sample) (f Finding, isOpposed bool) {
	opponents := 0
	for _, other := range all {
		if each := Compare(s, other); each.IsGross {
			opponents++
			f = each
		}
	}
	return f, 2*opponents > len(all)
}
