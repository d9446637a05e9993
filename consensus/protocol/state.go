package protocol

// State is what Restore needs. Right after a Save it describes the peer exactly, and the restored one
// continues identically; at any other time the block in flight is trained again from the estimate.
//
// Everything but Vectors encodes as JSON. Only the vector "estimate" is needed: a restored peer counts
// the other ones that are left out as missing.
type State struct {
	Now        Time // the driver's clock; a restored machine may live on another one
	Epoch      uint64
	Round, Seq uint64
	Block      uint64 // the one in flight
	Steps      uint64
	Loss       float32
	Slow, Join bool
	Saved      Time
	Step       Duration // measured times
	Timed      int      // auto: blocks in the average Step
	Send, Mix  Duration
	Whole      Duration // sending, without a codec
	Influence  float64
	Influenced Time // when influence was last counted; negative: never
	MixPeriod  Duration
	Last       Estimate
	Neighbours []NeighbourState
	Pieces     int            // pulse: held pieces to come
	Balance    BalanceState   // auto
	Stake      Participation  // mutual: participation
	Tree       *TreeState     // dybw, aau
	Exchange   *ExchangeState // adpsgd: under way; nil: none
	Restart    uint64         // d2, gt: the round in which corrections are forgotten, or their generation
	Next       uint64         // and the one after that
	Restarted  uint64         // and the last one
	With       []Peer         // and the neighbours of the last round
	Mass       float64        // sgp: the weight
	Gain       *GainState     // dbw
	Division   *DivisionState // share: speed
	Done, Gone []uint64       // barrier, dybw, aau: by vertex, 1 + latest round told

	Vectors map[string][]float32 `json:"-"`
}

// NeighbourState is what a peer knows of a neighbour. Liveness is not part of it: links are new.
type NeighbourState struct {
	Name             Peer
	Degree           int
	StepTime         Duration
	Slow             bool
	Loss             float64  // auto
	Replica          Estimate // its Params are the vector "replica/NAME"
	Arrived          Time
	Past             bool
	Used             uint64
	Queued, Resolved uint64
	Retry            Time
	Share            float64
	Letters          []LetterState
	Missed           int          // mutual: rounds without a mix with it
	Track            *TrackState  // frames of a codec; nil: none
	Ledger           *LedgerState // sgp, gt with running sums; nil: none
	Heard            *HeardState  // cutoff, dbw; nil: nothing yet
}

// LetterState is what a neighbour said about an open round.
type LetterState struct {
	Round    uint64
	Estimate Estimate // Seq 0: none; its Params are the vector "letter/NAME/ROUND"
	Arrived  Time
	Intent   int8
	Active   int
}

// TreeState is where a peer of dybw or aau is in its cycle.
type TreeState struct {
	Cycle, Open uint64
	Used        [][2]int
}

// ExchangeState is an average that an adpsgd peer has asked for. What it told is the vector "exchange".
type ExchangeState struct {
	To    Peer
	Seq   uint64
	Began Time
}

// HeardState is when the last estimate of a neighbour came, and the last times between two of them, oldest first.
type HeardState struct {
	Last  Time
	Times []Duration
}

// GainState is found in older dbw checkpoints. Restore ignores it.
type GainState struct {
	Loss   [2]float64
	Waited int
}

// BalanceState holds the measurements from which recipe auto scales a peer's updates.
type BalanceState struct {
	Loss float64 // moving average of the training loss; 0: the trainer reports none
	Lag  float64 // fraction by which updates are enlarged for the slow peers in the last mix
}

// Participation measures in how many rounds a peer takes part. Late peers that skip or abort rounds
// apply fewer updates, and the run would converge to the optimum of the fast peers' data; dividing
// the update by the participation rate restores the balance.
type Participation struct {
	Gap  float64 // rounds per update, averaged; 0: no update yet
	Next uint64  // the round after that of the last update
}

// TrackState is what is known about the frames of one link. The vectors are "base/NAME/SEQ",
// "flying/NAME/SEQ" and "heard/NAME/SEQ", and with "/meant" what a frame was to say.
type TrackState struct {
	Base, Flying, Heard []VersionState
	Held                bool
	SentAt, Unread      uint64
	Turn                int
}

// VersionState is an estimate as both ends of a link have it.
type VersionState struct {
	Seq  uint64
	Core []uint32
	Age  int
	Turn int
}

// LedgerState is what a link has given and taken; its amounts are the vectors "given/NAME/I", "taken/NAME/I"
// and "due/NAME".
type LedgerState struct {
	Base, Sent, From, Seen, Heard uint64
	Given, Parts, Taken           []GiftState
	Due                           float64
}

// GiftState is one gift without its amount.
type GiftState struct {
	Seq           uint64
	Weight, Scale float64
}

// DivisionState is what a peer knows of the speeds of all.
type DivisionState struct {
	Unit            float64
	Measured, Since int
	Told            []Speed
	Rota            *RotaState // share: shards
}

// RotaState is what a peer knows of the shards.
type RotaState struct {
	Pass   uint64
	Told   Time
	Leases []LeaseState // those of which something is known
	Mine   []Claim
}

// LeaseState is a lease and when it changed last.
type LeaseState struct {
	Lease
	Heard Time
}

// Claim is a shard that this peer works on.
type Claim struct {
	Pass  uint64
	Shard int
	At    int // samples of it that were trained, by this peer or before it
}

// Snapshot is an estimate as its origin published it, from which a peer can start that joins the run.
type Snapshot struct {
	Origin            Peer
	Seq, Round, Steps uint64
	Params            []float32 // nobody writes it
}
