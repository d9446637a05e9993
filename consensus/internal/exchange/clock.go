package exchange

import (
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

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
	// A peer is behind if it has missed more than minLag rounds, plus those that its own blocks and spareBlocks more
	// explain. A peer that trained on during a partition is not behind.
	minLag, spareBlocks = 16, 7
	// catchUp is the number of exchanges in which a fragment catches up. Each leaves about a third of the distance.
	catchUp = 3
	// maxAdopted bounds a round or a step count taken from a neighbour. The other neighbours would reject every message
	// of a peer that had adopted one near protocol.MaxLead.
	maxAdopted = protocol.MaxLead / 2
	// maxRemembered bounds clock.lastHeard.
	maxRemembered = 1024
)

func (m *Machine) hearRound(n *neighbour) {
	if m.config.Attackers > 0 {
		return
	}
	round := min(n.round, maxAdopted)
	explained := float64(m.blocks-n.heardAt+spareBlocks) * max(1, 1/m.slowness(n))
	m.missed = m.missed || float64(round) > float64(m.round+minLag)+float64(explained)
	m.heard, n.heardAt = max(m.heard, round), m.blocks
}

// tick advances the clock after a block.
func (m *Machine) tick() {
	m.recordMissed()
	m.round = max(m.round+1, m.heard)
}

func (m *Machine) recordMissed() {
	if m.missed {
		m.fallBehind(m.heard - min(m.round, m.heard))
	}
	m.missed = false
}

// lag is the progress that a fragment has missed.
type lag struct {
	exchanges int           // in which this peer may still take its neighbour's values
	rounds    uint64        // missed
	at        protocol.Time // when the peer found out
	since     uint64        // training.blocks at that time
}

// fallBehind records that every fragment has missed that many more rounds.
func (m *Machine) fallBehind(rounds uint64) {
	for i := range m.fragments {
		l := &m.fragments[i].lag
		if l.exchanges == 0 {
			l.rounds = 0
		}
		*l = lag{exchanges: catchUp, rounds: l.rounds + rounds, at: m.now, since: m.blocks}
	}
}

// behind reports whether this peer takes a fragment from n instead of averaging it. That discards its own training,
// so it ends when the peer has gained as many blocks on n as it had missed.
func (m *Machine) behind(n *neighbour, index int) bool {
	if m.placedWith(n) { // see catch_up.go
		return false
	}
	l := m.fragments[index].lag
	gained := float64(m.blocks-l.since) * (1 - 1/max(m.slowness(n), health.SlowRatio))
	return m.missed && m.phase == protocol.PhaseTraining || l.exchanges > 0 && gained < float64(l.rounds)
}

// Behind reports whether the peer has missed progress that some fragment has not begun to make up for.
func (m *Machine) Behind() bool { return m.missed || m.unrecovered() > 0 }

// unrecovered returns the most rounds that a fragment has missed without an exchange since.
func (m *Machine) unrecovered() (rounds uint64) {
	for i := range m.fragments {
		if l := &m.fragments[i].lag; l.exchanges == catchUp {
			rounds = max(rounds, l.rounds)
		}
	}
	return rounds
}

func (c *clock) remember(n *neighbour) {
	if c.lastHeard == nil || len(c.lastHeard) >= maxRemembered {
		c.lastHeard = map[protocol.Peer]uint64{}
	}
	c.lastHeard[n.name] = n.heardAt
}
