package wire

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// progress appends a Progress. Package job checks the ranges of its numbers.
func (e *encoder) progress(p consensus.Progress) {
	e.u8(uint8(p.Stage))
	e.weight(p.Position)
	e.u64(p.Total)
	e.bool(p.Follows)
	e.bool(p.Restored)
	e.number(p.Awaits, maxDegree, "awaited peers")
	e.u64(p.Steps)
	e.u64(uint64(p.StepTime))
	e.weight(p.Throughput)
	e.f32(p.Rate)
	e.f32(p.Gain)
	e.text(string(p.Source), MaxName)
	e.u64(p.Hash)
	e.number(p.Agreed, maxDegree, "hops")
	e.text(string(p.Wants), MaxName)
	e.count(len(p.Sketch), protocol.SketchSize, "bytes of a sketch")
	for _, b := range p.Sketch {
		e.u8(b)
	}
	e.coverage(p.Coverage)
}

func (d *decoder) progress() consensus.Progress {
	p := consensus.Progress{
		Stage: protocol.Stage(d.u8()), Position: d.weight(), Total: d.u64(), Follows: d.bool(), Restored: d.bool(),
		Awaits: d.number(maxDegree, "awaited peers"), Steps: d.u64(), StepTime: d.duration("step time"),
		Throughput: d.weight(), Rate: d.f32(), Gain: d.f32(), Source: d.peer(), Hash: d.u64(),
		Agreed: d.number(maxDegree, "hops"), Wants: d.peer(),
	}
	if n := d.count(protocol.SketchSize, "bytes of a sketch"); n > 0 {
		p.Sketch = slices.Clone(d.take(n))
	}
	p.Coverage = d.coverage()
	return p
}
