package membership

import (
	"context"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// ContactStatus is the result of the last attempt to join through a contact.
type ContactStatus struct {
	peer.AddrInfo
	Tried bool // false until the first attempt ends
	Err   error
}

// contact is a configured or discovered peer to which the service stays connected, whether or not it is a neighbour.
type contact struct {
	status ContactStatus // Tried and Err are guarded by Service.mu
	kick   chan struct{} // signalled when a connection opens or closes
	tried  chan struct{} // closed when the first attempt ends
}

// AddContact begins to contact a peer, unless that was begun before.
func (m *Service) AddContact(info peer.AddrInfo) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.contacts[info.ID] != nil || len(m.contacts) >= introductions {
		return
	}
	m.host.ConnManager().Protect(info.ID, "contact")
	// Connecting would keep them for two minutes only.
	m.host.Peerstore().AddAddrs(info.ID, info.Addrs, peerstore.PermanentAddrTTL)
	c := &contact{status: ContactStatus{AddrInfo: info}, kick: make(chan struct{}, 1), tried: make(chan struct{})}
	if m.host.Go(func() { m.maintain(c) }) {
		m.contacts[info.ID] = c
	}
}

// maintain joins through a contact, and again whenever the connection is lost, until shutdown.
func (m *Service) maintain(c *contact) {
	ctx, info := m.host.Context(), c.status.AddrInfo
	retry := m.host.NewBackoff(info.ID)
	for ctx.Err() == nil {
		err := m.join(info)
		m.setStatus(c, err)
		if err != nil {
			m.admission.ReportError(info.ID, err)
			retry.Wait(ctx, c.kick, err)
			continue
		}
		m.closeAcquainted()
		retry.Reset()
		for ctx.Err() == nil && m.host.Connected(info.ID) {
			transport.Sleep(ctx, m.host.Timing.RetryMax, c.kick)
		}
		retry.Wait(ctx, nil, nil)
	}
}

func (m *Service) setStatus(c *contact, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !c.status.Tried {
		close(c.tried)
	}
	c.status.Tried, c.status.Err = true, err
}

func (m *Service) wakeContact(id peer.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c := m.contacts[id]; c != nil {
		transport.Signal(c.kick)
	}
}

// Contacts returns the status of every contact, in no particular order.
func (m *Service) Contacts() []ContactStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []ContactStatus
	for _, c := range m.contacts {
		all = append(all, c.status)
	}
	return all
}

// AwaitContacts blocks until one contact has sent its member list or all have failed. The other contacts then get a
// short time to connect, because one of them may have the only state or the latest.
func (m *Service) AwaitContacts(ctx context.Context) {
	m.mu.Lock()
	contacts := slices.Collect(maps.Values(m.contacts))
	m.mu.Unlock()
	await := func(limit <-chan struct{}) {
		for _, c := range contacts {
			select {
			case <-c.tried:
			case <-limit:
			case <-ctx.Done():
			}
		}
	}
	await(m.acquainted)
	grace, cancel := context.WithTimeout(ctx, m.host.Timing.Handshake/10)
	defer cancel()
	await(grace.Done())
}

// Discovering reports whether mDNS is running and may add contacts.
func (m *Service) Discovering() bool { return m.mdns != nil }

// startMDNS looks for peers of the run in the local network. Where that is impossible, as in many
// containers, it is logged and the peer goes on without.
func (m *Service) startMDNS() {
	if m.config.MDNS == "" {
		return
	}
	m.mdns = mdns.NewMdnsService(m.host, m.config.MDNS, m)
	if err := m.mdns.Start(); err != nil {
		m.host.Log.Warn("cannot look for peers in the local network", zap.Error(err))
		m.mdns = nil
	}
}

// HandlePeerFound contacts the peer.
func (m *Service) HandlePeerFound(info peer.AddrInfo) {
	if info.ID == m.host.ID() || !m.admission.Permits(info.ID) {
		return
	}
	m.host.Log.Info("found in the local network", zap.Stringer("peer", info.ID))
	m.AddContact(peer.AddrInfo{ID: info.ID, Addrs: ma.Unique(info.Addrs)})
}
