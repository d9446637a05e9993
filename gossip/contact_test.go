package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/internal/test/virtual"
	"github.com/starling-ml/starling/wire"
)

func knows(p *testPeer, name string) bool {
	return slices.ContainsFunc(p.mesh.Members(), func(m Member) bool { return m.Name == name })
}

// indirectRecord returns the record of a member that never connects.
func indirectRecord(t *testing.T, run wire.Hash, m wire.Member) identity.Record {
	t.Helper()
	m.Run, m.Name = run, "friend"
	return signRecord(t, testConfig(t, "friend").Key, wire.Format{Run: run}, m)
}

func TestContactSendsMemberList(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a", func(c *Config) { c.Timing.AnnounceEvery = time.Minute }) // no member expires
	member := indirectRecord(t, a.mesh.host.Format.Run, wire.Member{Addrs: []string{refusingAddr(t)}})
	a.mesh.members.Learn(member, wire.Announce{Age: time.Second})
	s := newRawPeer(t, a)
	p := s.open(membership.Protocol)
	s.send(p, s.hello())
	s.expect(p, wire.Welcome{})
	packet, _, err := p.Receive()
	if err != nil {
		t.Fatal(err)
	}
	got := packet.(wire.Announce)
	if !bytes.Equal(got.Member, member.Signed) || got.Age < time.Second || got.Doubt {
		t.Errorf("introduced %+v", got)
	}
	if packet, _, err := p.Receive(); err == nil {
		t.Errorf("and %+v", packet)
	}
}

// A contact sends valid, replayed and altered records. Only the valid one is accepted.
func TestMemberListIsVerified(t *testing.T) {
	t.Parallel()
	template := newPeer(t, "template") // supplies the raw peer's hello and format
	s := newRawPeer(t, template)
	run := template.mesh.host.Format.Run
	member := indirectRecord(t, run, wire.Member{Addrs: []string{refusingAddr(t), "not an address"}})
	altered := bytes.Replace(member.Signed, []byte("friend"), []byte("fraud!"), 1)
	c := testConfig(t, "a")
	replayed := signRecord(t, c.Key, template.mesh.host.Format, wire.Member{Run: run, Name: "impostor", Beat: 99}).Signed
	s.answer(s.hello(), wire.Welcome{},
		wire.Announce{Member: replayed}, wire.Announce{Member: member.Signed}, wire.Announce{Member: altered})
	addr := listenAddr(t, s)
	c.Peers = []string{addr + "/p2p/" + s.host.ID().String()}
	a := openPeer(t, c)
	testkit.Eventually(t, "the introduced member", func() bool { return knows(a, "friend") })
	contact := awaitContact(t, a, 0)
	if contact.State != ContactRejected || !strings.Contains(contact.Detail, "not signed") {
		t.Errorf("a contact that alters records is %+v", contact)
	}
	if knows(a, "fraud!") || knows(a, "impostor") {
		t.Errorf("members %+v", a.mesh.Members())
	}
	if !knows(a, "raw") {
		t.Error("the contact itself is not a member")
	}
	if addrs := a.mesh.host.Peerstore().Addrs(member.ID); len(addrs) != 1 {
		t.Errorf("addresses for dialling: %v", addrs)
	}
}

func listenAddr(t *testing.T, s *rawPeer) string {
	t.Helper()
	if err := s.host.Network().Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0")); err != nil {
		t.Fatal(err)
	}
	return s.host.Addrs()[0].String()
}

// A contact that sends unexpected packets is marked as rejected.
func TestContactBreaksProtocol(t *testing.T) {
	t.Parallel()
	template := newPeer(t, "template")
	s := newRawPeer(t, template)
	addr := listenAddr(t, s)
	for name, answer := range map[string][]wire.Packet{
		"no hello":       {wire.Ping{}},
		"no verdict":     {s.hello(), wire.Ping{}},
		"no member list": {s.hello(), wire.Welcome{}, wire.Ping{}},
	} {
		s.answer(answer...)
		a := newPeer(t, name, func(c *Config) { c.Peers = []string{addr + "/p2p/" + s.host.ID().String()} })
		c := awaitContact(t, a, 0)
		if c.State != ContactRejected || !strings.Contains(c.Detail, "unexpected packet wire.Ping") {
			t.Errorf("%s: %+v", name, c)
		}
		a.mesh.Close()
	}
}

