package protocol

// State is the content of a checkpoint. A machine restored from the State taken right after a Save continues
// identically. From any other State, it repeats the block in flight.
//
// Everything but Vectors is stored as JSON, so the field names in this file are part of the checkpoint format. Only
// the vector "estimate" is required.
type State struct {
	Now        Time // a restored machine may run on a different clock
	Epoch      uint64
	Round, Seq uint64
	Block      uint64 // in flight
	Steps      uint64
	Loss       float32
	Slow, Join bool
	Saved      Time
	Step       Duration // measured time of a local step
	Timed      int      // auto: blocks averaged in Step
	Send, Mix  Duration // measured times of a publish and a mix
	Whole      Duration // estimated time of a publish without a codec
	Influence  float64
	Influenced Time // of the last mix; negative: none
	MixPeriod  Duration
	Last       Estimate
	Neighbours []NeighbourState
	Pieces     int            // pulse, auto: pieces of the held update that remain
	Balance    BalanceState   // auto
	Stake      Participation  // mutual edges
	Tree       *TreeState     // dybw, aau
	Exchange   *ExchangeState // adpsgd, noloco: the exchange in flight, if any
	Restart    uint64         // d2, gt: round of the next reset; with running sums, the generation
	Next       uint64         // d2, gt: round of the reset after that
	Restarted  uint64         // d2, gt: round of the last reset
	With       []Peer         // d2, gt: live neighbours in the last round
	Mass       float64        // sgp: the push-sum weight
	Gain       *GainState     // unused
	Division   *DivisionState // pooled data
	Done, Gone []uint64       // barrier, dybw, aau: by vertex, 1 + the latest round announced

	// See Estimate.Position. Checkpoints of earlier releases have none of these.
	Position     float64   `json:",omitempty"` // of the estimate
	Positions    []float64 `json:",omitempty"` // trickle: by fragment
	PieceAdvance float64   `json:",omitempty"` // pulse, auto: what one piece adds to Position

	Job       *JobState            `json:",omitempty"` // of package lifecycle; nil in a run without a clock
	Ending    *EndingState         `json:",omitempty"` // of package lifecycle; nil in a run without a clock
	Lineage   *LineageState        `json:",omitempty"` // of package lifecycle; nil in checkpoints of earlier releases
	Retention *RetentionState      `json:"-"`          // of package lifecycle; nil if drift is low
	Vectors   map[string][]float32 `json:"-"`
}

// SetVector stores x under name unless x is nil. Restoring keeps only vectors of the model's length.
func (s *State) SetVector(name string, x []float32) {
	if x != nil {
		s.Vectors[name] = x
	}
}

// NeighbourState is the state kept for one neighbour. It excludes liveness, because links do not survive a restart.
type NeighbourState struct {
	Name             Peer
	Degree           int
	StepTime         Duration
	Slow             bool
	Loss             float64  // auto
	Replica          Estimate // its Params are the vector "replica/NAME"
	Arrived          Time
	Past             bool // Replica may predate the link
	Used             uint64
	Queued, Resolved uint64
	Retry            Time
	Share            float64 // influence
	Letters          []LetterState
	Missed           int          // mutual edges: rounds without a mix
	Track            *TrackState  // codecs
	Ledger           *LedgerState // sgp, gt with running sums
	Heard            *HeardState  // cutoff, dbw
	Cycle            *CycleState  `json:",omitempty"` // auto
}

// LetterState holds a neighbour's messages for one open round.
type LetterState struct {
	Round    uint64
	Estimate Estimate // Seq 0: none; its Params are the vector "letter/NAME/ROUND"
	Arrived  Time
	Intent   int8
	Active   int
}

// TreeState is the progress of a cycle of dybw or aau.
type TreeState struct {
	Cycle, Open uint64
	Used        [][2]int
}

// ExchangeState is an unanswered request for a pairwise average. The estimate sent is the vector "exchange".
type ExchangeState struct {
	To    Peer
	Seq   uint64
	Began Time
}

// HeardState holds the arrival time of a neighbour's last estimate and the recent intervals, oldest first.
type HeardState struct {
	Last  Time
	Times []Duration
}

// CycleState holds the times of a link's cycles. The vectors "past/NAME/0" and "past/NAME/1" belong to it.
type CycleState struct {
	Began   Time
	Last    Duration // length of the previous cycle
	Distant bool

	Positions [2]float64 `json:",omitzero"` // of those vectors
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

// Participation measures how often a peer contributes an update.
type Participation struct {
	Gap  float64 // moving average of the rounds per update; 0: no update yet
	Next uint64  // the round after that of the last update
}

// TrackState is the codec state of one link. Its vectors are "base/NAME/SEQ", "flying/NAME/SEQ" and "heard/NAME/SEQ".
// The suffix "/meant" marks the values before encoding.
type TrackState struct {
	Base, Flying, Heard []VersionState
	Held                bool
	SentAt, Unread      uint64
	Turn                int
}

// VersionState describes an estimate that both ends of a link have decoded.
type VersionState struct {
	Seq  uint64
	Core []uint32
	Age  int
	Turn int
}

// LedgerState holds the running sums of one link. Its vectors are "given/NAME/I", "taken/NAME/I" and "due/NAME".
type LedgerState struct {
	Base, Sent, From, Seen, Heard uint64
	Given, Parts, Taken           []GiftState
	Due                           float64
}

// GiftState is one delta in a LedgerState, without its vector.
type GiftState struct {
	Seq           uint64
	Weight, Scale float64
}

// DivisionState holds the speeds by which pooled data are divided.
type DivisionState struct {
	Unit            float64
	Measured, Since int
	Told            []Speed
	Rota            *RotaState // nil without shards
}

// RotaState is the lease table.
type RotaState struct {
	Pass   uint64
	Told   Time
	Leases []LeaseState // of shards that were leased or trained in this pass
	Mine   []Claim
}

// LeaseState is a lease and the time of its last change.
type LeaseState struct {
	Lease
	Heard Time
}

// Claim is a shard on which this peer trains.
type Claim struct {
	Pass  uint64
	Shard int
	At    int // samples trained by this peer and earlier holders
}

// Snapshot is a published estimate from which a joining peer can start.
type Snapshot struct {
	Origin            Peer
	Seq, Round, Steps uint64
	Params            []float32
	Lineage           Lineage // the donor's; no ID: it keeps none
}
