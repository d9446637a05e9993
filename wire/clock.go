package wire

import (
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus/protocol"
)

// clockVersion is in the header of the packets that only peers with CarriesPosition send each other: an agreement, an
// estimate or a fragment with a position, and a progress with a coverage. All other packets keep Version, so that
// released agents can read them.
const clockVersion = 4

// Words in Hello.Habits.
const (
	// KeepsClock says that the peer keeps the run's clock.
	KeepsClock = "train.goal=sooner"
	// CarriesPosition is the capability for the packets of version 4. Two peers with KeepsClock must both have it.
	CarriesPosition = "position=1"
)

func carriesPosition(h Hello) bool { return slices.Contains(strings.Fields(h.Habits), CarriesPosition) }

// HasClock reports whether the habits of a hello include KeepsClock.
func HasClock(habits string) bool { return slices.Contains(strings.Fields(habits), KeepsClock) }

// compareClock refuses a peer that keeps the clock by the rules of release 0.3.0. That peer prints the text, so it
// names both.
func compareClock(mine, theirs Hello) *Refuse {
	newer, older := mine, theirs
	if !carriesPosition(mine) {
		newer, older = theirs, mine
	}
	differ := carriesPosition(newer) && !carriesPosition(older)
	if !differ || !HasClock(mine.Habits) || !HasClock(theirs.Habits) {
		return nil
	}
	return NewRefuse(CodeProtocol, "%s keeps the run's clock with protocol %d, and %s with protocol %d: upgrade starling "+
		"on %[1]s, which then continues from its checkpoint", older.Name, Version, newer.Name, clockVersion)
}

// positionSize is the length of a position, which follows the other fields of an estimate or a fragment.
const positionSize = 8

func (f Frame) version() uint8 {
	position, _ := protocol.PositionIn(f.Message)
	progress, _ := f.Message.(protocol.Progress)
	if f.kind() == kindAgreement || position != 0 || progress.Coverage.Samples != 0 {
		return clockVersion
	}
	return Version
}

// allows reports whether a packet of this kind may have a version.
func (k kind) allows(version uint8) bool {
	switch k {
	case kindAgreement:
		return version == clockVersion
	case kindEstimate, kindFragment, kindProgress:
		return version == Version || version == clockVersion
	}
	return version == Version || k.versionless()
}

// contributionSize is the length of a Contribution, which follows the position.
const contributionSize = 7*4 + 2*8 + 2

// clockBytes returns what the position and the contribution add to an estimate or a fragment of a version.
func clockBytes(version uint8) int {
	if version == clockVersion {
		return positionSize + contributionSize
	}
	return 0
}

func (e *encoder) contribution(c protocol.Contribution) {
	for _, n := range []int{c.First, c.Count, c.Of, c.Layout.MicroBatches} {
		e.number(n, protocol.MaxMicroBatches, "micro-batches")
	}
	e.number(c.Layout.Rows, protocol.MaxRows, "rows")
	e.bool(c.Layout.Splits)
	e.u64(uint64(c.Cost.Fixed))
	e.u64(uint64(c.Cost.Work))
	e.bool(c.Spare)
	e.number(c.Peers, maxDegree, "averaging peers")
	e.number(c.Span, maxDegree, "span of a step")
}

func (d *decoder) contribution() (c protocol.Contribution) {
	for _, n := range []*int{&c.First, &c.Count, &c.Of, &c.Layout.MicroBatches} {
		*n = d.number(protocol.MaxMicroBatches, "micro-batches")
	}
	c.Layout.Rows = d.number(protocol.MaxRows, "rows")
	c.Layout.Splits = d.bool()
	c.Cost.Fixed = d.duration("fixed time of a step")
	c.Cost.Work = d.duration("time of a batch")
	c.Spare = d.bool()
	c.Peers = d.number(maxDegree, "averaging peers")
	c.Span = d.number(maxDegree, "span of a step")
	if !c.Valid() {
		d.fail(Schema, "portion of %d parts from index %d, in a batch of %d", c.Count, c.First, c.Of)
	}
	return c
}

func (e *encoder) position(v float64) {
	if v != 0 {
		e.weight(v)
	}
}

func (d *decoder) position(version uint8) float64 {
	if version != clockVersion {
		return 0
	}
	v := d.weight()
	if v == 0 {
		d.fail(Schema, "packet of version %d without a position", version)
	}
	return v
}

func (e *encoder) coverage(c protocol.Coverage) {
	if c.Samples == 0 {
		return
	}
	e.u64(c.Samples)
	e.u32(c.Key)
	e.count(c.Parts, protocol.MaxParts, "parts")
	e.count(len(c.Missing), protocol.MaxParts/8, "bytes of a set of parts")
	for _, b := range []byte(c.Missing) {
		e.u8(b)
	}
}

func (d *decoder) coverage() protocol.Coverage {
	if d.version != clockVersion {
		return protocol.Coverage{}
	}
	c := protocol.Coverage{Samples: d.u64(), Key: d.u32(), Parts: d.count(protocol.MaxParts, "parts")}
	c.Missing = protocol.PartSet(d.take(d.count(protocol.MaxParts/8, "bytes of a set of parts")))
	if !c.Valid() {
		d.fail(Schema, "coverage of %d samples in %d parts, with a set of %d bytes", c.Samples, c.Parts, len(c.Missing))
	}
	return c
}

// maxAgreement is the largest body of an agreement: two lists of names, and the other fields.
const maxAgreement = 2*protocol.MaxListed*(MaxName+3) + MaxControl

// agreement appends an Agreement. Package lifecycle checks that its record fits the model.
func (e *encoder) agreement(a protocol.Agreement) {
	e.u64(a.Activity)
	e.count(len(a.Peers), protocol.MaxListed, "peers")
	for _, p := range a.Peers {
		e.text(string(p.Peer), MaxName)
		e.u8(uint8(p.Standing))
	}
	e.bool(a.Final != nil)
	if a.Final != nil {
		e.final(a.Final)
	}
}

func (e *encoder) final(f *protocol.Final) {
	e.u64(f.Total)
	e.u64(f.Shortfall)
	e.u64(f.StoppedAt)
	e.text(string(f.Source), MaxName)
	e.count(len(f.Contributors), protocol.MaxListed, "contributors")
	for _, peer := range f.Contributors {
		e.text(string(peer), MaxName)
	}
	e.count(len(f.Parts), protocol.MaxFragments, "hashes")
	for _, hash := range f.Parts {
		e.u64(hash)
	}
}

func (d *decoder) agreement() protocol.Agreement {
	a := protocol.Agreement{Activity: d.u64()}
	for n := d.count(protocol.MaxListed, "peers"); n > 0 && d.err == nil; n-- {
		a.Peers = append(a.Peers, protocol.PeerState{Peer: d.peer(), Standing: protocol.Standing(d.u8())})
	}
	if d.bool() {
		a.Final = d.final()
	}
	return a
}

func (d *decoder) final() *protocol.Final {
	f := &protocol.Final{Total: d.u64(), Shortfall: d.u64(), StoppedAt: d.u64(), Source: d.peer()}
	for n := d.count(protocol.MaxListed, "contributors"); n > 0 && d.err == nil; n-- {
		f.Contributors = append(f.Contributors, d.peer())
	}
	for n := d.count(protocol.MaxFragments, "hashes"); n > 0 && d.err == nil; n-- {
		f.Parts = append(f.Parts, d.u64())
	}
	f.Hash = protocol.HashOf(f.Parts)
	return f
}
