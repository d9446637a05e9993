package worker

import (
	"time"

	"github.com/starling-ml/starling/train/pace"
	"github.com/starling-ml/starling/train/remote"
)

// pacer stretches the steps of a script by keeping the turn after each. Its zero value leaves them at full speed.
type pacer struct {
	clock *pace.Clock
	due   time.Time // end of the last step

	shared  func() uint64 // counts the shared steps, whose tasks package sums has stretched already
	skipped uint64        // those of them that the script has reported
}

// whole returns how many of the script's next steps were not shared.
func (p *pacer) whole(steps int) int {
	shared := min(p.shared()-p.skipped, uint64(steps))
	p.skipped += shared
	return steps - int(shared)
}

// stretch waits for the end of steps that began at the given time. The steps of a block follow absolute deadlines, as
// those of Local do. A script's first block is never late, because scripts load data and compile in it.
func (d *driver) stretch(w *Worker, r *Result, began time.Time, steps int, data *remote.Data) {
	p := &d.pacer
	if p.clock == nil {
		return
	}
	if steps = p.whole(steps); steps == 0 {
		return
	}
	if r.Scheduled == 0 {
		p.due = began
	}
	for range min(steps, maxStretched) {
		step := p.clock.Next()
		if data != nil && data.Batch > 0 {
			step = time.Duration(float64(step) * data.Batch)
		}
		r.Scheduled += step
		p.due = p.due.Add(step)
	}
	if w.sleep(p.due, r.Block); d.warmedUp {
		r.Late = max(0, time.Since(p.due))
	}
}

// maxStretched bounds the steps of one turn that are stretched, so that their sum cannot overflow.
const maxStretched = 256
