package protocol

// This file has the values that only a run with a clock uses. See package job.

// Progress is the message by which neighbours say how far the run is, and measure the gain. Each
// replaces the sender's previous one.
type Progress struct {
	Stage    Stage
	Position float64 // of the sender's model
	Total    uint64  // at which its run ends; 0: unknown
	Follows  bool    // its trainer follows the clock
	Restored bool    // it has resumed from a checkpoint and has not compared its clock with a neighbour's yet
	Awaits   int     // StageWaiting: the number of peers that it waits for

	Steps      uint64   // that the sender has trained itself
	StepTime   Duration // between two of its steps, including waits; 0: not measured yet
	Throughput float64  // steps per second of all peers together, as far as it knows
	Rate       float32  // its script's learning rate before the gain; 0: unknown
	Gain       float32  // that its own measurements allow; 0: it applies none
	Sketch     []byte   // of its recent updates: SketchSize signed bytes, or none
	Coverage   Coverage // of its training set, as far as it knows

	// Release 0.3.0 described the sender's final model with these. Agreement has replaced them, and they are zero.
	Source Peer   // the peer that computed it; empty: it has none yet
	Hash   uint64 // of the model
	Agreed int    // all peers within this many hops have the same Source
	Wants  Peer   // the neighbour whose model it requests, if any
}

// Stage says what the sender of a Progress does. Its values are part of the wire format.
type Stage uint8

// Values of Stage.
const (
	StageWaiting   Stage = iota + 1 // it has not begun to train
	StageTraining                   // it trains
	StageAveraging                  // its clock has reached the total, and it takes the final average
	StageAgreeing                   // it agrees with its neighbours on one final model
)

const (
	// SketchSize is the length of Progress.Sketch.
	SketchSize = 512
	// MaxPosition bounds the clock. Below it, a float64 resolves a thousandth of a step.
	MaxPosition = 1 << 40
)

// Clock tells a trainer where a block begins in the run. It is zero in a run without a clock.
type Clock struct {
	Position float64 // before the first step, in steps of the script as written
	Advance  float64 // expected for each step; at least 1
	Gain     float64 // factor on the learning rate; at least 1
}

// At returns the position before a step of the block, counted from 0.
func (c Clock) At(step int) float64 { return c.Position + float64(float64(step)*c.Advance) }

// Course is what a trainer reports about its schedule after a block.
type Course struct {
	Follows bool    // it takes its schedule from the clock and applies the gain
	Total   uint64  // the position at which its schedule ends; 0: unknown
	Rate    float64 // its own learning rate in the last step, before the gain; 0: unknown
	Stride  int     // steps of the script as written that one local step covers; 0: 1

	// Layout is set if the trainer can train a Portion of a batch. It needs Follows and no Stride.
	Layout Layout
	// Whole says that it has trained the whole batch in place of its Portion.
	Whole bool
	// Work is the time that the peer would have needed for a shared step by itself; 0: unknown.
	Work Duration
	// Momentum is the share of the previous update that the optimizer keeps, from 0 to 1. Only shared steps need it.
	Momentum float64

	// MaxGain is the highest gain at which its training stays right; 0: any.
	MaxGain float64
	// Coverage describes its training set, and Pass is the steps of the script as written that read all of it.
	Coverage Coverage
	Pass     float64
}

// Stability says what the gain may have done to a block.
type Stability uint8

// Values of Stability.
const (
	AsWritten Stability = iota // the last blocks had about the script's own learning rate
	Raised                     // the gain has raised it
	Unstable                   // it has, and the updates oscillate with a growing length
)

// JobState is the checkpointed state of the run's clock. The JSON names are part of the checkpoint format.
type JobState struct {
	Position float64 `json:"position"`
	Steps    uint64  `json:"steps"`     // trained by this peer
	PeakRate float64 `json:"peak_rate"` // the highest learning rate so far
	Averaged bool    `json:"averaged"`  // with any neighbour
	Alone    float64 `json:"alone"`     // seconds that the fastest peer would have needed for the witnessed steps
	Elapsed  float64 `json:"elapsed"`   // seconds that they took

	Coverage Coverage `json:"coverage,omitzero"`
	SafeRate float64  `json:"safe_rate,omitempty"` // the highest raised learning rate after a divergence

	Together bool `json:"together,omitempty"` // the run has begun with other peers; package lifecycle sets it
}

