package protocol

// Message is sent from one peer to another. It is one of Estimate, Established, Intent, Degree, Done, Speed,
// Leases, Decoded, Fragment, Progress, Agreement and Lineage.
//
// All but the last five carry an Epoch, the fingerprint of the sender's member list. Estimate, Intent and Degree
// concern one edge and are accepted from any epoch. An Established from another epoch closes its round but does not
// count towards the cycle.
type Message interface {
	message()
	String() string
}

// Estimate is a peer's parameters, published after training and before mixing.
type Estimate struct {
	Epoch    uint64
	Round    uint64   // rounds that the sender has closed
	Seq      uint64   // increases with every publish of the sender, including those in the middle of a block
	Steps    uint64   // total local steps of the sender
	StepTime Duration // measured time of one local step; 0: not measured yet
	Degree   int      // live neighbours of the sender, for Metropolis weights
	Loss     float32  // training loss of the last block
	Work     int      // local steps of the last block; 0 in the middle of a block
	Params   []float32
	Last     bool // the sender is leaving

	// Position counts the steps of the run's clock whose training Params holds. It is 0 in a run without a clock.
	Position float64 `json:",omitempty"`
	// Batch is set only by agents of release 0.4.0. It is sent only with a Position, and is not checkpointed.
	Batch Contribution `json:"-"`

	// The remaining fields are used only by some recipes and by codecs. Recipes d2 and gt put the round of the
	// next reset in Base, except that gt with running sums puts its generation in Weight instead.

	Base   uint64    // Seq of the sender's estimate to which Frame, Weight and Extra are relative; 0: none
	Answer uint64    // Seq of the receiver's estimate that this one answers or acknowledges; 0: none
	Weight float64   // sgp: weight sent since Base; adpsgd: mixing weight; auto: shortest step time in ns
	Extra  []float32 // gt: the block's update; sgp and gt with running sums: the sum sent since Base
	Frame  []byte    // the encoded parameters, or a result of coded; Params is nil if it is set
}

// Final reports whether e is the contribution of a finished peer to the final average. A last estimate that hands
// over a conserved sum is not one: it has a degree, because its sender still had live neighbours.
func (e Estimate) Final() bool { return e.Last && e.Degree == 0 }

// Established is flooded by a peer that closes a round of dybw or aau over the edge {U, V}.
type Established struct {
	Epoch, Cycle, Round uint64
	U, V                Peer // U < V
}

// Other returns the end of the edge opposite self, or "" if self is not an end.
func (e Established) Other(self Peer) Peer {
	switch self {
	case e.U:
		return e.V
	case e.V:
		return e.U
	}
	return ""
}

// Intent tells a neighbour whether the sender is ready to mix that neighbour's estimate of the round. An edge is
// active when both ends set Include. Under recipe coded, it asks for the neighbour's model and results.
type Intent struct {
	Epoch, Round uint64
	Include      bool
}

// Degree tells the other end of an active edge how many active edges the sender has in the round.
type Degree struct {
	Epoch, Round uint64
	Active       int
}

// Done is flooded by Peer when it has finished a round of the global barrier. With Gone, it is flooded by a neighbour
// that cannot reach Peer, so that no member waits for Peer in that round.
type Done struct {
	Epoch, Round uint64
	Peer         Peer
	Gone         bool
}

// Decoded tells a neighbour that the sender has closed a round of recipe coded.
type Decoded struct {
	Round      uint64
	Model      uint64 // hash of the model that the round has trained
	Partitions int    // of the round
	Chosen     uint64 // the partitions in its sum, one bit for each
	Seq        uint64 // of the last estimate sent to the receiver, which this message may overtake
}

// Speed is flooded by a peer whose measured speed has changed, so that all members divide pooled data alike.
type Speed struct {
	Epoch    uint64
	Peer     Peer
	Version  uint64   // increases with every Speed of Peer; coded: the round from which it applies
	StepTime Duration // of one local step with an equal share of the batch
}

// Leases is flooded by a peer that has leased or finished shards of pooled data. A new neighbour is sent all leases.
// With an empty List it only announces the pass.
type Leases struct {
	Epoch uint64
	Pass  uint64 // over the data, counted from 1; all earlier passes are complete
	List  []Lease
}

// Lease is the progress of one shard in a pass. It is not exclusive: several peers on one shard only waste time.
type Lease struct {
	Shard  int
	Issued int  // times the shard was leased in this pass
	Holder Peer // the latest holder; empty: none
	Done   int  // samples trained, from the start of the shard
}

// MaxShards bounds the number of shards, because every peer stores a lease for each.
const MaxShards = 4096

// MaxLeases bounds the leases in one message.
const MaxLeases = 96

// Merge combines two reports on the same shard. It is commutative, associative and idempotent, so peers converge
// whatever the order of messages.
func (l Lease) Merge(other Lease) Lease {
	done := max(l.Done, other.Done)
	if other.Issued > l.Issued || (other.Issued == l.Issued && other.Holder > l.Holder) {
		l = other
	}
	l.Done = done
	return l
}

func (Estimate) message()    {}
func (Established) message() {}
func (Intent) message()      {}
func (Degree) message()      {}
func (Done) message()        {}
func (Decoded) message()     {}
func (Speed) message()       {}
func (Leases) message()      {}

// Bulk returns the sequence number of a message that carries parameters, and false for a control message. A driver
// answers the Send of a bulk message with Sent or SendFailed.
func Bulk(m Message) (seq uint64, bulk bool) {
	switch m := m.(type) {
	case Estimate:
		return m.Seq, true
	case Fragment:
		return m.Seq, m.Kind.HasData()
	}
	return 0, false
}

// PositionIn returns the position of the parameters or the contribution in a message, if it has either.
func PositionIn(message Message) (float64, bool) {
	switch m := message.(type) {
	case Estimate:
		return m.Position, true
	case Fragment:
		return m.Position, m.Kind.HasData() || m.Batch.Layout.Divisible()
	}
	return 0, false
}

// WithPosition returns a message with another position for its parameters, if it has any.
func WithPosition(message Message, position float64) Message {
	switch m := message.(type) {
	case Estimate:
		m.Position = position
		return m
	case Fragment:
		m.Position = position
		return m
	}
	return message
}
