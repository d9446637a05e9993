package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// Options select and tune a recipe. A zero field means the recipe's default; [All] lists the defaults.
type Options struct {
	Recipe        string
	LocalSteps    int               // per block
	Quorum        int               // fresh neighbours to wait for
	Fraction      float64           // backup: fraction of the neighbours to wait for
	Grace         protocol.Duration // further wait after the quorum
	GraceFraction float64           // the same in median block times
	Timeout       protocol.Duration // longest wait
	TimeoutFactor float64           // the same in median block times; the shorter timeout applies
	Late          Late              // mutual edges
	Mix           MixSet
	Weights       Weighting
	StaticDegrees bool    // mutual edges: weigh by live neighbours instead of active edges
	Participation bool    // mutual edges: divide updates by the rate of participation
	Momentum      float64 // quasi-global momentum
	Pulse         *PulseOptions

	Budget      protocol.Duration // duration of a block, instead of LocalSteps
	Normalise   bool              // scale updates to the median number of steps (FedNova)
	NoNormalise bool              // do not, even if the recipe does by default; Normalise takes precedence
	Gamma       float64           // consensus step size
	RateCap     float64           // adpsgd, noloco, sgp: bound on the weight of a slow peer's update
	Overlap     int               // sgp: blocks for which a neighbour may be silent
	GapMin      int               // dssp: lead in blocks that is always allowed
	GapMax      int               // dssp: largest lead
	MaxSkip     int               // dssp: rounds that a late peer may skip at once
	FullW       bool              // d2: mix with W instead of (I+W)/2
	RunningSums bool              // gt: track asynchronously
	OuterRate   float64           // noloco: outer learning rate
	OuterMoment float64           // noloco: outer momentum
	Robust      Robust
	Attackers   int // Byzantine neighbours that Robust tolerates
	Codec       vec.Codec
	Share       Sharing
	Shards      int                   // with ByShards: the number of shards
	Lease       protocol.Duration     // with ByShards: time without news after which a lease expires
	Schedule    topology.ScheduleSpec // time-varying topology
	Coding      CodingOptions

	// Compress makes auto send fewer bytes: fragments from CompressedModel parameters, and below that int8 on every link.
	// Other recipes ignore it.
	Compress bool

	// Batches lets the peers of auto divide each batch, in a run with a clock. See NoSharing.
	Batches Batches

	// Clocked says that the run has a clock. Package lifecycle sets it. Under auto peers seldom wait, and each enlarges
	// its updates by the progress that mixing with older estimates undoes.
	Clocked bool
}

// Least returns the number of estimates that the robust rule needs in a mix, or 0 without a rule.
func (o Options) Least() int { return o.Robust.MinInputs(o.Attackers) }

// Late says what a peer does if its round closes while its block is in flight.
type Late = policy.Late

// Values of Late.
const (
	Abort = policy.Abort // discard the block
	Carry = policy.Carry // finish the round anyway; a peer that is always slow then delays the others
	Skip  = policy.Skip  // contribute the stale update to a later round
	Cut   = policy.Cut   // end the block after the current local step
)

// MixSet says which estimates a peer mixes.
type MixSet string

// Values of MixSet.
const (
	Mutual MixSet = "mutual" // edges on which both ends agree in the round
	Latest MixSet = "latest" // the newest estimate of every live neighbour
	Fresh  MixSet = "fresh"  // only estimates not mixed before, which underweights the data of slow peers
)

// Weighting says how the weight of an estimate depends on its age.
type Weighting string

// Values of Weighting.
const (
	Constant   Weighting = "constant"
	InverseAge Weighting = "inverse-age" // divide by 1 + max(0, age - 2m)/m for the median block time m
)

// Robust names an aggregation rule that tolerates b = Options.Attackers Byzantine neighbours.
type Robust = engine.Robust

// Values of Robust.
const (
	Clip = engine.Clip // shorten the 2b longest differences to the next longest (Gaucher et al. 2025, 2410.10418)
	Trim = engine.Trim // omit the b largest and b smallest values of each parameter (BRIDGE-T, 1908.08098)
	NNA  = engine.NNA  // omit the b farthest estimates (Allouah et al. 2023, 2302.01772)
)

// Sharing says how pooled data are divided among peers.
type Sharing string

// Values of Sharing.
const (
	BySpeed  Sharing = "speed"  // data and batch size in proportion to speed
	ByShards Sharing = "shards" // peers lease shards until each has been trained once
)

// PulseOptions disable parts of recipe pulse, for ablation studies.
type PulseOptions struct {
	MaxPieces  int  // largest factor on a slow peer's update; 1: no scaling
	NoMidBlock bool // do not publish or mix within a block; diverges
	Jump       bool // add the scaled update at once instead of in pieces; slower
}
