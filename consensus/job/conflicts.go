package job

import "github.com/starling-ml/starling/consensus/protocol"

// conflicts tracks the discrepancies with one neighbour.
type conflicts struct {
	total, rate, position conflict
	checked               protocol.Time // when both peers last had a new step
}

// conflict is a discrepancy that counts once it has lasted for some reports.
type conflict struct {
	reports int
	on      bool
}

const (
	// rateRatio is the ratio from which two learning rates differ widely.
	rateRatio = 4
	// lasting is the number of reports for which a difference of rates or positions must last.
	lasting = 20
	// settling is the number of steps in which a script may still adopt the total of a peer with a larger batch.
	settling = 3
	// edge is the share of the run at either end in which rates are not compared.
	edge = 0.05
)

// update reports whether the conflict has begun or ended.
func (c *conflict) update(differs bool, needed int) bool {
	if c.reports++; differs == c.on {
		c.reports = 0
	}
	if c.reports < needed {
		return false
	}
	*c = conflict{on: differs}
	return true
}

// compare returns the discrepancies with n that its latest report begins or ends.
func (j *Job) compare(n *neighbour) (changes []protocol.Discrepancy) {
	check := func(c *conflict, what protocol.Conflict, needed int, own, theirs float64, differs bool) {
		if c.update(differs, needed) {
			changes = append(changes, protocol.Discrepancy{Peer: n.name, What: what, Own: own, Theirs: theirs, On: differs})
		}
	}
	p := &n.report
	bothStepped := n.stepped == j.now && j.lastTrained >= n.checked
	if bothStepped {
		n.checked = j.now
	}
	switch own := j.Total(); {
	case own == 0 || p.Total == 0:
	case own == p.Total || j.Done() || p.Position >= float64(p.Total): // no further step would change that
		check(&n.total, protocol.OtherTotal, 1, float64(own), float64(p.Total), own != p.Total)
	case bothStepped:
		check(&n.total, protocol.OtherTotal, settling, float64(own), float64(p.Total), true)
	}
	// At either end of a schedule the rate changes by a large factor in a few steps, or within a slow peer's step.
	own, theirs, total := j.course.Rate, float64(p.Rate), float64(j.Total())
	ends := total > 0 && min(j.position, total-j.position) < float64(edge*total)+float64(4*j.block.Advance)
	if own > 0 && theirs > 0 && !ends && bothStepped {
		check(&n.rate, protocol.OtherRate, lasting, own, theirs, max(own, theirs) >= rateRatio*min(own, theirs))
	}
	if !j.trusting && j.stepTime.Samples > 0 && !j.Done() && j.Total() > 0 { // or else its loop cannot skip
		doubted := p.Position > j.ceiling() && j.Lags(j.position, p.Position)
		check(&n.position, protocol.TooFarClock, lasting, j.position, p.Position, doubted)
	}
	return changes
}

// close returns the ends of the open discrepancies.
func (c *conflicts) close(peer protocol.Peer) (changes []protocol.Discrepancy) {
	kinds := []protocol.Conflict{protocol.OtherTotal, protocol.OtherRate, protocol.TooFarClock}
	for i, open := range []conflict{c.total, c.rate, c.position} {
		if open.on {
			changes = append(changes, protocol.Discrepancy{Peer: peer, What: kinds[i]})
		}
	}
	return changes
}
