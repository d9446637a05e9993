package stepcost

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/gradient"
)

const (
	// These give Choice.Copies in seconds. They are about half of the processor time that benchmarks.typical reports,
	// because the rest overlaps with the backward pass or with the transfer.
	valueCost, byteCost = 4e-9, 4e-9
	// forever bounds the seconds of a transfer.
	forever = 1e6
)

// exchanges completes a division in several ways. The slices go to the peers with a portion whose links reach one of
// the rates, or to those that have sent their gradients before the last trainer finishes.
func (s Step) exchanges(d Division, rates []float64, bits gradient.Bits) (all []Choice) {
	bytes, last := float64(s.Gradient.Bytes(bits)), d.Compute()
	copies := protocol.Second.Times(float64(valueCost*float64(s.Gradient.Size)) + float64(byteCost*bytes))
	isEarly := func(i int) bool { return d.Times[i]+transfer(bytes, s.Peers[i].Up)+slack < last }
	add := func(sums func(i int) bool) {
		c := Choice{Division: d, Bits: bits, Copies: copies}
		for i := range s.Peers {
			c.Sums = append(c.Sums, d.Counts[i] > 0 && sums(i))
		}
		if slices.Contains(c.Sums, true) {
			c.Transfer = s.transferOf(c, isEarly)
			all = append(all, c)
		}
	}
	for _, least := range rates {
		add(func(i int) bool { return s.Peers[i].rate() >= least })
	}
	add(isEarly)
	return all
}

// transferOf returns Choice.Transfer, which the busiest link determines. The amounts are in gradients.
func (s Step) transferOf(c Choice, isEarly func(int) bool) (longest protocol.Duration) {
	bytes := float64(s.Gradient.Bytes(c.Bits))
	unsent := func(i int) float64 { return oneIf(c.Counts[i] > 0 && !isEarly(i)) }
	var terms, owners float64
	for i := range s.Peers {
		terms += unsent(i)
		owners += oneIf(c.Sums[i])
	}
	for i, p := range s.Peers {
		slice := oneIf(c.Sums[i]) / owners
		sent := float64(unsent(i)*(1-slice)) + float64(slice*float64(len(s.Peers)-1))
		received := float64(slice*(terms-unsent(i))) + 1 - slice
		longest = max(longest, transfer(sent*bytes, p.Up), transfer(received*bytes, p.Down))
	}
	return longest
}

func transfer(bytes, rate float64) protocol.Duration {
	if rate == 0 {
		return 0
	}
	return protocol.Second.Times(min(bytes/rate, forever))
}

func oneIf(holds bool) float64 {
	if holds {
		return 1
	}
	return 0
}
