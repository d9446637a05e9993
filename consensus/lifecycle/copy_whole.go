package lifecycle

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
)

// wholeCopier sends a final model as a final estimate, to each neighbour whose Progress asks for it.
type wholeCopier struct {
	sent     map[consensus.Peer]uint64   // hash of the model that was last sent
	received map[consensus.Peer]received // from neighbours that were asked; it may arrive before their offer of it
}

type received struct {
	params []float32
	hash   uint64
}

func newWholeCopier() *wholeCopier {
	return &wholeCopier{sent: map[consensus.Peer]uint64{}, received: map[consensus.Peer]received{}}
}

func (*wholeCopier) hash(_ *Machine, e *ending) uint64 { return fragment.Hash(e.model) }

func (c *wholeCopier) request(a *agreement) {
	if _, asked := c.received[a.wants]; !asked {
		c.received[a.wants] = received{}
	}
}

func (c *wholeCopier) handle(m *Machine, _ *agreement, ev consensus.Event) bool {
	switch e := ev.(type) {
	case consensus.SendFailed:
		delete(c.sent, e.To)
	case consensus.Received:
		final, ok := e.Message.(consensus.Estimate)
		if _, asked := c.received[e.From]; !ok || !asked || !final.Final() {
			return false
		}
		// An average leaves out values that have exploded, and so does this.
		alone := map[consensus.Peer][]float32{e.From: final.Params}
		if _, usable := m.recipe.FinalAverage(m.ending.model, alone); usable > 0 {
			c.received[e.From] = received{final.Params, fragment.Hash(final.Params)}
		}
		return true
	}
	return false
}

func (c *wholeCopier) advance(m *Machine, a *agreement) bool {
	if r := c.received[a.wants]; r.params != nil && r.hash == a.wanted.hash {
		m.ending.model = r.params
		a.adopt(m, a.wanted)
	}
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