// Later attempts fail because this peer has banned the contact. Its state still names the cause of the ban.
func TestBannedContactKeepsItsReason(t *testing.T) {
	for name, withID := range map[string]bool{"with an ID": true, "without an ID": false} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim simNetwork) {
				s := openRawPeer(t, sim.peer(t, 0), sim.config(t, 1))
				s.answer(wire.Ping{})
				addr := virtual.Addr(1)
				if withID {
					addr += "/p2p/" + s.host.ID().String()
				}
				a := sim.peer(t, 2, addr)
				time.Sleep(DefaultTiming().RetryMax)
				c := a.mesh.Contacts()[0]
				if c.State != ContactRejected || !strings.Contains(c.Detail, "unexpected packet wire.Ping") {
					t.Errorf("the banned contact is %+v", c)
				}
			})
		})
	}
}

func TestContactReconnects(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	c := testConfig(t, "b")
	b := openPeer(t, c)
	c.Listen = []string{strings.Split(b.mesh.Addrs()[0], "/p2p/")[0]} // restart on the same port
	a := newPeer(t, "a", func(c *Config) { c.Peers = b.mesh.Addrs() })
	testkit.Eventually(t, "the contact", func() bool { return knows(a, "b") })
	b.mesh.Close()
	testkit.Eventually(t, "the loss", func() bool {
		return !knows(a, "b") && a.mesh.Contacts()[0].State == ContactRefused
	})
	b = openPeer(t, c)
	testkit.Eventually(t, "the contact again", func() bool {
		return knows(a, "b") && a.mesh.Contacts()[0].State == ContactOK
	})
}

// The test calls the mDNS handler directly, so it needs no multicast.
func TestDiscoveredPeerBecomesContact(t *testing.T) {
	t.Parallel()
	b := newPeer(t, "b")
	a := newPeer(t, "a")
	found := a.mesh.members
	found.HandlePeerFound(peer.AddrInfo{ID: a.key.id})
	for range 2 {
		found.HandlePeerFound(peer.AddrInfo{ID: b.key.id, Addrs: b.mesh.host.Addrs()})
	}
	testkit.Eventually(t, "the peer that was found", func() bool { return knows(a, "b") })
	if n := len(a.mesh.Contacts()); n != 1 {
		t.Errorf("%d contacts", n)
	}
}

func TestClassify(t *testing.T) {
	addr := ma.StringCast("/ip4/1.1.1.1/tcp/1")
	for _, test := range []struct {
		err    error
		state  ContactState
		detail string
	}{
		{nil, ContactOK, ""},
		{fmt.Errorf("dial: %w", context.DeadlineExceeded), ContactTimeout, ""},
		{
			&transport.Refusal{Refuse: wire.Refuse{Text: "banned"}, By: "lab-pc"},
			ContactRejected, "peer lab-pc refused: banned",
		},
		{errors.New("no route\nto host"), ContactFailed, "no route to host"},
	} {
		if state, detail := classify(test.err, addr); state != test.state || detail != test.detail {
			t.Errorf("%v: %s, %q", test.err, state, detail)
		}
	}
}

// Without a control topic, peers learn of each other through contacts and links.
func TestFixedMembers(t *testing.T) {
	t.Parallel()
	fixed := func(c *Config) { c.Fixed = true }
	b := newPeer(t, "b", fixed)
	a := newPeer(t, "a", fixed, func(c *Config) { c.Peers = b.mesh.Addrs() })
	a.mesh.SetNeighbours(1, []consensus.Peer{b.id()})
	b.mesh.SetNeighbours(1, []consensus.Peer{a.id()})
	next[Up](t, a)
	next[Up](t, b)
	if !knows(a, "b") || !knows(b, "a") {
		t.Errorf("members %+v and %+v", a.mesh.Members(), b.mesh.Members())
	}
	a.mesh.Announce(wire.Summary{}) // dropped without blocking
	a.mesh.Announce(wire.Summary{})
	a.mesh.Close()
	if down := next[Down](t, b); down.Reason != DownLeft {
		t.Errorf("%+v", down)
	}
}

// Learning of a member must not rebuild the whole list. The test is not parallel because it measures allocations.
func TestManyMembersAtOnce(t *testing.T) {
	m, err := Open(testConfig(t, "a"))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	all := make([]identity.Record, 1000)
	for i := range all {
		key, err := NewKey(rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}))
		if err != nil {
			t.Fatal(err)
		}
		all[i] = signRecord(t, key, m.host.Format, wire.Member{Run: m.host.Format.Run, Beat: 1})
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, s := range all {
		m.members.Learn(s, wire.Announce{})
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / uint64(len(all)); each > 50_000 {
		t.Errorf("each of them took %d bytes", each)
	}
}
