package storm

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/testnet"
)

// fault draws one schedule entry.
func (d generator) fault(count int) testnet.Perturbation {
	const ms = time.Millisecond
	p := testnet.Perturbation{
		At: settings.Duration(time.Duration(500+d.IntN(18_000)) * ms), Peers: d.some(count),
		Do: pick(d, testnet.Slow, testnet.Pause, testnet.Kill, testnet.Kill, testnet.Partition, testnet.Relink,
			testnet.Join, testnet.Leave),
	}
	length := d.duration(100*ms, 12_000*ms) // both shorter and longer than the failure timeout
	switch p.Do {
	case testnet.Slow:
		p.Compute, p.For = pick[settings.Factor](d, 2, 5, 20), length
	case testnet.Pause:
		p.For = length
	case testnet.Kill:
		p.RestartAfter, p.Fresh = length, d.chance(0.3)
	case testnet.Partition:
		p.Peers, p.Groups, p.For = "", d.sides(count), length
	case testnet.Relink:
		p.Link, p.For = d.link(), length
	}
	return p
}

// sides draws one or two groups of a partition. The remaining peers form another.
func (d generator) sides(count int) []testnet.Selector {
	sides := make([][]string, 1+d.IntN(2))
	for peer := range count {
		if side := d.IntN(len(sides) + 1); side < len(sides) {
			sides[side] = append(sides[side], fmt.Sprint(peer))
		}
	}
	var groups []testnet.Selector
	for _, side := range sides {
		if side != nil {
			groups = append(groups, testnet.Selector(strings.Join(side, ", ")))
		}
	}
	if groups == nil {
		return []testnet.Selector{"all"}
	}
	return groups
}
