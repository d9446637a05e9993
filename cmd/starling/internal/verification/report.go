package verification

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/vec"
)

// A Report is the result for the user.
type Report struct {
	Lines   []Line
	Failure string // why the job should not be trained like this; empty if it may
}

// A Line is one line of the terminal.
type Line struct{ Label, Text string }

// Distances between two gradients, as shares of the lone one's length.
const (
	float32Rounding = 0.003 // these two are the tolerances of the Trainer's trial of rows
	halfRounding    = 0.1
	// maxApproximation allows a loss that is normalised by its tokens or boxes, as DistributedDataParallel does.
	maxApproximation = 0.3
	// An optimizer may enlarge the distance by updateFactor, and a small update is itself rounded to the weights.
	updateFactor, updateRounding = 4, 0.05
)

// maxLengthRatio lies between a right declaration of the loss, which gives 1, and a wrong one on two peers.
const maxLengthRatio = math.Sqrt2

// Compare compares a lone run with the peers of a shared one. loss is the value of --loss, if any.
func Compare(alone Record, shared []Record, loss string) (r Report) {
	r.compareGradients(alone, shared[0], loss)
	r.compareSpeeds(alone, shared)
	return r
}

func (r *Report) say(label, format string, args ...any) {
	r.Lines = append(r.Lines, Line{label, fmt.Sprintf(format, args...)})
}

// A difference describes some steps of a shared run, relative to the lengths of the lone gradients.
type difference struct {
	steps    int
	distance float64 // the largest
	length   float64 // the median
}

// differenceOf compares the sketches that a function selects. It skips a step for which that returns none.
func differenceOf(alone, shared Record, sketchOf func(Gradient) []float32) (d difference) {
	var lengths []float64
	for _, s := range shared.Gradients {
		sketch := sketchOf(s)
		i := slices.IndexFunc(alone.Gradients, func(a Gradient) bool {
			return a.Step == s.Step && a.BatchNorm == s.BatchNorm && len(sketchOf(a)) == len(sketch)
		})
		if i < 0 {
			continue
		}
		if lone := sketchOf(alone.Gradients[i]); audit.Length(lone) > 0 {
			d.distance = max(d.distance, vec.Distance(lone, sketch)/audit.Length(lone))
			lengths = append(lengths, audit.Length(sketch)/audit.Length(lone))
		}
	}
	if d.steps = len(lengths); d.steps > 0 {
		d.length = median(lengths)
	}
	return d
}

func (r *Report) compareGradients(alone, shared Record, loss string) {
	usesStatistics := func(g Gradient) bool { return alone.BatchNorm && g.BatchNorm }
	d := differenceOf(alone, shared, func(g Gradient) []float32 { return onlyIf(!usesStatistics(g), g.Sketch) })
	if d.steps == 0 {
		r.Failure = "the gradients could not be compared, because the peers have shared no step with a finite " +
			"gradient: see the warnings above, or try the job in float32"
		return
	}
	rounding := float32Rounding
	if alone.Half || shared.Half {
		rounding = halfRounding
	}
	verdict := "which is rounding"
	switch hasOtherLength := max(d.length, 1/d.length) > maxLengthRatio; {
	case d.distance <= rounding:
	case hasOtherLength:
		verdict = fmt.Sprintf("and are %.2f times as long", d.length)
		r.Failure = wrongLength(loss, d.length)
	case alone.Noise:
		verdict = "because the script draws noise for each row; their lengths agree"
	case d.distance <= maxApproximation:
		verdict = "so the loss is only about a mean or a sum over rows; DistributedDataParallel would differ as much"
	default:
		verdict = "although their lengths agree"
		r.Failure = "the loss relates the rows of a batch, or the hosts have other data: sharing batches would train " +
			"another model; use starling.wrap or --set train.batches=whole"
	}
	r.say("gradients", "those of %d shared steps differ from one machine's by up to %s, %s", d.steps,
		percent(d.distance), verdict)
	updates := differenceOf(alone, shared, func(g Gradient) []float32 { return onlyIf(!usesStatistics(g), g.Update) })
	if r.Failure == "" && updates.steps > 0 {
		r.compareUpdates(updates, max(d.distance, rounding))
	}
	live := differenceOf(alone, shared, func(g Gradient) []float32 { return onlyIf(usesStatistics(g), g.Sketch) })
	if live.steps > 0 {
		r.say("batchnorm", "that is with its running statistics; with those of each peer's rows, as under "+
			"DistributedDataParallel, they differ by up to %s", percent(live.distance))
	}
}

func onlyIf(holds bool, sketch []float32) []float32 {
	if !holds {
		return nil
	}
	return sketch
}

// compareUpdates finds what a script does to the sum before its optimizer uses it. ofGradients is their distance.
func (r *Report) compareUpdates(d difference, ofGradients float64) {
	verdict := "which the gradients explain"
	if d.distance > max(updateRounding, updateFactor*ofGradients) {
		verdict = fmt.Sprintf("and are %.2f times as long", d.length)
		r.Failure = "the script changes the summed gradient by something that depends on one peer's rows, as when it " +
			"divides by the tokens that it has counted: use a fixed divisor, or --set train.batches=whole"
	}
	r.say("updates", "those of the optimizer differ by up to %s, %s", percent(d.distance), verdict)
}

func wrongLength(loss string, length float64) string {
	switch {
	case loss == "mean" && length < 1:
		return "the loss is a sum over rows, and no mean: use --loss sum"
	case loss == "sum" && length > 1:
		return "the loss is a mean over rows, and no sum: use --loss mean"
	}
	return "the loss is neither a mean nor a sum over rows, so sharing batches would train another model: use " +
		"starling.wrap or --set train.batches=whole"
}

func (r *Report) compareSpeeds(alone Record, shared []Record) {
	untimed := func(each Record) bool { return each.perStep() <= 0 }
	if untimed(alone) || slices.ContainsFunc(shared, untimed) {
		r.say("speed-up", "not measured, because the script has too few steps")
		return
	}
	step := shared[0].perStep()
	r.say("speed-up", "%.2fx on %d peers: a step takes %.3g s, and %.3g s alone", alone.perStep()/step, len(shared), step,
		alone.perStep())
	if limit := limitOf(shared, step); limit != "" {
		r.say("limit", "%s", limit)
	}
}

// limitOf names the largest part of a shared step besides the model's passes. The peer that waits least waits for none.
func limitOf(shared []Record, step float64) string {
	work := func(r Record) float64 { return r.mean(func(s Step) float64 { return s.Work }) }
	waits := func(r Record) float64 { return r.mean(func(s Step) float64 { return s.Exchange }) }
	last := slices.MinFunc(shared, func(a, b Record) int { return cmp.Compare(waits(a), waits(b)) })
	if !slices.ContainsFunc(shared, func(r Record) bool { return work(r) > 0 }) {
		return ""
	}
	exchange := min(waits(last)/step, 1)
	repeated := max(1-exchange-work(last)/step, 0)
	const small = 0.2
	switch {
	case max(exchange, repeated) < small:
		return fmt.Sprintf("the model's passes, which take %s of a step at %s", percent(1-exchange-repeated), last.Peer)
	case exchange > repeated:
		return fmt.Sprintf("sending the gradients, which takes %s of a step; larger batches or faster links help",
			percent(exchange))
	}
	return fmt.Sprintf("what each peer repeats, such as loading data and the optimizer's step, which takes %s of a step",
		percent(repeated))
}

func percent(share float64) string {
	if share >= 0.1 {
		return fmt.Sprintf("%.0f %%", 100*share)
	}
	return fmt.Sprintf("%.2g %%", max(100*share, 0.0001))
}
