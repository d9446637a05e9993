package consensus

import (
	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/vec"
)

// framed connects a codec to the uplink.
type framed struct{ coder *codec.Coder }

func (f *framed) frame(m *Machine, n *neighbour) (Estimate, bool) {
	if f.coder.Congested(&n.track) {
		n.track.Defer()
		return Estimate{}, false
	}
	e := m.last
	if n.queued > e.Seq {
		e = m.renumbered()
	}
	return f.write(m, n, e), true
}

func (f *framed) write(m *Machine, n *neighbour, e Estimate) Estimate {
	block := float64(m.medianStep()) * float64(m.pace.steps)
	return f.coder.Encode(&n.track, e, m.options.Codec.Kind == vec.Auto && float64(m.pace.whole) <= 0.25*block)
}

func (f *framed) resolved(m *Machine, n *neighbour, seq uint64, arrived bool) {
	if f.coder.Resolve(&n.track, seq, arrived); n.track.Deferred() && n.live {
		m.resend(n)
	}
}

func (f *framed) lost(_ *Machine, n *neighbour) { n.track = codec.Link{} }

func (f *framed) read(m *Machine, n *neighbour, e Estimate) (Estimate, string) {
	reason, resync := f.coder.Decode(&n.track, n.name, &e)
	if resync && n.live && m.last.Seq > 0 {
		m.sendEstimate(n, f.write(m, n, m.renumbered()))
	}
	return e, reason
}

func (m *Machine) renumbered() Estimate {
	m.seq++
	e := m.last
	e.Seq = m.seq
	return e
}
