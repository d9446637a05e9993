package estimate

import (
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/stepcost"
)

// turnTime is the seconds that the agents' turns and the latency of a local network add to a shared step.
const turnTime = 0.02

// maxStep bounds the seconds of a step, so that durations do not overflow.
const maxStep = 1e6

func (j Job) layout() protocol.Layout {
	count := max(j.MicroBatches, 1)
	return protocol.Layout{MicroBatches: count, Rows: count * max(j.Rows, 1), Splits: j.Rows > 1}
}

// forecastShared estimates the job with shared batches, if its agents would prefer those to the gain. It assumes
// that all peers are neighbours, and that equal micro-batches take the whole time of a step. j.Machines are sorted.
func (j Job) forecastShared(gain Forecast) Forecast {
	layout, peers := j.layout(), len(j.Machines)
	if grain, obstacle := shard.Cut(layout, peers); obstacle != "" || !grain.Occupies(peers) {
		return gain
	}
	c := j.sharedStep().Choose()
	if j.freeCopies {
		c.Copies = 0
	}
	step, fastest := turnTime+float64(c.Time())/float64(protocol.Second), min(j.Machines[0].Step, maxStep)
	f := Forecast{Peers: peers, Interval: 1, Portion: c.Most() / c.Unit, Bits: int(c.Bits)}
	f.Rows = c.Unit < j.Rows
	f.Speedup = fastest / step
	f.Training = float64(j.Steps) * j.Machines[0].Step / f.Speedup
	d := protocol.Division{Portion: protocol.Portion{Of: layout.Rows / c.Unit}, Rows: f.Rows, Most: f.Portion}
	pays, withGain := stepcost.Pays(d, layout.MicroBatches, peers, step/fastest, uint64(j.Steps))
	if pays {
		return f
	}
	// The constants of the gain's forecast are those of small batches.
	alone := float64(j.Steps) * j.Machines[0].Step
	gain.Training = max(gain.Training, withGain*alone)
	gain.Speedup = alone / (gain.Training + gain.Ending)
	return gain
}

func (j Job) sharedStep() stepcost.Step {
	s := stepcost.Step{Layout: j.layout()}
	s.Gradient = gradient.Shape{Size: j.Params, Coded: j.Params - j.Params%gradient.Block}
	s.Batch.Parts = s.Layout.Rows
	for i, m := range j.Machines {
		t := stepcost.Trainer{
			MicroBatches: s.Layout.MicroBatches, CallShare: stepcost.UsualCallShare, Overlap: stepcost.UsualOverlap,
		}
		t.CallShare = min(max(t.CallShare, j.reading(i)/m.Step), stepcost.MaxCallShare)
		t.Work = protocol.Second.Times(min(m.Step, maxStep))
		s.Peers = append(s.Peers, stepcost.Peer{Trainer: t, Up: m.Rate, Down: m.Rate})
	}
	return s
}
