package wire

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
)

// RangeSize is the number of parameters in a range, the unit of a state transfer. A range has one megabyte, so a broken
// stream loses little, and its hash adds little overhead.
const RangeSize = 1 << 18

// MaxSnapshots is the number of snapshots that a peer offers at once.
const MaxSnapshots = 4

// Ask starts a state transfer. It requests snapshots of rounds after Round.
type Ask struct{ Round uint64 }

// Offer answers an Ask with the available snapshots, or with a time to wait if the donor is busy.
type Offer struct {
	Wait      consensus.Duration // until the next Ask; 0 if the donor is ready
	Snapshots []Snapshot
}

// Snapshot identifies an estimate that its origin published. Any peer may forward it.
type Snapshot struct {
	Origin            consensus.Peer
	Seq, Round, Steps uint64
}

// Take chooses one of the snapshots that were offered.
type Take struct {
	Origin consensus.Peer
	Seq    uint64
}

// Contents answers a Take with the hashes of all ranges of the snapshot.
type Contents struct{ Ranges []Hash }

// Fetch requests one range. Requests may be pipelined.
type Fetch struct{ Number int }

// Range answers a Fetch. The Values of a decoded Range are valid until the next packet is read.
type Range struct {
	Number int
	Values []float32
}

// Ranges returns the number of ranges in a parameter vector.
func (f Format) Ranges() int { return (max(f.Params, 0) + RangeSize - 1) / RangeSize }

// Range returns the bounds of a range in the parameter vector.
func (f Format) Range(number int) (from, to int) {
	return number * RangeSize, min((number+1)*RangeSize, f.Params)
}

// Hashes returns the hash of each range of a parameter vector.
func (f Format) Hashes(params []float32) []Hash {
	hashes := make([]Hash, f.Ranges())
	for i := range hashes {
		from, to := f.Range(i)
		hashes[i] = ParamsHash(params[from:to])
	}
	return hashes
}

// Equal reports whether two snapshots have the same content.
func (c Contents) Equal(other Contents) bool { return slices.Equal(c.Ranges, other.Ranges) }

// maxContents and maxRange return the largest bodies of the two packets whose size depends on the model.
func (f Format) maxContents() uint64 { return 2 + 16*uint64(f.Ranges()) }
func (f Format) maxRange() uint64    { return 4 + 4*uint64(min(max(f.Params, 0), RangeSize)) }

func (e *encoder) offer(o Offer) {
	e.u64(uint64(max(o.Wait, 0)))
	e.count(len(o.Snapshots), MaxSnapshots, "snapshots")
	for _, s := range o.Snapshots {
		e.text(string(s.Origin), MaxName)
		e.u64(s.Seq)
		e.u64(s.Round)
		e.u64(s.Steps)
	}
}

func (d *decoder) offer() Offer {
	o := Offer{Wait: d.duration("time to wait")}
	for range d.count(MaxSnapshots, "snapshots") {
		o.Snapshots = append(o.Snapshots, Snapshot{Origin: d.peer(), Seq: d.u64(), Round: d.u64(), Steps: d.u64()})
	}
	return o
}

func (e *encoder) contents(f Format, c Contents) {
	if len(c.Ranges) != f.Ranges() {
		e.fail(Size, "hashes of %d ranges, the run's model has %d", len(c.Ranges), f.Ranges())
	}
	e.u16(uint16(len(c.Ranges)))
	for _, h := range c.Ranges {
		e.hash(h)
	}
}

func (d *decoder) contents(f Format) Contents {
	var c Contents
	n := int(d.u16())
	if n != f.Ranges() {
		d.fail(Size, "hashes of %d ranges, the run's model has %d", n, f.Ranges())
	}
	for range n {
		if d.err != nil {
			break
		}
		c.Ranges = append(c.Ranges, d.hash())
	}
	return c
}

// rangeNumber appends a range number, which must be valid for the model.
func (e *encoder) rangeNumber(f Format, number int) {
	if number < 0 || number >= f.Ranges() {
		e.fail(Size, "range %d, the run's model has %d", number, f.Ranges())
	}
	e.u32(uint32(number))
}

func (d *decoder) rangeNumber(f Format) int {
	number := int(d.u32())
	if number >= f.Ranges() {
		d.fail(Size, "range %d, the run's model has %d", number, f.Ranges())
		return 0
	}
	return number
}

// rangeHead appends a range without its values.
func (e *encoder) rangeHead(f Format, r Range) {
	e.rangeNumber(f, r.Number)
	if from, to := f.Range(r.Number); e.err == nil && len(r.Values) != to-from {
		e.fail(Size, "range %d of %d parameters, it has %d", r.Number, len(r.Values), to-from)
	}
}

// stateRange reads the body of a range.
func (r *Reader) stateRange(length int) (Packet, error) {
	head, err := r.grow(4)
	if err != nil {
		return nil, err
	}
	d := decoder{bytes: head}
	number := d.rangeNumber(r.format)
	from, to := r.format.Range(number)
	if length != 4+4*(to-from) {
		d.fail(Size, "range %d in %d bytes, it has %d", number, length-4, 4*(to-from))
	}
	refusal := d.err
	if refusal != nil {
		err = r.skip(length - 4)
	} else {
		refusal, err = r.rangeValues(to - from)
	}
	if err == nil {
		err = r.checksum()
	}
	if err != nil {
		return nil, err
	}
	if refusal != nil {
		return nil, refusal
	}
	return Range{Number: number, Values: r.values}, nil
}

// rangeValues reads n values into memory that the next range reuses.
func (r *Reader) rangeValues(n int) (refusal *Error, err error) {
	if cap(r.values) < n {
		r.values = make([]float32, n)
	}
	r.values = r.values[:n]
	finite, err := r.floats(r.values)
	if !finite {
		refusal = refused(NaN, "the range has values that are not finite")
	}
	return refusal, err
}
