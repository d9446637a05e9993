package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// noSharing returns why the configuration rules out the shared batches that it asks for, or "".
func (c *Config) noSharing(o consensus.Options) string {
	switch {
	case !o.Batches.MayShare():
		return ""
	case c.Overlap:
		return "worker.overlap is set"
	case c.Samples != nil:
		return "the peers count by their numbers of samples"
	case c.Limits.Time > 0:
		return "train.stop.time may have to skip steps"
	}
	return consensus.NoSharing(o)
}

// amend adds to the recipe's division of a batch what only the lifecycle knows.
func (m *Machine) amend(d protocol.Division) protocol.Division {
	switch {
	case m.job.obstacle != "" && m.job.divisible:
		return protocol.Division{Obstacle: m.job.obstacle}
	case m.job.obstacle != "":
		return protocol.Division{}
	case d.Opening.Of > 0 && m.beginsWithAll():
		members := m.config.Members
		d.Opening = protocol.Portion{First: slices.Index(members, m.config.Self), Count: 1, Of: len(members)}
	}
	return d
}

// beginsWithAll reports whether the run is at its first step, and every other member is a neighbour.
func (m *Machine) beginsWithAll() bool {
	return m.job.Position() == 0 && len(m.adjacent())+1 == len(m.config.Members)
}
