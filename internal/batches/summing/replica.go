package summing

import (
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/floats"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/vec"
)

// Replica is the trainer's side of the conversation for a trainer in Go. Its vector is the gradient, followed by the
// loss, and is never rounded. Its state is the parameters, followed by the optimizer's moments.
type Replica struct {
	// Depth is that of the trainer's state. The driver sets it after a restart.
	Depth uint64

	trainer train.Summer
	block   protocol.Train
	offer   Offer
	params  []float32 // after the last shared step, or nil

	rounding, longest float64 // see audit.Sample
}

// Sizes of a Probe of parameters in float32.
const (
	probedWeights    = 32
	float32Tolerance = 1e-4
)

// Begin starts a block. It reports false if the trainer cannot divide its batches.
func (r *Replica) Begin(t train.Trainer, block protocol.Train) (Begin, bool) {
	layout := LayoutOf(t)
	if !layout.Divisible() {
		r.offer = Offer{}
		return Begin{}, false
	}
	r.trainer, _ = t.(train.Summer)
	r.block = block
	r.offer = Offer{
		Shape: gradient.Shape{Size: len(block.Params) + 1}, MicroBatches: layout.MicroBatches, Rows: layout.Rows,
		Splits: layout.Splits, Repeats: true, Audits: RepeatsPiece,
	}
	b := r.request()
	if slices.Equal(r.params, block.Params) {
		b.Probe = r.probe()
	}
	r.params = nil
	return b, true
}

// LayoutOf describes the batch of a trainer. It is zero unless peers can sum its gradients.
func LayoutOf(t train.Trainer) protocol.Layout {
	if s, ok := t.(train.Summer); ok {
		if l := protocol.LayoutOf(s.Batch()); l.Divisible() && l.Rows%l.MicroBatches == 0 {
			return l
		}
	}
	return protocol.Layout{}
}

func (r *Replica) request() Begin {
	return Begin{Offer: r.offer, Step: uint64(r.block.Clock.Position), Depth: r.Depth}
}

func (r *Replica) probe() *Probe {
	p := &Probe{Tolerance: float32Tolerance}
	for _, b := range fmt.Appendf(nil, "%08x", r.trainer.Checksum()) {
		p.Data = append(p.Data, float32(b))
	}
	for i := range probedWeights {
		p.Weights = append(p.Weights, r.block.Params[i*len(r.block.Params)/probedWeights])
	}
	return p
}

// Describe answers the instruction Describe.
func (r *Replica) Describe() Begin {
	b := r.request()
	b.Probe = r.probe()
	ofParams := extendChecksum(0, floats.Bytes(r.block.Params))
	b.Origin = hash(uint64(extendChecksum(ofParams, floats.Bytes(r.trainer.Moments()))))
	return b
}

// Fraction returns the share of the batch in a task.
func (r *Replica) Fraction(task Range) float64 { return float64(task.Count) / float64(r.offer.Parts()) }

// AuditFraction returns the share of the batch that Audit trains.
func (r *Replica) AuditFraction(scope Scope) float64 {
	passes := 1
	if r.measures(scope) {
		passes++
	}
	return r.Fraction(Range{Count: passes * smallestTask(r.offer)})
}

func (r *Replica) measures(scope Scope) bool { return scope == AuditAll || r.rounding == 0 }

// Audit precedes Train if the instruction asks for it. Go rounds alike on all machines, so a second pass differs only
// if the trainer draws random numbers of its own.
func (r *Replica) Audit(scope Scope) Sample {
	r.follow()
	values := make([]float32, len(r.block.Params))
	pass := func() (sketch []float32, loss float32) {
		clear(values)
		r.trainer.Take(0, smallestTask(r.offer), r.offer.Parts())
		loss = r.trainer.Gradient(r.block.Params, values)
		return audit.SketchOf(values), loss
	}
	sketch, loss := pass()
	length := audit.Length(sketch)
	if sketch == nil || !vec.Finite([]float32{loss}) {
		return Sample{}
	}
	if r.measures(scope) && length > 0 {
		if again, _ := pass(); again != nil {
			r.rounding = max(vec.Distance(sketch, again)/length, audit.SinglePrecision)
		}
	}
	r.longest = max(r.longest, length)
	return Sample{audit.Sample{
		Sketch: sketch, Loss: float64(loss), Longest: r.longest, Precision: audit.SinglePrecision, Rounding: r.rounding,
	}}
}

// Train answers the instruction Train. The driver adds the time.
func (r *Replica) Train(task Range) Submit {
	r.follow()
	values := make([]float32, r.offer.Size)
	last := len(values) - 1
	r.trainer.Take(task.First, task.Count, r.offer.Parts())
	values[last] = r.trainer.Gradient(r.block.Params, values[:last])
	values = vec.Scaled(float32(r.Fraction(task)), values)
	return Submit{Data: floats.Bytes(values), Faulty: !vec.Finite(values), Repeats: true}
}

func (r *Replica) follow() (rate float64) { return r.trainer.Follow(float64(r.request().Step), 1) }

// Finish carries out Apply or Load, and returns the result of the block. It reports false for any other instruction,
// and for a state that does not fit. The driver then trains the block as usual.
func (r *Replica) Finish(i Instruction) (protocol.Trained, bool) {
	if i.Action != Apply && i.Action != Load {
		return protocol.Trained{}, false
	}
	params, moments := vec.Clone(r.block.Params), r.trainer.Moments()
	done := protocol.Trained{
		Block: r.block.Block, Params: params, Steps: 1, Step: float64(i.Head.Step),
		Course: protocol.Course{Follows: true, Rate: r.follow(), Layout: r.offer.layout()},
	}
	switch state := slices.Concat(i.State...); {
	case i.Action == Apply:
		sum := make([]float32, r.offer.Size)
		copy(floats.Bytes(sum), slices.Concat(i.Sum...))
		done.Loss = sum[len(params)]
		r.trainer.Apply(params, sum[:len(params)])
	case len(state) == 4*(len(params)+len(moments)):
		copy(floats.Bytes(moments), state[copy(floats.Bytes(params), state):])
	default:
		return protocol.Trained{}, false
	}
	r.Depth = i.Head.Depth
	r.params = params
	if !vec.Finite(params) { // the driver is about to reset the optimizer
		r.Depth = 0
	}
	return done, true
}

// AsWritten returns a block without its gain, for the instruction Alone.
func AsWritten(block protocol.Train) protocol.Train {
	block.Clock = protocol.Clock{Position: math.Floor(block.Clock.Position), Advance: 1, Gain: 1}
	return block
}

// TrainedWhole completes the result of a block that the trainer has taken by itself, after the given instruction.
func (r *Replica) TrainedWhole(done *protocol.Trained, after Action) {
	r.Depth += uint64(done.Steps)
	if !vec.Finite([]float32{done.Loss}) { // as in Finish
		r.Depth = 0
	}
	done.Course.Layout = r.offer.layout()
	if after == Alone && done.Steps > 0 {
		done.Step = float64(r.request().Step + uint64(done.Steps))
	}
}

// Give returns the state after Finish.
func (r *Replica) Give() Give {
	return NewGive(floats.Bytes(slices.Concat(r.params, r.trainer.Moments())))
}
