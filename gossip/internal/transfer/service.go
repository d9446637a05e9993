package transfer

import (
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/transport"
)

// Protocol is the stream on which a joiner fetches state from a donor.
const Protocol protocol.ID = "/starling/1/state"

// Config configures the donor side of a Service.
type Config struct {
	// Snapshots returns the estimates that this peer can serve. Their parameters must not change afterwards.
	Snapshots func() []consensus.Snapshot
	// OnServed is called after a joiner has fetched some or all of a snapshot.
	OnServed func(Served)
}

// Served describes an upload to a joiner; see gossip.Served.
type Served struct {
	To       consensus.Peer
	Name     string
	Snapshot consensus.Snapshot
	Bytes    int64
	Took     time.Duration
}

// Request describes what Fetch looks for. Its functions are called again for each attempt.
type Request struct {
	After      uint64 // only later rounds are wanted
	Want       consensus.FetchState
	Candidates func() []peer.ID // the peers to ask
	Alone      func() bool      // reports whether the run has no other peer; consulted if none answers
}

// State is the result of Fetch; see gossip.State.
type State struct {
	consensus.Snapshot
	Donors []consensus.Peer
	Bytes  int64
	Took   time.Duration
}

// Service serves and fetches state for one peer.
type Service struct {
	host      *transport.Host
	admission *admission.Controller
	config    Config
	slots     uploadSlots
	fetching  atomic.Bool                          // this peer is downloading a state itself
	final     atomic.Pointer[[]consensus.Snapshot] // replaces Config.Snapshots during Linger
}

// Start serves Protocol on h.
func Start(h *transport.Host, a *admission.Controller, c Config) *Service {
	s := &Service{host: h, admission: a, config: c, slots: uploadSlots{serving: map[peer.ID]bool{}}}
	a.Serve(Protocol, nil, s.serve)
	return s
}
