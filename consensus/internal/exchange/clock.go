package exchange

import "github.com/starling-ml/starling/consensus/protocol"

// clock is a logical clock that counts the blocks of the run's fastest peer. A peer that finds it far ahead has slept
// or was restored from a checkpoint. Averaging its model would undo half of the progress that it missed, so it takes
// its neighbours' values instead.
type clock struct {
	round     uint64
	heard     uint64                   // the latest round of a neighbour
	missed    bool                     // that round is too far ahead
	lastHeard map[protocol.Peer]uint64 // neighbour.heardAt of former neighbours
}

const (
	// A peer is behind if it has missed more than minLag rounds, plus lagFactor times those that its own blocks
	// explain. A peer that trained on during a partition is not behind.
	minLag, lagFactor = 16, 4
	// catchUp is the number of exchanges in which a fragment catches up. Each leaves about a third of the distance.
	catchUp = 3
	// maxRemembered bounds clock.lastHeard.
	maxRemembered = 1024
)

func (m *Machine) hearRound(n *neighbour) {
	if m.config.Attackers > 0 {
		return
	}
	explained := float64(m.blocks-n.heardAt+1) * max(1, 1/m.slowness(n))
	m.missed = m.missed || float64(n.round) > float64(m.round+minLag)+float64(lagFactor*explained)
	m.heard, n.heardAt = max(m.heard, n.round), m.blocks
}

// tick advances the clock after a block.
func (m *Machine) tick() {
	if m.missed {
		m.fallBehind(catchUp)
	}
	m.round, m.missed = max(m.round+1, m.heard), false
}

func (m *Machine) fallBehind(exchanges int) {
	for i := range m.fragments {
		m.fragments[i].behind = exchanges
	}
}

func (c *clock) remember(n *neighbour) {
	if c.lastHeard == nil || len(c.lastHeard) >= maxRemembered {
		c.lastHeard = map[protocol.Peer]uint64{}
	}
	c.lastHeard[n.name] = n.heardAt
}
