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
	check := func(c *conflict, needed int, d protocol.Discrepancy) {
		if d.Peer = n.name; c.update(d.On, needed) {
			changes = append(changes, d)
		}
	}
	p := &n.report
	bothStepped := n.stepped == j.now && j.lastTrained >= n.checked
	if bothStepped {
		n.checked = j.now
	}
	totals := protocol.Discrepancy{What: protocol.OtherTotal, Own: float64(j.Total()), Theirs: float64(p.Total)}
	switch totals.On = j.Total() != p.Total; {
	case j.Total() == 0 || p.Total == 0:
	case !totals.On || j.Done() || p.Position >= float64(p.Total): // no further step would change that
		check(&n.total, 1, totals)
	case bothStepped:
		check(&n.total, settling, totals)
	}
	// At either end of a schedule the rate changes by a large factor in a few steps, or within a slow peer's step.
	own, theirs, total := j.course.Rate, float64(p.Rate), float64(j.Total())
	ends := total > 0 && min(j.position, total-j.position) < float64(edge*total)+float64(4*j.block.Advance)
	if own > 0 && theirs > 0 && !ends && bothStepped {
		differs := max(own, theirs) >= rateRatio*min(own, theirs)
		check(&n.rate, lasting, protocol.Discrepancy{What: protocol.OtherRate, Own: own, Theirs: theirs, On: differs})
	}
	canSkip := total > 0 && !j.Done()
	if !j.trusting && j.stepTime.Samples > 0 && canSkip {
		clocks := protocol.Discrepancy{What: protocol.TooFarClock, Own: j.position, Theirs: p.Position}
		clocks.On = p.Position > j.ceiling() && j.Lags(j.position, p.Position)
		check(&n.position, lasting, clocks)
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
