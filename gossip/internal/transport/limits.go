package transport

import (
	"fmt"
	"net/netip"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/libp2p/go-libp2p/x/rate"
)

// NewLimits returns a resource manager sized for a mesh. libp2p's defaults allow 8 connections per address and
// about 250 in total, at a low rate. That would refuse many peers behind one router or on one machine, especially
// when they restart together, so both the count and the rate are raised.
func NewLimits(degree, members int) (network.ResourceManager, error) {
	// A member can briefly have two connections, and an evicted pending connection closes only after its
	// replacement has opened.
	pending := 2 * MaxPendingConns(members)
	conns := 2*members + pending
	streams := 8*conns + 16*degree
	limits := rcmgr.PartialLimitConfig{
		System:      connLimit(conns, streams),
		Transient:   connLimit(pending, streams/4),
		PeerDefault: connLimit(8, MaxPeerStreams),
	}
	// The protocol and service limits are totals over all peers.
	limits.ProtocolDefault = streamLimit(streams)
	limits.ServiceDefault = streamLimit(streams)
	limits.ProtocolPeerDefault = streamLimit(MaxPeerStreams)
	limits.ServicePeerDefault = streamLimit(MaxPeerStreams)
	// A relay serves all members, and a peer may punch to all its neighbours at once.
	limits.Service = map[string]rcmgr.ResourceLimits{}
	limits.Protocol = map[protocol.ID]rcmgr.ResourceLimits{}
	wide := streamLimit(streams)
	wide.Memory = rcmgr.Unlimited64 // the system limit applies
	for _, service := range []string{relay.ServiceName, holepunch.ServiceName} {
		limits.Service[service] = wide
	}
	for _, id := range []protocol.ID{proto.ProtoIDv2Hop, proto.ProtoIDv2Stop, holepunch.Protocol} {
		limits.Protocol[id] = wide
	}
	perPeer := streamLimit(MaxPeerStreams)
	perPeer.Memory = rcmgr.Unlimited64
	// Identify answers peers that have not passed the handshake, so it gets few streams.
	limits.Service[identify.ServiceName] = streamLimit(MaxPendingConns(members))
	limits.ServicePeer = map[string]rcmgr.ResourceLimits{
		relay.ServiceName: perPeer, identify.ServiceName: streamLimit(16), holepunch.ServiceName: streamLimit(2),
	}
	manager, err := rcmgr.NewResourceManager(
		rcmgr.NewFixedLimiter(limits.Build(rcmgr.DefaultLimits.AutoScale())),
		rcmgr.WithLimitPerSubnet(
			[]rcmgr.ConnLimitPerSubnet{{PrefixLength: 32, ConnCount: conns}},
			[]rcmgr.ConnLimitPerSubnet{{PrefixLength: 56, ConnCount: conns}},
		),
		rcmgr.WithConnRateLimiters(connRates(conns)),
		rcmgr.WithMetricsDisabled(),
	)
	if err != nil {
		return nil, fmt.Errorf("size the limits for %d members: %w", members, err)
	}
	return manager, nil
}

// MaxPeerStreams limits the streams of one peer, which needs two for a link and a few for membership and identify.
const MaxPeerStreams = 64

func connLimit(conns, streams int) rcmgr.ResourceLimits {
	limits := streamLimit(streams)
	limits.Conns = rcmgr.LimitVal(2 * conns)
	limits.ConnsInbound = rcmgr.LimitVal(conns)
	limits.ConnsOutbound = rcmgr.LimitVal(conns)
	limits.FD = rcmgr.LimitVal(2 * conns)
	return limits
}

func streamLimit(streams int) rcmgr.ResourceLimits {
	return rcmgr.ResourceLimits{
		Streams:         rcmgr.LimitVal(2 * streams),
		StreamsInbound:  rcmgr.LimitVal(streams),
		StreamsOutbound: rcmgr.LimitVal(streams),
	}
}

// connRates allows a whole mesh behind one address to reconnect at once, and as much again every
// minute. Loopback is not limited.
func connRates(conns int) *rate.Limiter {
	perSubnet := rate.Limit{RPS: float64(conns) / 60, Burst: 2 * conns}
	return &rate.Limiter{
		NetworkPrefixLimits: []rate.PrefixLimit{
			{Prefix: netip.MustParsePrefix("127.0.0.0/8")},
			{Prefix: netip.MustParsePrefix("::1/128")},
		},
		SubnetRateLimiter: rate.SubnetLimiter{
			IPv4SubnetLimits: []rate.SubnetLimit{{PrefixLength: 32, Limit: perSubnet}},
			IPv6SubnetLimits: []rate.SubnetLimit{{PrefixLength: 56, Limit: perSubnet}},
		},
	}
}

// MaxPendingConns returns how many connections may await a handshake: enough for all members to reconnect at once,
// plus a margin.
func MaxPendingConns(members int) int { return members + 32 }
