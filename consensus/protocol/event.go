package protocol

import "github.com/starling-ml/starling/topology"

// Event is an input of a machine. It is one of Wake, Rewired, Joined, Left, Received, Trained, Sent, SendFailed,
// MixTook and Leaving. Recipe trickle adds Accessed, Refetch and Finish, and package lifecycle adds StateFetched,
// BuffersFetched, EndLoop and Restart.
type Event interface {
	event()
	String() string
}

// Wake reports that the time returned by Machine.Wake has come. The first Wake starts the peer.
type Wake struct{}

// Rewired replaces the member list and the graph. A peer that is not in Members trains alone. The replicas of peers
// that remain neighbours are kept.
type Rewired struct {
	Epoch   uint64
	Members []Peer // Members[i] is the peer at vertex i of Graph
	Graph   *topology.Graph
	Slow    []Peer  // members known to be slow; the same list at every member
	Roster  *Roster // of Members and Slow, if the driver shares one between machines; may be nil
}

// Joined reports that the link to a peer is up. It may precede the Rewired that makes the peer a neighbour.
type Joined struct {
	Peer    Peer
	NoClock bool // the peer does not keep the run's clock, and must not be sent Progress
	// Compares says that the peer sends a Lineage and expects one.
	Compares bool
	// Samples is the number of its training samples, or 0. Package lifecycle adds it to Config.Samples.
	Samples uint64
}

// Left reports that the link to a peer is down or its heartbeat has stopped. The machine stops waiting for the peer
// and drops its replica.
type Left struct {
	Peer  Peer
	Cause Departure
}

// Departure is the cause of Left. Package lifecycle uses it to tell whether the neighbour has finished.
type Departure uint8

// Values of Departure.
const (
	LinkLost Departure = iota // the link failed, or the cause is unknown
	Graceful                  // the neighbour announced that it leaves the run
	Moved                     // it is still a member, but a new graph has no edge to it
	Banned                    // this peer expelled it
)

// Received delivers a message that has passed the checks of package wire.
type Received struct {
	From    Peer
	Message Message
}

// Trained answers Train. Params must be a new vector.
type Trained struct {
	Block   uint64
	Params  []float32
	Steps   int // local steps done; fewer than requested if the block was cut
	Loss    float32
	Untimed bool // the block's duration is not representative, for example during a trainer's warm-up

	Device Device // in place, if the trainer's steps run on after they were reported

	Survival *float64 // in place: the result of retention.InPlace.Trained; may be nil

	// A run with a clock reads these.
	Course Course
	Change []float32 // in place: the block's update at the positions of Train.Sample
	Start  []float32 // in place: the parameters there before the block; nil if unknown
	Saved  float64   // in place: the position of the parameters that the trainer returns to if it diverges

	// Advance is what the block's update adds to the position of the model. Package lifecycle sets it.
	Advance float64
	// Portion is unused.
	Portion Portion
	// Step is the run's clock after a shared step, and otherwise 0. The driver sets it if the trainer has applied the
	// gradient of the script's whole batch, as all its neighbours do, or has begun the run at a checkpoint of its own.
	Step float64
	// Span is unused.
	Span int
	// Stability says what the gain may have done to the block. Package lifecycle sets it.
	Stability Stability
	// Limited says that the recipe should rather wait than enlarge updates. Package lifecycle sets it.
	Limited bool
	// Resonates says that stale estimates would amplify an oscillation. Package lifecycle sets it.
	Resonates bool
	// Similarity is the cosine between recent updates and those of the neighbours, or 0 while they oscillate. Package
	// lifecycle sets it.
	Similarity float64
	// ExchangeWorth is the fraction by which twice as many exchanges would raise the gain. Package lifecycle sets it for
	// recipe trickle.
	ExchangeWorth float64
}

// Device describes where a trainer computes, and corrects the duration of a block on an accelerator. A trainer there
// reports a step when it has launched the kernels, and waits for them only in the next turn that reads parameters.
type Device struct {
	Asynchronous bool     // the trainer is such a one
	Queued       Duration // estimates the part of this block's work that a later turn waits for
	Waited       Duration // for the work of earlier blocks, since the previous one ended
	Readable     bool     // the driver can read the trainer's parameters during a block; see Access.Overlaps
	Slowed       Duration // estimates what tasks during this block have added to it, by taking a core from the trainer
}

// Sent reports that an estimate has left the uplink. Over libp2p, the neighbour has acknowledged it.
type Sent struct {
	To  Peer
	Seq uint64
}

// SendFailed reports that an estimate will not arrive: the link is down, the send timed out, or a newer estimate
// replaced it in the queue.
type SendFailed struct {
	To  Peer
	Seq uint64
}

// MixTook reports the measured or simulated duration of a mix. Recipes use it to limit mixing within a block.
type MixTook struct{ Duration Duration }

// Leaving stops the machine. A recipe that conserves a sum hands its part to the neighbours in last estimates, which
// the driver must deliver before it closes the links.
//
// A machine of package lifecycle waits for those deliveries itself, and then emits Ended. If it is taking a final
// average, Leaving ends that with the estimates that have arrived.
type Leaving struct {
	// KeepEstimate makes the estimate itself the final model, even if drift is high and its moving average would be.
	KeepEstimate bool
}

func (Wake) event()       {}
func (Rewired) event()    {}
func (Joined) event()     {}
func (Left) event()       {}
func (Received) event()   {}
func (Trained) event()    {}
func (Sent) event()       {}
func (SendFailed) event() {}
func (MixTook) event()    {}
func (Leaving) event()    {}
