package protocol

import "github.com/starling-ml/starling/vec"

// Effect is an output of a machine. The driver must carry out Train, CancelTrain, CutTrain, Send, Save, Expel and
// Diverged in order. Published, Mixed, Lost, Straggling, Leased, Pass and Ignored are observations. Recipe trickle
// adds Access and Fetched, and lifecycle.go has those of package lifecycle.
type Effect interface {
	effect()
	String() string
}

// Train requests a block of Steps local steps from Params. The driver answers with Trained for the same Block. At
// most one block is in flight.
type Train struct {
	Block  uint64
	Params []float32
	Steps  int
	Drift  []float32 // added to the parameters after every local step; may be nil
	Share  Share

	Division Division // unused: the peers divide a batch while its block runs

	// Package lifecycle sets these.
	Anchoring Anchoring   // for a model that is trained in place
	Clock     Clock       // in a run with a clock
	Sample    []vec.Range // in place: the parameters whose change Trained must report
}

// Share is a peer's part of pooled data. With the zero Share, a peer trains on its own data at the normal batch size.
type Share struct {
	// Batches are drawn from the fraction [From, From+Size) of the pool and are Batch times the normal size.
	From, Size, Batch float64

	// With shards, the samples are those of Shards in order, each without its first Skip samples. Shard i of Of holds
	// the samples from i*samples/Of to (i+1)*samples/Of, in an order that depends only on Pass.
	Shards, Skip []int
	Of           int
	Pass         uint64

	// Draw, unless 0, makes the block repeatable at another peer: the samples depend only on Draw and the fields above,
	// and the first step is number Step of the learning rate's schedule.
	Draw, Step uint64
}

// CancelTrain discards the block in flight. A later Trained for that block is ignored.
type CancelTrain struct{ Block uint64 }

// CutTrain ends the block in flight after its current local step. Its Trained reports at least one step.
type CutTrain struct{ Block uint64 }

// Send requests that a message be sent to a neighbour. With Replace, a newer estimate for the same neighbour may
// replace this one in the queue. All other messages keep their order.
type Send struct {
	To      Peer
	Message Message
	Replace bool
}

// Save requests a checkpoint between two blocks. The driver calls Machine.State before the next Step.
type Save struct{ Round uint64 }

// Expel requests a temporary ban of a neighbour that sent an unusable estimate. The driver must answer with Left,
// because the machine may be waiting for that neighbour.
type Expel struct {
	Peer   Peer
	Seq    uint64
	Reason string  // NotFinite or Exploded
	Value  float32 // largest magnitude in the estimate
	Usual  float32 // largest magnitude in this peer's parameters
}

// Diverged reports that a block produced unusable values. The machine has rolled back without publishing them. The
// driver resets the trainer before the next Train or, if no tries are left, stops the peer.
type Diverged struct {
	Steps uint64 // total local steps at the end of the block
	What  string
	At    int // index of the worst parameter; -1: the loss diverged
	Tries int // remaining
}

// Published observes a publish.
type Published struct {
	Round, Seq uint64
	Steps      int // local steps of the last block; 0 in the middle of a block
	Loss       float32
	To         int // number of receivers
	MidBlock   bool
	Codec      vec.CodecKind // empty: dense
	Skipped    bool          // the uplink was busy or a request was open; Seq is that of the previous publish
	Bytes      int           // trickle: fragment data sent since the previous publish, before a link compresses it
}

// Source is one neighbour's part in a mix.
type Source struct {
	Peer      Peer
	Round     uint64
	Seq       uint64
	Weight    float32
	Age       Duration // since its estimate arrived
	Staleness int64    // this peer's round minus Round
	Fresh     bool     // the estimate was not mixed before
}

// Mixed observes a mix.
type Mixed struct {
	Round     uint64
	MidBlock  bool
	Used      []Source    // in peer order
	Missing   []Peer      // live neighbours without an estimate to mix
	Waited    Duration    // from the end of the block to the mix
	WaitedFor Peer        // sender of the message that ended the wait, if any
	Distance  float64     // root mean square of the Euclidean distances to the mixed estimates
	Influence []Influence // sums to 1
	Suspects  []Peer      // mixed neighbours whose estimates are too far away for training to explain
	Passes    float64     // trickle: fragments read or changed, as a multiple of the model
}

// Influence is the weight of one peer in another's mixes, damped by age and averaged over time.
type Influence struct {
	Peer  Peer
	Value float64
}

// Lost observes local steps that were discarded, or that no neighbour mixed in their round.
type Lost struct {
	Round  uint64
	Steps  int
	Reason string
}

// Straggling observes that this peer or a neighbour has become a straggler or has recovered.
type Straggling struct {
	Peer  Peer
	Ratio float64 // its step time over the local median
	On    bool
}

// Leased observes that this peer starts or stops training on a shard.
type Leased struct {
	Pass   uint64
	Shard  int
	Sample int // position in the shard
	End    End // empty: the peer starts
}

// End is the reason why a peer stops training on a shard.
type End string

// Values of End.
const (
	Finished End = "done"    // this peer finished the shard
	Dropped  End = "dropped" // another peer finished it
)

// Pass observes that some peer has finished a shard: Done of Of shards are complete in pass Number.
type Pass struct {
	Number   uint64
	Done, Of int
}

// Complete returns the number of complete passes.
func (p Pass) Complete() uint64 {
	if p.Done == p.Of {
		return p.Number
	}
	return p.Number - 1
}

// Ignored observes an event that changed nothing.
type Ignored struct {
	From   Peer // empty for events that concern no peer
	Reason string
}

func (Train) effect()       {}
func (CancelTrain) effect() {}
func (CutTrain) effect()    {}
func (Send) effect()        {}
func (Save) effect()        {}
func (Expel) effect()       {}
func (Diverged) effect()    {}
func (Published) effect()   {}
func (Mixed) effect()       {}
func (Lost) effect()        {}
func (Straggling) effect()  {}
func (Leased) effect()      {}
func (Pass) effect()        {}
func (Ignored) effect()     {}
