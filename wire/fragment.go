package wire

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
)

// fragmentMeta is the length of a fragment message's body without its data: the fields of every frame; kind, phase
// and behind; seq, id, round, steps and step time; index, loss, gain and share. The data follow.
const fragmentMeta = 2*16 + 9 + 3 + 5*8 + 4*4

func (e *encoder) fragment(f Format, m consensus.Fragment) {
	if refusal := f.checkFragment(m, len(m.Data)); refusal != nil {
		e.fail(refusal.Reason, "%s", refusal.Detail)
	}
	e.u64(m.Seq)
	e.u8(uint8(m.Kind))
	e.u64(m.ID)
	e.number(m.Index, maxDegree, "index")
	e.u8(uint8(m.Phase))
	e.u64(m.Round)
	e.u64(m.Steps)
	e.u64(uint64(m.StepTime))
	e.f32(m.Loss)
	e.f32(m.Gain)
	e.bool(m.Behind)
	e.f32(m.Share)
}

func (d *decoder) fragment() consensus.Fragment {
	return consensus.Fragment{
		Seq: d.u64(), Kind: protocol.FragmentKind(d.u8()), ID: d.u64(), Index: d.number(maxDegree, "index"),
		Phase: protocol.Phase(d.u8()), Round: d.u64(), Steps: d.u64(), StepTime: d.duration("step time"),
		Loss: d.f32(), Gain: d.f32(), Behind: d.bool(), Share: d.f32(),
	}
}

// checkFragment validates the fields of m and the length of its data. Package fragment checks their content.
func (f Format) checkFragment(m consensus.Fragment, length int) *Error {
	switch limit := f.maxData(m.Kind, m.Index); {
	case m.Kind < protocol.FragmentStatus || m.Kind > protocol.FragmentPart:
		return refused(Schema, "fragment message of unknown kind %d", m.Kind)
	case m.Phase < protocol.PhaseJoining || m.Phase > protocol.PhaseFinishing:
		return refused(Schema, "fragment message with unknown phase %d", m.Phase)
	case m.Gain != 0 && m.Gain < 1:
		return refused(Schema, "gain %v is neither 0 nor at least 1", m.Gain)
	case m.Kind.HasData() && length == 0:
		return refused(Size, "fragment message of kind %d without data", m.Kind)
	case length > limit:
		return refused(Size, "%d bytes for fragment %d, kind %d has at most %d", length, m.Index, m.Kind, limit)
	}
	return nil
}

func (f Format) maxData(k protocol.FragmentKind, index int) int {
	if !f.Fragments || f.Params < 1 {
		return 0
	}
	return fragment.NewLayout(f.Params).MaxData(k, index)
}

// maxFragment returns the largest body of a fragment message. An ask exceeds a part only in a tiny model.
func (f Format) maxFragment() uint64 {
	return fragmentMeta + uint64(max(f.maxData(protocol.FragmentPart, 0), f.maxData(protocol.FragmentAsk, 0)))
}

// excludes reports whether k carries a whole model although the run exchanges fragments.
func (f Format) excludes(k kind) bool {
	return f.Fragments && (k == kindEstimate || k == kindContents || k == kindRange)
}

// fragment reads the body of a fragment message. It allocates the data only if all fields are valid.
func (r *Reader) fragment(length int) (Packet, error) {
	meta, err := r.grow(min(length, fragmentMeta))
	if err != nil {
		return nil, err
	}
	d, rest := decoder{bytes: meta}, length-len(meta)
	frame := d.frame(r.format, kindFragment)
	m := frame.Message.(consensus.Fragment)
	if d.err == nil {
		d.err = r.format.checkFragment(m, rest)
	}
	if d.err != nil {
		err = r.skip(rest)
	} else if rest > 0 {
		m.Data, err = r.extend(r.free.get(rest), rest)
	}
	if err == nil {
		err = r.checksum()
	}
	if err != nil {
		return nil, err
	}
	if d.err != nil {
		d.err.Seq = m.Seq
		return nil, d.err
	}
	frame.Message = m
	return frame, nil
}
