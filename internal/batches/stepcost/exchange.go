package stepcost

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

const (
	// valueCost stands for a Trainer.Coding that has not been measured, in seconds for each value.
	valueCost = 1e-9
	// agentRate is the bytes per second that an agent can send while it receives as many, with their encryption.
	agentRate = 8e8
	// forever bounds the seconds of a transfer.
	forever = 1e6
)

// exchange completes a division with the best owners of the slices. Those are the peers with a portion whose links
// reach one of the rates, or those that begin to send well before the last one does. Idle peers become owners only if
// that clearly shortens the step, because each owner that freezes costs an exchange.
func (s Step) exchange(d Division, rates []float64, bits gradient.Bits) Choice {
	if bits > max(gradient.Levels, s.MinBits) {
		d = d.withoutOverlap()
	}
	works := func(i int) bool { return !d.Portions[i].isEmpty() }
	last := d.lastToSend()
	var ofWorkers, withIdle []func(i int) bool
	for _, least := range rates {
		isFit := func(i int) bool { return s.Peers[i].rate() >= least && !s.Peers[i].Busy }
		ofWorkers = append(ofWorkers, func(i int) bool { return isFit(i) && works(i) })
		withIdle = append(withIdle, isFit, func(i int) bool { return isFit(i) && !works(i) })
	}
	ofWorkers = append(ofWorkers, func(i int) bool { return works(i) && d.Portions[i].Sends+slack < last })
	best := s.shortest(d, bits, ofWorkers)
	if !slices.ContainsFunc(d.Portions, Portion.isEmpty) {
		return best
	}
	if helped := s.shortest(d, bits, withIdle); helped.Time()+slack < best.Time() {
		return helped
	}
	// A single worker that also sums everything would not wait for its link, and the others would fall behind.
	if isAlone := d.Most() == s.Batch.Parts; isAlone && best.Transfer > slack {
		all := []func(int) bool{func(int) bool { return true }}
		if paced := s.shortest(d, bits, all); paced.Time() <= best.Time()+slack {
			return paced
		}
	}
	return best
}

// shortest tries several sets of owners, of which at least one is not empty.
func (s Step) shortest(d Division, bits gradient.Bits, owners []func(i int) bool) Choice {
	var all []Choice
	for _, sums := range owners {
		c := Choice{Division: d, Bits: bits, Copies: s.copies()}
		for i := range s.Peers {
			c.Sums = append(c.Sums, sums(i))
		}
		if slices.Contains(c.Sums, true) {
			c.Transfer = s.transferOf(c)
			all = append(all, c)
		}
	}
	return slices.MinFunc(all, byTime)
}

func (s Step) copies() protocol.Duration {
	var slowest protocol.Duration
	for _, p := range s.Peers {
		slowest = max(slowest, p.Coding)
	}
	return cmp.Or(slowest, protocol.Second.Times(valueCost*float64(s.Gradient.Size)))
}

// withoutOverlap is for a code that is wider than necessary. That must be cheap even if it is not hidden, because its
// bytes compete with the backward pass for the host's cores and memory.
func (d Division) withoutOverlap() Division {
	d.Portions = slices.Clone(d.Portions)
	for i, p := range d.Portions {
		d.Portions[i].Sends = p.Time
	}
	return d
}

func (d Division) lastToSend() protocol.Duration { return slices.MaxFunc(d.Portions, bySends).Sends }

func bySends(a, b Portion) int { return cmp.Compare(a.Sends, b.Sends) }

// transferOf returns Choice.Transfer, which the busiest link determines. A link cannot finish before it has carried all
// that becomes available from some moment on. Sums do when the last trainer begins to send. Amounts are in gradients.
func (s Step) transferOf(c Choice) protocol.Duration {
	bytes, last := float64(s.Gradient.Bytes(c.Bits)), c.lastToSend()
	var owners float64
	for _, sums := range c.Sums {
		owners += oneIf(sums)
	}
	terms := slices.DeleteFunc(slices.SortedFunc(slices.Values(c.Portions), bySends), Portion.isEmpty)
	end := c.Compute()
	for i, p := range s.Peers {
		own, slice := c.Portions[i], oneIf(c.Sums[i])/owners
		sums := float64(slice * float64(len(s.Peers)-1))
		end = max(end, last+transfer(sums*bytes, p.Up))
		if !own.isEmpty() {
			end = max(end, own.Sends+transfer((1-slice+sums)*bytes, p.Up))
		}
		for j, term := range terms {
			others := float64(len(terms)-j) - oneIf(!own.isEmpty() && own.Sends >= term.Sends)
			end = max(end, term.Sends+transfer((1-slice+float64(slice*others))*bytes, p.Down))
		}
	}
	return end - c.Compute()
}

func transfer(bytes, rate float64) protocol.Duration {
	return protocol.Second.Times(min(bytes/min(cmp.Or(rate, agentRate), agentRate), forever))
}

func oneIf(holds bool) float64 {
	if holds {
		return 1
	}
	return 0
}
