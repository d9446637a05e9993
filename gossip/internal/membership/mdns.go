package membership

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/zeroconf/v2"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Local discovery uses the records of libp2p's mDNS service. That service needs both IPv4 and IPv6, and it keeps the
// interfaces and addresses that it started with.
const (
	mdnsDomain = "local"
	mdnsPrefix = "dnsaddr="
)

// Discovering reports whether mDNS is running and may add contacts.
func (s *Service) Discovering() bool { return s.discovering.Load() }

// discover runs local discovery until shutdown, and restarts it when the network changes. A failure, which is common
// in containers, is only logged.
func (s *Service) discover() {
	for s.host.Context().Err() == nil {
		changed := s.host.Changed()
		ctx, cancel := context.WithCancel(s.host.Context())
		server, err := s.advertise()
		s.discovering.Store(err == nil)
		if err == nil {
			for _, family := range []zeroconf.IPType{zeroconf.IPv4, zeroconf.IPv6} {
				s.host.Go(func() { s.browse(ctx, family) })
			}
		} else {
			s.host.Log.Warn("cannot look for peers in the local network", zap.Error(err))
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
		cancel()
		if err == nil {
			server.Shutdown()
		}
	}
}

// advertise answers queries with this peer's addresses.
func (s *Service) advertise() (*zeroconf.Server, error) {
	addrs, private := s.host.InterfaceAddrs()
	if len(addrs) == 0 {
		addrs = private
	}
	var ips, texts []string
	for _, addr := range addrs[:min(len(addrs), wire.MaxAddresses)] {
		if ip, err := manet.ToIP(addr); err == nil {
			ips, texts = append(ips, ip.String()), append(texts, mdnsPrefix+addr.String()+"/p2p/"+s.host.ID().String())
		}
	}
	if len(ips) == 0 {
		return nil, errors.New("this peer listens on no IP address")
	}
	const port = 4001 // required, but peers read only the texts
	name := strings.ToLower(rand.Text())
	return zeroconf.RegisterProxy(name, s.config.MDNS, mdnsDomain, port, name, ips[:1], texts, nil)
}

// browse adds the peers that answer over one version of IP as contacts.
func (s *Service) browse(ctx context.Context, family zeroconf.IPType) {
	entries, ended := make(chan *zeroconf.ServiceEntry), make(chan error)
	go func() {
		ended <- zeroconf.Browse(ctx, s.config.MDNS, mdnsDomain, entries, zeroconf.SelectIPTraffic(family))
	}()
	for {
		select {
		case entry, open := <-entries: // Browse does not close it if it cannot start
			if !open {
				entries = nil
				continue
			}
			s.found(entry.Text)
		case err := <-ended:
			s.host.Log.Debug("local discovery ended", zap.Uint8("family", uint8(family)), zap.Error(err))
			return
		}
	}
}

func (s *Service) found(texts []string) {
	var addrs []ma.Multiaddr
	for _, text := range texts {
		addr, err := ma.NewMultiaddr(strings.TrimPrefix(text, mdnsPrefix))
		if err == nil && !transport.IsRelayed(addr) && len(addrs) < 2*wire.MaxAddresses {
			addrs = append(addrs, addr)
		}
	}
	peers, _ := peer.AddrInfosFromP2pAddrs(addrs...) // none if an address has no peer ID
	for _, info := range peers {
		s.HandlePeerFound(info)
	}
}

// HandlePeerFound adds a discovered peer as a contact.
func (s *Service) HandlePeerFound(info peer.AddrInfo) {
	if info.ID == s.host.ID() || !s.admission.Permits(info.ID) {
		return
	}
	s.host.Log.Info("found in the local network", zap.Stringer("peer", info.ID))
	s.AddContact(peer.AddrInfo{ID: info.ID, Addrs: ma.Unique(info.Addrs)})
}
