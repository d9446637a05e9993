package engine

import (
	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// CodecLink returns a Link that compresses estimates with Settings.Codec.
func CodecLink() Link { return &codecLink{} }

type codecLink struct{ lazy *codec.Coder }

// maxDenseShare is the fraction of a block that a dense publish may take before codec auto switches to int8. Beyond
// it, estimates arrive stale or blocks wait for the uplink.
const maxDenseShare = 0.25

func (c *codecLink) coder(m *Machine) *codec.Coder {
	if c.lazy == nil {
		c.lazy = codec.New(m.policy.Codec, m.Self(), len(m.Params()), m.policy.Replace)
		if m.config.SerialCodec {
			c.lazy.Serialise()
		}
	}
	return c.lazy
}

func (c *codecLink) Encode(m *Machine, n *Neighbour) (protocol.Estimate, bool) {
	if c.coder(m).Congested(&n.codec) {
		n.codec.Defer()
		return protocol.Estimate{}, false
	}

	// After a resynchronisation, the neighbour ignores the original sequence number.
	return c.encodeLast(m, n, n.queued > m.uplink.last.Seq), true
}

func (c *codecLink) encodeLast(m *Machine, n *Neighbour, renumber bool) protocol.Estimate {
	e := m.uplink.last
	if renumber {
		m.uplink.seq++
		e.Seq = m.uplink.seq
	}
	dense := m.policy.Codec.Kind == vec.Auto && !n.link.lagging &&
		float64(m.timing.denseSend) <= maxDenseShare*float64(m.MedianStep())*float64(m.policy.LocalSteps)
	return c.coder(m).Encode(&n.codec, e, dense)
}

func (c *codecLink) Decode(m *Machine, n *Neighbour, e protocol.Estimate) (protocol.Estimate, string) {
	reason, resync := c.coder(m).Decode(&n.codec, n.Name, &e)
	if resync && n.Live && m.uplink.last.Seq > 0 { // at once, since either end may be waiting for the other
		m.SendEstimate(n, c.encodeLast(m, n, true))
	}
	return e, reason
}

func (c *codecLink) Resolve(m *Machine, n *Neighbour, seq uint64, arrived bool) {
	c.coder(m).Resolve(&n.codec, seq, arrived)
	if n.codec.Deferred() && n.Live {
		m.resend(n)
	}
}

func (*codecLink) LinkDown(_ *Machine, n *Neighbour) { n.codec = codec.Link{} }
