package lifecycle

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
)

// wholeCopier sends a final model as a final estimate, to each neighbour whose Progress asks for it.
type wholeCopier struct {
	sent map[consensus.Peer]uint64 // hash of the model that was last sent
}

func (*wholeCopier) hash(_ *Machine, e *ending) uint64 { return fragment.Hash(e.model) }

func (*wholeCopier) request(*Machine, *agreement) {}

func (c *wholeCopier) handle(m *Machine, a *agreement, ev consensus.Event) bool {
	switch e := ev.(type) {
	case consensus.SendFailed:
		delete(c.sent, e.To)
	case consensus.Received:
		final, ok := e.Message.(consensus.Estimate)
		if !ok || !final.Final() || e.From != a.wants || fragment.Hash(final.Params) != a.wanted.hash {
			return false
		}
		// An average leaves out values that have exploded, and so does this.
		if _, usable := m.recipe.FinalAverage(m.ending.model, finalOf(e.From, final)); usable > 0 {
			m.ending.model = final.Params
			a.adopt(m, a.wanted)
		}
		return true
	}
	return false
}

func finalOf(from consensus.Peer, e consensus.Estimate) map[consensus.Peer][]float32 {
	return map[consensus.Peer][]float32{from: e.Params}
}

func (c *wholeCopier) advance(m *Machine, a *agreement) bool {
	for peer, p := range m.job.Neighbours {
		if hash, sent := c.sent[peer]; p.Wants != m.config.Self || a.source == "" || sent && hash == a.hash {
			continue
		}
		final := m.recipe.FinalEstimate(m.ending.model)
		m.lastSeq = max(m.lastSeq+1, final.Seq)
		final.Seq, c.sent[peer] = m.lastSeq, a.hash
		m.emit(consensus.Send{To: peer, Message: final})
	}
	return false
}
