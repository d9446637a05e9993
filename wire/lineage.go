package wire

import (
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
)

// KeepsLineage is the word in Hello.Habits by which a peer says that it sends a consensus.Lineage and expects one:
// first on a link, and before an Offer. Agents of earlier releases would reject the packet.
const KeepsLineage = "lineage=1"

// HasLineage reports whether the habits of a hello include KeepsLineage.
func HasLineage(habits string) bool { return slices.Contains(strings.Fields(habits), KeepsLineage) }

// lineage appends a Lineage. Package lineage checks the ranges of its numbers.
func (e *encoder) lineage(l consensus.Lineage) {
	for _, v := range []uint64{l.ID, l.Length, l.Steps, l.Tolerance, l.Signs} {
		e.u64(v)
	}
	e.weight(l.Rate)
	e.weight(l.Position)
	for _, flag := range []bool{l.Opening, l.Established, l.Solitary, l.Untracked, l.Final} {
		e.bool(flag)
	}
}

func (d *decoder) lineage() consensus.Lineage {
	return consensus.Lineage{
		ID: d.u64(), Length: d.u64(), Steps: d.u64(), Tolerance: d.u64(), Signs: d.u64(),
		Rate: d.weight(), Position: d.weight(),
		Opening: d.bool(), Established: d.bool(), Solitary: d.bool(), Untracked: d.bool(), Final: d.bool(),
	}
}
