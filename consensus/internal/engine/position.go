package engine

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Point is a parameter vector with its position: the steps of the run's clock whose training it holds. The position is
// one more coordinate, so every linear operation treats it like the parameters. It stays 0 unless the driver sets
// protocol.Trained.Advance, which it does only under the recipes that have a gain.
type Point struct {
	Params   []float32
	Position float64
}

// PointOf returns the model in an estimate.
func PointOf(e *protocol.Estimate) Point { return Point{e.Params, e.Position} }

// MoveBy returns p + scale (to - from).
func (p Point) MoveBy(scale float32, from, to Point) Point {
	return Point{
		Params:   vec.MoveBy(p.Params, scale, from.Params, to.Params),
		Position: p.Position + float64(float64(scale)*(to.Position-from.Position)),
	}
}

// AddScaled returns p + scale change.
func (p Point) AddScaled(scale float32, change Point) Point {
	return Point{
		Params:   vec.AddScaled(p.Params, scale, change.Params),
		Position: p.Position + float64(float64(scale)*change.Position),
	}
}

// Point returns the current estimate.
func (m *Machine) Point() Point { return Point{m.model.params, m.model.position} }

// Position returns the position of the current estimate.
func (m *Machine) Position() float64 { return m.model.position }

// MoveTo is SetParams for an estimate with another position.
func (m *Machine) MoveTo(p Point) {
	m.SetParams(p.Params)
	m.model.position = max(p.Position, 0)
}

// Origin returns the estimate from which the block trains.
func (b Block) Origin() Point { return Point{b.Start, b.position} }

// Result returns the estimate with which the block has ended.
func (b Block) Result(done protocol.Trained) Point {
	return Point{done.Params, b.position + done.Advance}
}

// Update returns scale times the change that the block has made.
func (b Block) Update(done protocol.Trained, scale float32) Point {
	return Point{vec.Difference(scale, b.Start, done.Params), float64(scale) * done.Advance}
}

// position returns the position of the result of the mix.
func (x *Mix) position() float64 {
	own := x.machine.Position()
	sum := own
	for i, source := range x.Used {
		sum += float64(float64(source.Weight) * (x.positions[i] - own))
	}
	return sum
}

// meanOf is average for points.
func (m *Machine) meanOf(points []Point) Point {
	var params [][]float32
	var positions []float64
	for _, p := range points {
		params = append(params, p.Params)
		positions = append(positions, p.Position)
	}
	slices.Sort(positions)
	trimmed := min(m.policy.Attackers, (len(points)-1)/2)
	positions = positions[trimmed : len(points)-trimmed]
	sum := 0.0
	for _, position := range positions {
		sum += position
	}
	return Point{m.average(params), sum / float64(len(positions))}
}
