package estimate

import (
	"fmt"
	"math"

	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/testnet"
)

// bottleneck returns a sentence that says where sending takes longer than training.
func (g *Growth) bottleneck() string {
	own := g.Rows[g.own]
	slower := fmt.Sprintf("with %d peers whatever the uplinks, for the latency alone is longer", own.Peers)
	if rate := own.breakEvenRate(); rate > 0 {
		slower = fmt.Sprintf("with %d peers and less than %s each", own.Peers, Bits(rate))
	}
	switch from := g.crossover(); from {
	case 0:
		return "training takes longer than sending at every size here; sending would take longer " + slower
	case g.Rows[0].Peers:
		return "sending takes longer than training at every size here, and " + slower
	default:
		return fmt.Sprintf("sending takes longer than training from %d peers on, and %s", from, slower)
	}
}

// crossover returns the smallest size from which sending takes longer than training, or 0 if there is none.
func (g *Growth) crossover() int {
	from := 0
	for i := len(g.Rows) - 1; i >= 0 && g.Rows[i].Sending > g.Rows[i].Training; i-- {
		from = g.Rows[i].Peers
	}
	return from
}

// breakEvenRate returns the uplink rate, in bits per second, at which sending takes as long as training. It returns 0
// if the latency alone takes longer.
func (f Figures) breakEvenRate() float64 {
	left := f.Training - f.Latency
	if left <= 0 {
		return 0
	}
	return f.Copies * 8 * f.MessageSize / left
}

// remedies suggests settings for a network in which sending takes longer than training.
func (g *Growth) remedies(plan *testnet.Plan) []string {
	worst := g.Rows[g.own]
	if last := g.Rows[len(g.Rows)-1]; worst.Sending <= worst.Training {
		worst = last
	}
	if worst.Sending <= worst.Training {
		return nil
	}
	var all []string
	what := fmt.Sprintf("with %d peers, ", worst.Peers)
	if ratio := g.int8Ratio(*plan); ratio > 0 {
		lean := (worst.Sending-worst.Latency)*ratio + worst.Latency
		all = append(all, fmt.Sprintf("%strain.codec.kind int8 cuts sending from %s to %s", what,
			Seconds(worst.Sending), Seconds(lean)))
	}
	switch o := plan.Options; {
	case o.Budget > 0: // the budget sets the length of a block
	case o.LocalSteps == 0 && worst.Steps > 1 && worst.Compute > 1.2*worst.Training:
		all = append(all, o.Recipe+" chooses longer blocks by itself where sending is slow")
	default:
		h := max(1, plan.Options.LocalSteps)
		need := math.Ceil(float64(h) * worst.Sending / worst.Training)
		all = append(all, fmt.Sprintf("%strain.local_steps %.0f makes training as long as sending", what, need))
	}
	if worst.Degree > 2 && worst.Copies > 2 {
		all = append(all, fmt.Sprintf("%sa sparser graph: each neighbour costs %s for every block; "+
			"compare some: %s", what, Seconds((worst.Sending-worst.Latency)/worst.Copies),
			hint.Command("topology", "suggest", "-n", fmt.Sprint(worst.Peers))))
	}
	return all
}

// Seconds formats a time with three significant digits.
func Seconds(s float64) string {
	switch {
	case s == 0:
		return "0"
	case s < 1e-3:
		return fmt.Sprintf("%.3g us", s*1e6)
	case s < 1:
		return fmt.Sprintf("%.3g ms", s*1e3)
	case s < 999.5:
		return fmt.Sprintf("%.3g s", s)
	}
	return fmt.Sprintf("%.0f s", s)
}

// Bits formats a rate in bits per second with three significant digits.
func Bits(rate float64) string {
	for _, unit := range []struct {
		size float64
		name string
	}{{1e9, "Gbit/s"}, {1e6, "Mbit/s"}, {1e3, "kbit/s"}} {
		if rate >= unit.size*0.9995 {
			return fmt.Sprintf("%.3g %s", rate/unit.size, unit.name)
		}
	}
	return fmt.Sprintf("%.3g bit/s", rate)
}
