package wire

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
)

// fragmentMeta is the length of a fragment message's body without its data: the fields of every frame; kind, phase
// and flags; seq, id, round, steps and step time; index, loss, gain and share. The data follow.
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
	e.u8(flagsOf(m))
	e.f32(m.Share)
	e.position(m.Position)
	if m.Position != 0 {
		e.contribution(m.Batch)
	}
}

func (d *decoder) fragment() consensus.Fragment {
	m := consensus.Fragment{
		Seq: d.u64(), Kind: protocol.FragmentKind(d.u8()), ID: d.u64(), Index: d.number(maxDegree, "index"),
		Phase: protocol.Phase(d.u8()), Round: d.u64(), Steps: d.u64(), StepTime: d.duration("step time"),
		Loss: d.f32(), Gain: d.f32(),
	}
	flags := d.u8()
	if m.Behind, m.Compact = flags&flagBehind != 0, flags&flagCompact != 0; m.Kind == protocol.FragmentStatus {
		m.Behind, m.Compact = false, m.Behind
	}
	if flags != flagsOf(m) {
		d.fail(Schema, "fragment message of kind %d with unknown flags %#x", m.Kind, flags)
	}
	m.Share = d.f32()
	return m
}

// Flags of a fragment message. Released agents refuse flagCompact, and ignore flagBehind in a status. A status
// therefore uses that to say that its sender accepts flagCompact.
const flagBehind, flagCompact = 1, 2

func flagsOf(m consensus.Fragment) (flags uint8) {
	if m.Kind == protocol.FragmentStatus {
		m.Behind, m.Compact = m.Compact, false
	}
	if m.Behind {
		flags |= flagBehind
	}
	if m.Compact {
		flags |= flagCompact
	}
	return flags
}

// checkFragment validates the fields of m and the length of its data. Package fragment checks their content.
func (f Format) checkFragment(m consensus.Fragment, length int) *Error {
	switch limit := f.maxData(m); {
	case m.Kind < protocol.FragmentStatus || m.Kind > protocol.FragmentMissing:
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

func (f Format) maxData(m consensus.Fragment) int {
	isPart := f.Parts && m.Kind == protocol.FragmentPart
	allowed := f.Fragments || isPart
	if !allowed || f.Params < 1 {
		return 0
	}
	return fragment.NewLayout(f.Params).MaxLength(m)
}

// maxFragment returns the largest body of a fragment message. That is a patch.
func (f Format) maxFragment(version uint8) uint64 {
	return fragmentMeta + uint64(clockBytes(version)) +
		uint64(f.maxData(consensus.Fragment{Kind: protocol.FragmentPart, Compact: true}))
}

// excludes reports whether k carries a whole model although the run exchanges fragments.
func (f Format) excludes(k kind) bool {
	return f.Fragments && (k == kindEstimate || k == kindContents || k == kindRange)
}

// fragment reads the body of a fragment message. It allocates the data only if all fields are valid.
func (r *Reader) fragment(version uint8, length int) (Packet, error) {
	meta, err := r.grow(min(length, fragmentMeta+clockBytes(version)))
	if err != nil {
		return nil, err
	}
	d, rest := decoder{bytes: meta}, length-len(meta)
	frame := d.frame(r.format, kindFragment)
	m := frame.Message.(consensus.Fragment)
	m.Position = d.position(version)
	if version == clockVersion {
		m.Batch = d.contribution()
	}
	if d.err == nil {
		d.err = r.format.checkFragment(m, rest)
	}
	if d.err != nil {
		err = r.skip(rest)
	} else if isCompressed(m) {
		r.huffman.coded, err = r.extend(r.huffman.coded[:0], rest)
	} else if rest > 0 {
		m.Data, err = r.extend(r.room(m, rest), rest)
	}
	if err == nil {
		err = r.checksum()
	}
	if err != nil {
		return nil, err
	}
	if d.err == nil && isCompressed(m) {
		limit := r.format.maxData(m)
		m.Data, d.err = r.huffman.expand(r.room(m, min(maxExpansion*rest, limit)), r.huffman.coded, limit)
		m.Compact = false
	}
	if d.err != nil {
		d.err.Seq = m.Seq
		return nil, d.err
	}
	frame.Message = m
	return frame, nil
}

// room returns a buffer for length bytes of m. Asks and answers of about the full length get one size, so that any of
// their buffers can be reused for the next.
func (r *Reader) room(m consensus.Fragment, length int) []byte {
	full := r.format.maxData(consensus.Fragment{Kind: protocol.FragmentAsk})
	if m.Kind <= protocol.FragmentAnswer && length > full/2 {
		length = full
	}
	return r.free.Get(length)
}
