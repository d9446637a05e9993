package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// Seed is a configured address without a peer ID. Every peer that listens there is a contact.
type Seed struct {
	Text       string
	network    string // ip, ip4 or ip6
	host       string
	transports []ma.Multiaddr // what follows the IP address
}

// defaultPort is the port of a seed that names only a host.
const defaultPort = "4001"

var hostName = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_.-]{0,252})$`)

// ParseSeed parses host, host:port or a multiaddr without a peer ID.
func ParseSeed(text string) (Seed, error) {
	if strings.HasPrefix(text, "/") {
		return parseMultiaddrSeed(text)
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), defaultPort
	}
	if _, err := peer.Decode(text); err == nil {
		return Seed{}, errors.New("a peer id alone does not say where the peer is")
	}
	ip, err := netip.ParseAddr(host)
	if numeric := strings.Trim(host, "0123456789.") == ""; ip.Zone() != "" ||
		err != nil && (numeric || !hostName.MatchString(host)) {
		return Seed{}, fmt.Errorf("%q is neither a host name nor an IP address", host)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return Seed{}, fmt.Errorf("%q is no port from 1 to 65535", port)
	}
	return Seed{Text: text, network: "ip", host: host, transports: []ma.Multiaddr{
		ma.StringCast(fmt.Sprintf("/tcp/%d", number)), ma.StringCast(fmt.Sprintf("/udp/%d/quic-v1", number)),
	}}, nil
}

func parseMultiaddrSeed(text string) (Seed, error) {
	addr, err := ma.NewMultiaddr(text)
	if err != nil {
		return Seed{}, err
	}
	networks := map[int]string{ma.P_IP4: "ip4", ma.P_DNS4: "ip4", ma.P_IP6: "ip6", ma.P_DNS6: "ip6", ma.P_DNS: "ip"}
	network := networks[addr[0].Code()]
	tcp := len(addr) == 2 && addr[1].Code() == ma.P_TCP
	quic := len(addr) == 3 && addr[1].Code() == ma.P_UDP && addr[2].Code() == ma.P_QUIC_V1
	if network == "" || !tcp && !quic {
		return Seed{}, errors.New("it is no TCP or QUIC address")
	}
	return Seed{Text: text, network: network, host: addr[0].Value(), transports: []ma.Multiaddr{addr[1:]}}, nil
}

// maxSeedIPs bounds the addresses of one name. All peers take the lowest, so that they meet.
const maxSeedIPs = 16

// Resolve returns the addresses of the seed for each of its IP addresses.
func (s Seed) Resolve(ctx context.Context) ([][]ma.Multiaddr, error) {
	ips, err := net.DefaultResolver.LookupNetIP(ctx, s.network, s.host)
	if err != nil {
		return nil, err
	}
	for i, ip := range ips {
		ips[i] = ip.Unmap()
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	ips = slices.Compact(ips)
	var all [][]ma.Multiaddr
	for _, ip := range ips[:min(len(ips), maxSeedIPs)] {
		host, _ := manet.FromIP(ip.AsSlice()) // fails only for an invalid length
		var addrs []ma.Multiaddr
		for _, suffix := range s.transports {
			addrs = append(addrs, host.Encapsulate(suffix))
		}
		all = append(all, addrs)
	}
	return all, nil
}

// addSeed starts to resolve a seed.
func (s *Service) addSeed(seed Seed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := newContact(ContactStatus{Seed: seed.Text}, true); s.contacts[seed.Text] == nil {
		s.register(seed.Text, c, func() { s.followSeed(seed, c) })
	}
}

// followSeed keeps one contact for each current address of a seed. It resolves the name often while one of them is
// not connected, because the address may have changed.
func (s *Service) followSeed(seed Seed, name *contact) {
	ctx, stops := s.host.Context(), map[string]context.CancelFunc{}
	var resolved, complete time.Time // when the name was last resolved, and all its contacts were last connected
	beat := s.host.Timing.Heartbeat
	for complete = time.Now(); ctx.Err() == nil; transport.Sleep(ctx, s.host.UntilTick(beat), nil) {
		period := s.host.RetryDelay(complete)
		if len(stops) > 0 && !slices.ContainsFunc(s.Contacts(), func(c ContactStatus) bool {
			return c.Seed == seed.Text && !s.host.Connected(c.ID)
		}) {
			complete, period = time.Now(), s.host.Timing.RetryMax
		}
		if time.Since(resolved) < period {
			continue
		}
		resolved = time.Now()
		limited, cancel := context.WithTimeout(ctx, s.host.Timing.Handshake)
		found, err := seed.Resolve(limited)
		cancel()
		if err == nil { // a failing resolver does not invalidate the known addresses
			stops = s.replaceContacts(seed, stops, found)
		}
		if len(stops) > 0 {
			err = nil
		}
		s.setStatus(name, err)
	}
}

// replaceContacts starts the contacts of a seed's new addresses and stops those of addresses that it has lost.
func (s *Service) replaceContacts(
	seed Seed, old map[string]context.CancelFunc, found [][]ma.Multiaddr,
) map[string]context.CancelFunc {
	s.mu.Lock()
	defer s.mu.Unlock()
	stops := map[string]context.CancelFunc{}
	for _, addrs := range found {
		key := seed.Text + " " + addrs[0].String()
		if stops[key] = old[key]; stops[key] != nil {
			delete(old, key)
			continue
		}
		ctx, stop := context.WithCancel(s.host.Context())
		c := newContact(ContactStatus{AddrInfo: peer.AddrInfo{Addrs: addrs}, Seed: seed.Text}, true)
		s.register(key, c, func() { s.maintain(ctx, c) })
		stops[key] = stop
	}
	for _, stop := range old {
		stop()
	}
	return stops
}
