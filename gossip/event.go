package gossip

import (
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/wire"
)

// Event is one of Up, Down, Inbound, Delivered, Undelivered, MembersChanged, Rejected, Heard, Wanted, Served and
// SameKey.
type Event interface{ event() }

// Up reports that both streams of a link have passed the handshake.
type Up struct {
	Peer consensus.Peer
	Name string
	Path Path
	// Differs lists the settings in which the neighbour differs, with both values. It is usually empty.
	Differs string
	// Settings has the settings of its hello that may differ, as key=value words.
	Settings string
}

// Down reports that the link to a neighbour has ended.
type Down struct {
	Peer   consensus.Peer
	Reason DownReason
	Detail string // human-readable; may be empty
}

// DownReason is why a link went down. It is one of the constants below.
type DownReason string

// Reasons for Down.
const (
	DownLeft    DownReason = "left"    // the neighbour shut down gracefully
	DownSilent  DownReason = "silent"  // idle for Timing.DeadAfter
	DownLost    DownReason = "lost"    // the connection broke
	DownRewired DownReason = "rewired" // no longer a neighbour
	DownBanned  DownReason = "banned"  // too many bad packets
	DownFull    DownReason = "full"    // the send queue overflowed
)

// Path is how a neighbour is reached. A relayed link can become direct without an event; Mesh.Stats has its path.
type Path string

// Paths.
const (
	Direct  Path = "direct"
	Punched Path = "punched" // direct, through holes in both routers
	Relayed Path = "relayed"
)

// Inbound carries a validated message from a neighbour.
type Inbound struct {
	From    consensus.Peer
	Message consensus.Message
	Age     time.Duration // time spent in the sender's queue
	Bytes   int
}

// Delivered reports that a neighbour has acknowledged a bulk message; see consensus.Bulk.
type Delivered struct {
	To    consensus.Peer
	Seq   uint64
	Bytes int
	Took  time.Duration // from Send to the acknowledgement
}

// Undelivered reports that a bulk message will not be acknowledged.
type Undelivered struct {
	To     consensus.Peer
	Seq    uint64
	Reason UndeliveredReason
}

// UndeliveredReason is why a bulk message was not delivered. It is one of the constants below.
type UndeliveredReason string

// Reasons for Undelivered.
const (
	Replaced UndeliveredReason = "replaced" // a newer estimate replaced it in the queue
	LinkDown UndeliveredReason = "down"
	Overflow UndeliveredReason = "full"     // too many non-replaceable messages are queued
	Refused  UndeliveredReason = "rejected" // the neighbour refused it, or it cannot be encoded
)

// MembersChanged carries the live members, sorted by peer and including this one. Left lists, sorted, the peers
// that recently left gracefully and those excluded because no handshake has verified them. Any other missing peer
// timed out.
type MembersChanged struct {
	Members []Member
	Left    []consensus.Peer
	Unmet   int // number of unverified peers in Left
}

// Member is a peer of the run that is alive as far as this peer knows.
type Member struct {
	Peer  consensus.Peer
	Name  string
	Addrs []string // multiaddrs without the peer id; none when it cannot be dialled
	// Unlinked lists the live members to which it has tried to connect in vain.
	Unlinked []consensus.Peer
}

// Rejected counts packets or handshakes that either side refused. Repeats are merged while the event is queued.
type Rejected struct {
	Peer   consensus.Peer
	Reason wire.Reason
	Detail string // describes the latest rejection
	Count  int
}

// Heard carries a member's progress summary.
type Heard struct {
	From    consensus.Peer
	Summary wire.Summary
}

// Wanted reports that a joining peer asks for state. Call Answer once, from any goroutine, with the snapshots that
// this peer can serve, or with nil.
type Wanted struct{ Answer func([]consensus.Snapshot) }

// Served reports that a joining peer has downloaded some or all of a snapshot.
type Served struct {
	To       consensus.Peer
	Name     string
	Snapshot consensus.Snapshot
	Bytes    int64
	Took     time.Duration
}

// SameKey reports that another agent uses this peer's identity key.
type SameKey struct {
	Other   string // name and location of the other agent
	By      string // name of the neighbour that detected it; empty if this peer did
	Earlier bool   // this peer started first, and therefore disconnects for 30 s
}

func (Up) event()             {}
func (Down) event()           {}
func (Inbound) event()        {}
func (Delivered) event()      {}
func (Undelivered) event()    {}
func (MembersChanged) event() {}
func (Rejected) event()       {}
func (Heard) event()          {}
func (Wanted) event()         {}
func (Served) event()         {}
func (SameKey) event()        {}
