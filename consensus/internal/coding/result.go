package coding

import (
	"cmp"
	"encoding/binary"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
)

// version identifies a model. If peers have different ones, all take the one that compares highest.
type version struct{ round, hash uint64 }

// versionOf includes the steps in the hash, because they are the position in the schedule of the learning rate.
func versionOf(round, steps uint64, model []float32) version {
	return version{round, fragment.Hash(model) + steps}
}

func (v version) compare(w version) int {
	return cmp.Or(cmp.Compare(v.round, w.round), cmp.Compare(v.hash, w.hash))
}

// result is a linear combination of the updates of some partitions.
type result struct {
	version    version // of the model that was trained
	partitions int     // of the round
	last       bool    // the sender has done the work that the layout gives it
	terms      []term
	values     []uint32

	from    protocol.Peer
	seq     uint64
	arrived protocol.Time
}

// The frame of a result has a header, its terms and its values. docs/reference/PROTOCOL.md describes it.
const headerBytes, termBytes = 11, 9

func (r *result) frame() []byte {
	b := make([]byte, 0, headerBytes+termBytes*len(r.terms)+4*len(r.values))
	b = binary.LittleEndian.AppendUint64(b, r.version.hash)
	b = append(b, byte(r.partitions), byte(len(r.terms)), 0)
	if r.last {
		b[headerBytes-1] = 1
	}
	for _, t := range r.terms {
		b = append(b, byte(t.partition))
		b = binary.LittleEndian.AppendUint32(b, t.coefficient)
		b = binary.LittleEndian.AppendUint32(b, t.hash)
	}
	for _, v := range r.values {
		b = binary.LittleEndian.AppendUint32(b, v)
	}
	return b
}

// parseResult returns the result in an estimate for a model of the given size, or nil if it is malformed. The result
// has no values until readValues, because many arrive after their round has closed.
func parseResult(e protocol.Estimate, size int) *result {
	b := e.Frame
	if len(b) < headerBytes {
		return nil
	}
	partitions, terms := int(b[8]), int(b[9])
	if terms < 1 || terms > partitions || partitions > MaxPartitions || b[10] > 1 ||
		len(b) != headerBytes+termBytes*terms+4*size {
		return nil
	}
	r := &result{
		version: version{e.Round, binary.LittleEndian.Uint64(b)}, partitions: partitions, last: b[10] == 1, seq: e.Seq,
		terms: make([]term, terms),
	}
	b = b[headerBytes:]
	var seen set
	for i := range r.terms {
		t := term{int(b[0]), binary.LittleEndian.Uint32(b[1:]), binary.LittleEndian.Uint32(b[5:])}
		if t.partition >= partitions || seen.has(t.partition) || t.coefficient == 0 || t.coefficient >= prime {
			return nil
		}
		r.terms[i], seen, b = t, seen|1<<t.partition, b[termBytes:]
	}
	return r
}

// readValues copies the values from the frame that r was parsed from.
func (r *result) readValues(frame []byte) {
	b := frame[headerBytes+termBytes*len(r.terms):]
	r.values = make([]uint32, len(b)/4)
	for i := range r.values {
		r.values[i] = binary.LittleEndian.Uint32(b[4*i:])
	}
}