// Holding observes that the first step waits for more peers, whenever the figures change.
type Holding struct {
	Ready, Needed int    // Ready includes this peer. The wait is over when it equals Needed.
	Missing       []Peer // members that are not ready
}

// Discrepancy observes that a neighbour's Progress has begun or ceased to conflict with this peer's.
type Discrepancy struct {
	Peer        Peer
	What        Conflict
	Own, Theirs float64
	On          bool
}

// Conflict is the subject of a Discrepancy.
type Conflict string

// Values of Conflict.
const (
	OtherTotal  Conflict = "total"    // the two runs end at different positions
	OtherRate   Conflict = "rate"     // the learning rates differ widely
	TooFarClock Conflict = "position" // its clock is further ahead than the peers' speeds explain
)

// Agreed observes the end of the agreement on the final model.
type Agreed struct {
	Source   Peer   // the peer whose final average this peer now holds
	Complete bool   // every other peer of the run has confirmed that model
	Hash     uint64 // see Final
}

func (Progress) message()   {}
func (Holding) effect()     {}
func (Discrepancy) effect() {}
func (Agreed) effect()      {}

// String returns the canonical line.
func (p Progress) String() string {
	return newLine("progress").int("stage", int64(p.Stage)).float64("position", p.Position).uint("total", p.Total).
		flag("follows", p.Follows).flag("restored", p.Restored).int("awaits", int64(p.Awaits)).uint("steps", p.Steps).
		int("step-time", int64(p.StepTime)).float64("throughput", p.Throughput).float32("rate", p.Rate).
		float32("gain", p.Gain).bytes("sketch", p.Sketch).peer("source", p.Source).uint("hash", p.Hash).
		int("agreed", int64(p.Agreed)).peer("wants", p.Wants).coverage(p.Coverage).String()
}

func (f *fields) progress() Progress {
	return Progress{
		Stage: Stage(f.uint("stage")), Position: f.float64("position"), Total: f.uint("total"),
		Follows: f.flag("follows"), Restored: f.flag("restored"), Awaits: int(f.int("awaits")), Steps: f.uint("steps"),
		StepTime: Duration(f.int("step-time")), Throughput: f.float64("throughput"), Rate: f.float32("rate"),
		Gain: f.float32("gain"), Sketch: f.bytes("sketch"), Source: f.peer("source"), Hash: f.uint("hash"),
		Agreed: int(f.int("agreed")), Wants: f.peer("wants"), Coverage: f.coverage(),
	}
}

func (l *line) course(c Course) *line {
	return l.flag("follows", c.Follows).uint("total", c.Total).float64("rate", c.Rate).int("stride", int64(c.Stride)).
		layout(c.Layout).flag("whole", c.Whole).int("work-time", int64(c.Work)).float64("momentum", c.Momentum).
		float64("max-gain", c.MaxGain).coverage(c.Coverage).float64("pass", c.Pass)
}

func (f *fields) course() Course {
	return Course{
		Follows: f.flag("follows"), Total: f.uint("total"), Rate: f.float64("rate"), Stride: int(f.int("stride")),
		Layout: f.layout(), Whole: f.flag("whole"), Work: Duration(f.int("work-time")), Momentum: f.float64("momentum"),
		MaxGain: f.float64("max-gain"), Coverage: f.coverage(), Pass: f.float64("pass"),
	}
}

// String returns the canonical line.
func (e Holding) String() string {
	return newLine("holding").int("ready", int64(e.Ready)).int("needed", int64(e.Needed)).
		peers("missing", e.Missing).String()
}

// String returns the canonical line.
func (e Discrepancy) String() string {
	return newLine("discrepancy").peer("peer", e.Peer).put("what", string(e.What)).float64("own", e.Own).
		float64("theirs", e.Theirs).flag("on", e.On).String()
}

// String returns the canonical line.
func (e Agreed) String() string {
	return newLine("agreed").peer("source", e.Source).flag("complete", e.Complete).uint("hash", e.Hash).String()
}
