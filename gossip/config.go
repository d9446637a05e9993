package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/testhook"
	"github.com/starling-ml/starling/wire"
)

// Config configures a Mesh. It cannot be changed after Open.
type Config struct {
	Key Key
	// Access controls which peers may join.
	Access Access
	// Hello describes this peer in handshakes. The mesh fills in Version, Epoch and Member.
	Hello wire.Hello
	// Fragments is set if the run exchanges consensus.Fragment messages. The mesh then refuses estimates, and neither
	// serves nor fetches a state. Otherwise it refuses fragments with data.
	Fragments bool
	// ReuseSent lets the mesh overwrite the Data of a fragment once it has sent it; see Mesh.Buffer.
	ReuseSent bool
	// Listen lists the multiaddrs to listen on. If it is empty, this peer only dials.
	Listen []string
	// Announce replaces the advertised addresses, for a peer behind a forwarded port.
	Announce []string
	// Peers lists the contacts, as host, host:port or multiaddrs, which may end in /p2p/<id>. The mesh dials them at
	// start and whenever the connection is lost, and never gives up.
	Peers []string
	// AddressBook, if set, is a file in which the mesh remembers the members, to dial them after a restart.
	AddressBook string
	// NoRelay stops this peer from relaying connections between other members.
	NoRelay bool
	// RelayLimit limits the total rate of relayed traffic, in bytes per second. 0 means the value of Upload.
	RelayLimit float64
	// MDNS finds peers of the run in the local network.
	MDNS bool
	// Upload and Download limit the total rate of parameter traffic, in bytes per second. 0 means no limit.
	Upload, Download float64
	// Degree and Members are the expected maximum numbers of neighbours and members. They size the connection and
	// stream limits: low values refuse honest peers, high values let a flood use more memory. Defaults: 16 and 256.
	Degree, Members int
	// Fixed disables the control topic and NAT traversal, for callers that know all members and their addresses.
	// Mesh.Members then lists only directly connected peers. Use it for many hosts in one process, where each
	// announcement costs every host 0.4 ms of CPU time.
	Fixed bool
	// Minimal disables connection and resource management, NAT traversal, and QUIC unless Listen uses it. Use it for
	// many hosts in one process.
	Minimal bool
	// Sites, if set, answers the AskSite of other peers. It may be called concurrently.
	Sites func(from consensus.Peer, message []byte) []byte
	// Lobby opens a mesh for a peer that has no model yet. It connects to its contacts and serves only Sites, so it has
	// no members and no links, and the run does not count it as a member.
	Lobby bool
	// Timing holds the timeouts and intervals. Zero fields take their defaults.
	Timing Timing
	// Log, if not nil, receives one line for each link change and each rejection.
	Log *zap.Logger
}

// Timing holds the timeouts and intervals of a mesh.
type Timing struct {
	// Heartbeat is the interval between pings on a link. Default: 1 s.
	Heartbeat time.Duration
	// DeadAfter is the idle time after which a link goes down. Below 3 heartbeats, busy machines lose links; a high
	// value lets a dead neighbour delay recipes that wait. Default: 5 s.
	DeadAfter time.Duration
	// Stall is the timeout of one write of at most 64 KiB. It determines the slowest usable link. Default: 60 s.
	Stall time.Duration
	// Handshake is the timeout of a dial and, separately, of a handshake. Default: 10 s.
	Handshake time.Duration
	// DialDelay is how long the peer with the higher ID waits for the other to dial. Default: 2 s.
	DialDelay time.Duration
	// RetryMin and RetryMax bound the back-off between attempts to reach a peer. Defaults: 200 ms and 30 s.
	RetryMin, RetryMax time.Duration
	// AnnounceEvery is the announcement period in a small mesh; above 30 members the period grows with their
	// number. A member that is silent for 5 periods is removed. Default: 3 s.
	AnnounceEvery time.Duration
	// Ban is the duration of a peer's first ban for invalid packets. Default: 1 min.
	Ban time.Duration
}

// DefaultTiming returns the values used for zero fields of Timing.
func DefaultTiming() Timing {
	return Timing{
		Heartbeat:     time.Second,
		DeadAfter:     5 * time.Second,
		Stall:         time.Minute,
		Handshake:     10 * time.Second,
		DialDelay:     2 * time.Second,
		RetryMin:      200 * time.Millisecond,
		RetryMax:      30 * time.Second,
		AnnounceEvery: 3 * time.Second,
		Ban:           time.Minute,
	}
}

// withDefaults returns c with its zero fields set to the defaults.
func (c Config) withDefaults() Config {
	c.Timing = c.Timing.withDefaults()
	c.Degree, c.Members, c.Log = cmp.Or(c.Degree, 16), cmp.Or(c.Members, 256), cmp.Or(c.Log, zap.NewNop())
	return c
}

