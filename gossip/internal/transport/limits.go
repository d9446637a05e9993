package transport

import (
	"fmt"
	"net/netip"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/x/rate"
)

// newLimits sizes libp2p's limits for a mesh of this size. Its defaults allow 8 connections from one
// address and about 250 in all, so that a lab behind one router, or a test network on one machine,
// would be refused; and a rate of new connections that a restart of the lab exceeds. Both the count
// and the rate have to be set.
func NewLimits(degree, members int) (network.ResourceManager, error) {
	// Members may be connected twice for a moment. The lobby bounds strangers, and closes them a little later
	// than it lets others in.
	pending := 2 * MaxPendingConns(members)
	conns := 2*members + pending
	streams := 8*conns + 16*degree
	scaling := rcmgr.DefaultLimits
	libp2p.SetDefaultServiceLimits(&scaling)
	limits := rcmgr.PartialLimitConfig{
		System:      connLimit(conns, streams),
		Transient:   connLimit(pending, streams/4),
		PeerDefault: connLimit(8, MaxPeerStreams),
	}
	// Protocol and service limits of the defaults are totals over all peers.
	limits.ProtocolDefault = streamLimit(streams)
	limits.ServiceDefault = streamLimit(streams)
	limits.ProtocolPeerDefault = streamLimit(MaxPeerStreams)
	limits.ServicePeerDefault = streamLimit(MaxPeerStreams)
	manager, err := rcmgr.NewResourceManager(
		rcmgr.NewFixedLimiter(limits.Build(scaling.AutoScale())),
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

// perPeer is how many streams one peer may have: two for frames, a few for the handshake of contacts,
// the control topic and identification.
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

// lobbyRoom lets a whole mesh come back at once, with some strangers.
func MaxPendingConns(members int) int { return members + 32 }
