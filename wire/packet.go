package wire

import (
	"hash/fnv"
	"time"

	"github.com/starling-ml/starling/consensus"
)

// Packet is the unit of transmission. The set is closed. Streams carry Frame, Hello, Welcome, Refuse, Challenge, Proof,
// Ping, Pong, Ack, Bye, Ask, Offer, Take, Contents, Fetch and Range. The control topic carries Summary, both carry
// Announce, and Details has its own topic. A Member is signed, and embedded in a Hello or an Announce.
type Packet interface{ kind() kind }

// Frame carries one message of the core.
type Frame struct {
	Message consensus.Message
	// Age is how long the message waited at the sender before it was written.
	Age consensus.Duration
	// Replace means that the estimate may be dropped in favour of a newer one from the same peer.
	Replace bool
}

// Hello starts the handshake in both directions of a stream. It identifies the sender and what it trains.
type Hello struct {
	Version   uint8  // of the protocol; the encoder replaces 0 by Version
	Software  string // version of the agent, for advice on upgrading
	Name      string // the peer's display name
	RunName   string
	Signature Signature
	Initial   Hash   // of the initial parameters; not compared if zero
	Recipe    string // key=value settings that must be equal on all peers; not compared if empty
	Habits    string // key=value settings whose difference causes a warning; see also ModelSetting
	Epoch     uint64 // fingerprint of the sender's member list, for information
	Member    []byte // the sender's signed Member record
}

// Welcome accepts a hello.
type Welcome struct{}

// Refuse rejects a hello. The sender closes the stream after it.
type Refuse struct {
	Code Code
	Text string // human-readable, from the view of the refusing peer
}

// Ping asks for a Pong with the same nonce.
type Ping struct{ Nonce uint64 }

// Pong answers a Ping.
type Pong struct{ Nonce uint64 }

// Ack confirms that the bulk message with this sequence number was read completely. An empty Reason means that it was
// accepted.
type Ack struct {
	Seq    uint64
	Reason Reason
}

// Bye is the last packet of a peer that leaves in an orderly way.
type Bye struct{ Text string }

// State is a peer's current activity, for display.
type State uint8

// States.
const (
	Joining State = iota
	Training
	Straggling
	Stopped // it has finished; it neither trains nor publishes
)

// String returns the lower-case name of the state.
func (s State) String() string {
	if int(s) < len(stateNames) {
		return stateNames[s]
	}
	return "unknown"
}

var stateNames = [...]string{"joining", "training", "straggling", "stopped"}

// Summary is the status that every peer broadcasts to the whole mesh every few seconds.
type Summary struct {
	Run      Hash
	Name     string
	State    State
	Epoch    uint64 // fingerprint of its member list
	Round    uint64
	Steps    uint64
	StepTime consensus.Duration
	Loss     float32 // training loss, averaged over the latest blocks
	Accuracy float32 // 0 to 1; negative: not measured
	Waiting  float32 // share of its time spent waiting, 0 to 1
	Distance float32 // consensus distance to its neighbours
	Ages     []Age   // of the estimates it holds of its neighbours
}

// Age is the age of the newest estimate of one neighbour. Peer is its ShortID.
type Age struct {
	Peer uint32
	Age  time.Duration // carried in milliseconds
}

// Member is a member's record of itself. It is signed with the member's key, so that a forwarding peer can neither
// forge nor alter it. Records are ordered by Incarnation and then by Beat, and the newest one applies.
type Member struct {
	Run         Hash
	Incarnation uint64 // increases at every start
	Beat        uint64 // increases with every record of this incarnation
	Leaving     bool
	Name        string
	Addrs       []string // multiaddrs without the peer id
}

// Announce carries a member's latest record. On the control topic it is the member's heartbeat. Peers also send it to a
// joining peer directly, which then need not wait for every member's next heartbeat.
type Announce struct {
	Member []byte        // the signed Member record
	Age    time.Duration // since the sender received it; carried in milliseconds
	// Doubt means that the sender has lost its link to the member, which expires unless a newer record arrives soon.
	Doubt bool
}

// ShortID identifies a peer in a summary. Two members collide with probability 2^-32.
func ShortID(p consensus.Peer) uint32 {
	h := fnv.New32a()
	h.Write([]byte(p))
	return h.Sum32()
}

type kind uint8

const (
	kindEstimate    kind = 1
	kindEstablished kind = 2
	kindIntent      kind = 3
	kindDegree      kind = 4
	kindDone        kind = 5
	kindSpeed       kind = 6
	kindLeases      kind = 7
	kindFragment    kind = 8
	kindProgress    kind = 9
	kindLineage     kind = 10
	kindDecoded     kind = 11
	kindAgreement   kind = 12
	kindHello       kind = 16
	kindWelcome     kind = 17
	kindRefuse      kind = 18
	kindPing        kind = 19
	kindPong        kind = 20
	kindAck         kind = 21
	kindBye         kind = 22
	kindChallenge   kind = 24
	kindProof       kind = 25
	kindSummary     kind = 32
	kindAnnounce    kind = 33
	kindMember      kind = 34
	kindDetails     kind = 35
	kindAsk         kind = 40
	kindOffer       kind = 41
	kindTake        kind = 42
	kindContents    kind = 43
	kindFetch       kind = 44
	kindRange       kind = 45
)

func (f Frame) kind() kind {
	switch f.Message.(type) {
	case consensus.Estimate:
		return kindEstimate
	case consensus.Established:
		return kindEstablished
	case consensus.Intent:
		return kindIntent
	case consensus.Degree:
		return kindDegree
	case consensus.Done:
		return kindDone
	case consensus.Speed:
		return kindSpeed
	case consensus.Leases:
		return kindLeases
	case consensus.Fragment:
		return kindFragment
	case consensus.Progress:
		return kindProgress
	case consensus.Lineage:
		return kindLineage
	case consensus.Decoded:
		return kindDecoded
	case consensus.Agreement:
		return kindAgreement
	}
	return 0
}

func (Hello) kind() kind     { return kindHello }
func (Welcome) kind() kind   { return kindWelcome }
func (Refuse) kind() kind    { return kindRefuse }
func (Ping) kind() kind      { return kindPing }
func (Pong) kind() kind      { return kindPong }
func (Ack) kind() kind       { return kindAck }
func (Bye) kind() kind       { return kindBye }
func (Challenge) kind() kind { return kindChallenge }
func (Proof) kind() kind     { return kindProof }
func (Summary) kind() kind   { return kindSummary }
func (Announce) kind() kind  { return kindAnnounce }
func (Member) kind() kind    { return kindMember }
func (Details) kind() kind   { return kindDetails }
func (Ask) kind() kind       { return kindAsk }
func (Offer) kind() kind     { return kindOffer }
func (Take) kind() kind      { return kindTake }
func (Contents) kind() kind  { return kindContents }
func (Fetch) kind() kind     { return kindFetch }
func (Range) kind() kind     { return kindRange }