// Validate checks the configuration and reports all errors at once.
func (c Config) Validate() error {
	t := c.Timing.withDefaults()
	var errs []error
	if c.Key.private == nil {
		errs = append(errs, errors.New("no identity key: use LoadOrCreateKey"))
	}
	if c.Hello.RunName == "" {
		errs = append(errs, errors.New("the run has no name"))
	}
	if c.Hello.Signature.Params() < 1 && !c.Lobby {
		errs = append(errs, errors.New("the model signature has no parameters"))
	}
	if t.DeadAfter < 2*t.Heartbeat {
		errs = append(errs, fmt.Errorf("dead after %v is less than 2 heartbeats of %v", t.DeadAfter, t.Heartbeat))
	}
	if t.RetryMax < t.RetryMin {
		errs = append(errs, fmt.Errorf("the maximum retry delay %v is less than the minimum %v", t.RetryMax, t.RetryMin))
	}
	if c.Degree < 0 || c.Members < 0 {
		errs = append(errs, fmt.Errorf("degree %d and members %d must not be negative", c.Degree, c.Members))
	}
	for _, limit := range []float64{c.Upload, c.Download, c.RelayLimit} {
		if limit != 0 && limit < LeastBandwidth {
			errs = append(errs, fmt.Errorf("a limit of %g bytes per second is below %g", limit, LeastBandwidth))
		}
	}
	if _, err := (wire.Format{}).Append(nil, c.Hello); err != nil {
		errs = append(errs, fmt.Errorf("hello cannot be sent: %w", err))
	}
	return errors.Join(append(errs, c.CheckAddresses())...)
}

// CheckAddresses checks only the syntax of the addresses, so it can be used on an incomplete configuration.
func (c Config) CheckAddresses() error {
	var errs []error
	for _, addr := range c.Listen {
		if _, err := ma.NewMultiaddr(addr); err != nil {
			errs = append(errs, fmt.Errorf("listen address %q: %w; write /ip4/0.0.0.0/tcp/4001", addr, err))
		}
	}
	for _, addr := range c.Announce {
		if err := checkAnnounced(addr); err != nil {
			errs = append(errs, fmt.Errorf("announced address %q: %w", addr, err))
		}
	}
	for _, addr := range c.Peers {
		if _, _, err := parseContact(addr); err != nil {
			errs = append(errs, fmt.Errorf("peer address %q: %w; write host:port or /ip4/1.2.3.4/tcp/4001/p2p/12D3Koo…",
				addr, err))
		}
	}
	return errors.Join(errs...)
}

// checkAnnounced returns an error if addr cannot be dialled.
func checkAnnounced(addr string) error {
	a, err := ma.NewMultiaddr(addr)
	if err != nil {
		return err
	}
	for _, protocol := range []int{ma.P_TCP, ma.P_UDP} {
		if port, err := a.ValueForProtocol(protocol); err == nil && port == "0" {
			return errors.New("port 0 cannot be dialled: give the real port")
		}
	}
	return nil
}

func (t Timing) withDefaults() Timing {
	d := DefaultTiming()
	or := func(value, fallback time.Duration) time.Duration { return cmp.Or(max(value, 0), fallback) }
	return Timing{
		Heartbeat:     or(t.Heartbeat, d.Heartbeat),
		DeadAfter:     or(t.DeadAfter, d.DeadAfter),
		Stall:         or(t.Stall, d.Stall),
		Handshake:     or(t.Handshake, d.Handshake),
		DialDelay:     or(t.DialDelay, d.DialDelay),
		RetryMin:      or(t.RetryMin, d.RetryMin),
		RetryMax:      or(t.RetryMax, d.RetryMax),
		AnnounceEvery: or(t.AnnounceEvery, d.AnnounceEvery),
		Ban:           or(t.Ban, d.Ban),
	}
}

// LeastBandwidth is the lowest Upload or Download limit, in bytes per second. At this rate sixteen neighbours can
// each still complete a write before it times out.
const LeastBandwidth = 100e3

// traverses reports whether the mesh uses relays and hole punching.
func (c Config) traverses() bool { return !c.Fixed && !c.Minimal && !c.Lobby }

// transport returns the settings of the host.
func (c Config) transport(gater connmgr.ConnectionGater) transport.Config {
	model := c.Hello.Signature
	return transport.Config{
		Key: c.Key.private, Software: c.Hello.Software,
		Format: wire.Format{
			Run: wire.RunHash(c.Hello.RunName), Signature: model.Hash(), Params: model.Params(), Fragments: c.Fragments,
			Parts:        wire.HasClock(c.Hello.Habits),
			AnySignature: c.Hello.HasHalfHash(),
		},
		Listen: c.Listen, Announce: c.Announce, Upload: c.Upload, Download: c.Download,
		Degree: c.Degree, Members: c.Members, Minimal: c.Minimal, Relay: c.traverses(),
		Timing: transport.Timing(c.Timing), Log: c.Log, Gater: gater, QUIC: quicOptions(),
	}
}

// quicOptions returns nil, except in tests on a simulated network.
func quicOptions() []quicreuse.Option {
	if testhook.QUICOptions != nil {
		return testhook.QUICOptions()
	}
	return nil
}
