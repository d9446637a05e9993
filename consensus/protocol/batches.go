package protocol

// This file has the values with which peers share each batch of a script. See docs/reference/BATCHES.md.

// MaxMicroBatches bounds the parts into which peers divide a batch.
const MaxMicroBatches = 4096

// MaxRows bounds Layout.Rows.
const MaxRows = 1 << 30

// Layout describes the batch of a trainer that can train a Portion of it. It is zero for any other trainer.
type Layout struct {
	MicroBatches int
	Rows         int  // in all of them; 0: unknown
	Splits       bool // the trainer can also train some of the rows of a micro-batch
}

// LayoutOf returns the layout of a trainer in Go, from the result of its method Batch; see train.Accumulator.
func LayoutOf(microBatches, rows int) Layout {
	if l := (Layout{MicroBatches: microBatches, Rows: rows, Splits: rows > 0}); l.Valid() {
		return l
	}
	return Layout{}
}

// Valid reports whether the numbers are within their limits.
func (l Layout) Valid() bool {
	return l.MicroBatches >= 0 && l.MicroBatches <= MaxMicroBatches && l.Rows >= 0 && l.Rows <= MaxRows
}

// Divisible reports whether the batch has more than one part.
func (l Layout) Divisible() bool { return l.MicroBatches > 1 || l.MicroBatches == 1 && l.Splits }

// Cost is the time that a peer needs for a step. It is zero until the peer has timed one.
type Cost struct {
	Fixed Duration // for any portion, such as that of the loader and the optimizer
	Work  Duration // for the forward and backward passes of a whole batch
}

// For returns the time of a step that trains a fraction of the batch.
func (c Cost) For(fraction float64) Duration { return c.Fixed + c.Work.Times(fraction) }

// Portion is a range of the equal parts of one batch: Count of them from index First on, out of Of.
type Portion struct {
	First, Count, Of int
}

// Valid reports whether the range lies within a batch.
func (p Portion) Valid() bool {
	return p.Of <= MaxMicroBatches && p.First >= 0 && p.First <= p.Of && p.Count >= 0 && p.Count <= p.Of-p.First
}

// Fraction returns the part of the batch that the portion holds. The zero Portion is the whole batch.
func (p Portion) Fraction() float64 {
	if p.Of == 0 {
		return 1
	}
	return float64(p.Count) / float64(p.Of)
}

// Among returns the same range of a batch that has another number of parts. It holds at least one.
func (p Portion) Among(parts int) Portion {
	first := p.First * parts / p.Of
	end := (p.First + p.Count) * parts / p.Of
	return Portion{First: first, Count: max(end-first, 1), Of: parts}
}

// CostOf returns the cost that a step on this portion implies. work is the time of its passes, or 0.
func (p Portion) CostOf(took, work Duration) Cost {
	if work <= 0 || work > took {
		work = took
	}
	return Cost{Fixed: took - work, Work: work.Times(1 / p.Fraction())}
}

// Contribution describes the last step in an Estimate or a status. Only agents of release 0.4.0 send one.
type Contribution struct {
	Portion // zero if the sender has trained a batch of its own
	Layout  Layout
	Cost    Cost
	Spare   bool // no peer has counted on this portion
	// Peers is the number with which the sender of a status averages the step, itself included; 0: it still waits.
	Peers int
	// Span is the sender's proposal for Division.Span in the next step.
	Span int
}

// Division says how the peers have divided the batch of one step.
type Division struct {
	// Portion has the number of parts as Of, which is 0 if each peer trains whole batches in an order of its own.
	Portion
	Opening Portion // unused
	// Rows says that the parts are rows. Otherwise each is one or more whole micro-batches.
	Rows bool

	// These are unused, and remain for programs that were written against release 0.4.0.
	Noise               float64
	From                float64
	Inexact             bool
	Teams, Span, Offset int

	Peers       int // that have a portion
	Least, Most int // parts in their portions

	Obstacle string // why the peer shares no batches although its trainer could, and what would help
}

// Shared reports whether the block is one step that the peers take together.
func (d Division) Shared() bool { return d.Of > 0 }

// Steps returns the steps of the script that a shared step covers.
func (d Division) Steps() float64 { return float64(max(d.Span, 1)) }

// For returns the division as a trainer with the given course applies it.
func (d Division) For(c Course) Division {
	if !c.Layout.Divisible() {
		return Division{}
	}
	if d.Opening.Of > 0 && c.Layout.MicroBatches > 1 {
		d.Portion = d.Opening.Among(c.Layout.MicroBatches)
	}
	if c.Whole {
		d.Portion = Portion{Count: d.Of, Of: d.Of}
		d.Noise = 1
	}
	return d
}

func (l *line) portion(p Portion) *line {
	return l.int("first", int64(p.First)).int("count", int64(p.Count)).int("parts", int64(p.Of))
}

func (f *fields) portion() Portion {
	return Portion{First: int(f.int("first")), Count: int(f.int("count")), Of: int(f.int("parts"))}
}

func (l *line) layout(v Layout) *line {
	return l.int("micro-batches", int64(v.MicroBatches)).int("rows", int64(v.Rows)).flag("splits", v.Splits)
}

func (f *fields) layout() Layout {
	return Layout{MicroBatches: int(f.int("micro-batches")), Rows: int(f.int("rows")), Splits: f.flag("splits")}
}

func (l *line) contribution(c Contribution) *line {
	return l.portion(c.Portion).layout(c.Layout).
		int("fixed-time", int64(c.Cost.Fixed)).int("work-time", int64(c.Cost.Work)).flag("spare", c.Spare).
		int("averaging", int64(c.Peers)).int("span", int64(c.Span))
}

func (f *fields) contribution() Contribution {
	return Contribution{
		Portion: f.portion(),
		Layout:  f.layout(),
		Cost:    Cost{Fixed: Duration(f.int("fixed-time")), Work: Duration(f.int("work-time"))},
		Spare:   f.flag("spare"),
		Peers:   int(f.int("averaging")),
		Span:    int(f.int("span")),
	}
}
