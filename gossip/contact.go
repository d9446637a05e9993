package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Contact is the state of one configured or discovered address.
type Contact struct {
	Addr   string // multiaddr ending in /p2p/<id>
	Peer   consensus.Peer
	State  ContactState
	Detail string // for people, empty when State says it all
}

// ContactState is how the last attempt at an address ended. The set is closed.
type ContactState string

// States of a contact.
const (
	ContactTrying    ContactState = "trying"
	ContactOK        ContactState = "ok"
	ContactRefused   ContactState = "refused"       // nothing listens there
	ContactTimeout   ContactState = "timed out"     // no answer
	ContactWrongPeer ContactState = "wrong peer id" // another peer listens there
	ContactRejected  ContactState = "rejected"      // it answered and does not match; see Detail
	ContactFailed    ContactState = "failed"        // anything else; see Detail
)

// contact keeps in touch with a peer through which this one reaches the mesh, neighbour or not.
type contact struct {
	mesh *Mesh
	info peer.AddrInfo
	kick chan struct{}
	// tried is closed by the end of the first attempt.
	tried      chan struct{}
	closeTried func()

	mu     sync.Mutex
	states []Contact // one for each address
}

func (m *Mesh) newContact(info peer.AddrInfo) *contact {
	c := &contact{mesh: m, info: info, kick: make(chan struct{}, 1), tried: make(chan struct{})}
	c.closeTried = sync.OnceFunc(func() { close(c.tried) })
	for _, addr := range info.Addrs {
		full := addr.String() + "/p2p/" + info.ID.String()
		c.states = append(c.states, Contact{Addr: full, Peer: consensus.Peer(info.ID.String()), State: ContactTrying})
	}
	return c
}

// run contacts the peer, and again whenever the connection is lost, until the mesh is closed.
func (c *contact) run() {
	retry := c.mesh.host.NewBackoff(c.info.ID)
	for c.mesh.host.Context().Err() == nil {
		err := c.reach()
		c.record(err)
		if err != nil {
			c.mesh.admission.ReportError(c.info.ID, err)
			retry.Wait(c.mesh.host.Context(), c.kick, err)
			continue
		}
		retry.Reset()
		for c.mesh.host.Context().Err() == nil && c.mesh.host.Connected(c.info.ID) {
			transport.Sleep(c.mesh.host.Context(), c.mesh.host.Timing.RetryMax, c.kick)
		}
		retry.Wait(c.mesh.host.Context(), nil, nil)
	}
}

// reach connects, shakes hands and takes the introductions to other members.
func (c *contact) reach() error {
	ctx, cancel := context.WithTimeout(c.mesh.host.Context(), 2*c.mesh.host.Timing.Handshake)
	defer cancel()
	if err := c.mesh.host.Dial(ctx, c.info); err != nil {
		return err
	}
	p, theirs, err := c.mesh.admission.OpenStream(ctx, c.info.ID, helloProtocol)
	if err != nil {
		return err
	}
	defer p.Reset()
	defer p.ResetAfter(c.mesh.host.Timing.Handshake)()
	c.mesh.met(theirs)
	return c.mesh.takeIntroductions(p)
}

// introductions is the largest number of members that one contact tells about.
const introductions = 4096

func (m *Mesh) takeIntroductions(p *transport.Stream) error {
	for range introductions {
		packet, _, err := p.Receive()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("read introductions: %w", err)
		}
		introduced, ok := packet.(wire.Announce)
		if !ok {
			return transport.Unexpected(packet)
		}
		s, err := identity.Open(m.host.Format, introduced.Member)
		if err != nil {
			return err
		}
		m.heard(s, introduced)
	}
	return nil
}

// introduce tells a new contact about the members.
func (m *Mesh) introduce(p *transport.Stream, to consensus.Peer) error {
	told := 0
	for _, known := range m.roster.alive() {
		if known.Peer == m.ID() || known.Peer == to || told == introductions {
			continue
		}
		told++
		if err := p.Send(wire.Announce{Member: known.Signed, Age: time.Since(known.heard)}); err != nil {
			return fmt.Errorf("introduce members: %w", err)
		}
	}
	return nil
}

// record notes how the last attempt ended, for each address.
func (c *contact) record(err error) {
	if err == nil {
		c.mesh.closeAcquainted()
	}
	c.closeTried()
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.states {
		c.states[i].State, c.states[i].Detail = classify(err, c.info.Addrs[i])
	}
}

func (c *contact) contacts() []Contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]Contact(nil), c.states...)
}

// classify tells how an attempt ended for one of the peer's addresses.
func classify(err error, addr ma.Multiaddr) (ContactState, string) {
	var refuse *transport.Refusal
	var bad *wire.Error
	var dial *swarm.DialError
	var wrong sec.ErrPeerIDMismatch
	switch {
	case err == nil:
		return ContactOK, ""
	case errors.As(err, &refuse) && refuse.Code.Temporary():
		return ContactFailed, refuse.Error()
	case errors.As(err, &refuse):
		return ContactRejected, refuse.Error()
	case errors.As(err, &bad):
		return ContactRejected, bad.Error()
	}
	if errors.As(err, &dial) {
		for _, one := range dial.DialErrors {
			if one.Address.Equal(addr) {
				err = one.Cause
			}
		}
	}
	switch {
	case errors.As(err, &wrong):
		return ContactWrongPeer, fmt.Sprintf("%s answers there", wrong.Actual)
	case errors.Is(err, syscall.ECONNREFUSED):
		return ContactRefused, ""
	case transport.IsTimeout(err):
		return ContactTimeout, ""
	}
	return ContactFailed, strings.ReplaceAll(err.Error(), "\n", " ")
}

// addressLife is how long an address that was heard of is tried.
const addressLife = time.Hour
