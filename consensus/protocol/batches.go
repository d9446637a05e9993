package protocol

// This file has the values with which peers share each batch of a script. See docs/reference/BATCHES.md.

// MaxMicroBatches bounds the micro-batches of a step that peers divide.
const MaxMicroBatches = 4096

// Portion is a range of the micro-batches of one step: Count of them from index First on, out of Of.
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

// Contribution describes the last step in an Estimate. Of is 0 if the sender does not share batches. Count is 0 if it
// would share them, but has trained its own.
type Contribution struct {
	Portion
	Time  Duration // that the sender needs for one micro-batch; 0: not measured yet
	Spare bool     // no peer has counted on this portion
}

// Division says how the peers divide the batch of one step.
type Division struct {
	// Portion is this peer's. If it is zero, the peer trains whole batches in an order of its own.
	Portion
	// Noise is the norm of the portion's gradient over that of the whole batch. A trainer divides its gradient by Noise,
	// and multiplies its learning rate by it. Package lifecycle sets it.
	Noise float64

	Peers       int // that have a portion
	Least, Most int // micro-batches in their portions

	Obstacle string // why the peer shares no batches although its trainer could, and what would help
}

// Shared reports whether the block is one step that the peers take together.
func (d Division) Shared() bool { return d.Of > 0 }

func (l *line) portion(p Portion) *line {
	return l.int("first", int64(p.First)).int("count", int64(p.Count)).int("micro-batches", int64(p.Of))
}

func (l *line) contribution(c Contribution) *line {
	return l.portion(c.Portion).int("micro-time", int64(c.Time)).flag("spare", c.Spare)
}

func (f *fields) contribution() Contribution {
	portion := Portion{First: int(f.int("first")), Count: int(f.int("count")), Of: int(f.int("micro-batches"))}
	return Contribution{Portion: portion, Time: Duration(f.int("micro-time")), Spare: f.flag("spare")}
}
