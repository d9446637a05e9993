package consensus

// maxCorrection bounds what an update may be made to count for, in local steps: a step many times larger than tuned is
// unstable.
const maxCorrection = 8

// bearable returns how many times an update of some local steps may count.
func bearable(steps int) float64 { return maxCorrection / float64(max(steps, 1)) }

// scale notes an update of some local steps for a round and returns what to multiply it by.
func participationScale(p *Participation, round uint64, steps int) float32 {
	gap := float64(round + 1 - p.Next)
	if p.Gap == 0 {
		p.Gap = gap
	}
	p.Gap += float64(smoothing * (gap - p.Gap))
	p.Next = round + 1
	return float32(max(1, min(p.Gap, bearable(steps))))
}
