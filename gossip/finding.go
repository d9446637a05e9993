package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/reach"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Finding is the result of an attempt to reach one peer.
type Finding struct {
	Name      string         `json:"name"` // the member's name, or else its address
	Peer      consensus.Peer `json:"peer,omitempty"`
	Source    string         `json:"source"` // "member", "contact" or "address book"
	Addrs     []string       `json:"addrs,omitempty"`
	Neighbour bool           `json:"neighbour"`
	State     ContactState   `json:"state"`
	Path      Path           `json:"path,omitempty"`          // set if State is ContactOK
	Ahead     float64        `json:"clock_ahead_s,omitempty"` // how far its clock is ahead of this machine's
	Cause     string         `json:"cause,omitempty"`         // with ContactOK, a remark on its clock
	Next      string         `json:"next,omitempty"`          // what to try
}

// States that only a Finding has.
const (
	ContactWrongKey  ContactState = "different run key"
	ContactClockSkew ContactState = "clock skew"  // the clocks differ too much for a connection
	ContactNoPath    ContactState = "no path"     // no usable address and no working relay
	ContactUnchecked ContactState = "not checked" // there are too many peers to dial
)

const (
	sourceMember  = "member"
	sourceContact = "contact"
	sourceBook    = "address book"

	nextRelay = "start a member with a public address and network.relay: true"
	nextClock = "synchronise the clocks of both machines, for example with NTP"
)

const (
	dialWithin = 3500 * time.Millisecond // for a dial and its handshake
	askWithin  = time.Second             // for the question that follows
	maxDials   = 64                      // new connections in one diagnosis
	maxSkew    = 30 * time.Second        // a smaller difference of clocks gets no remark
	maxText    = 400                     // characters of a text that a peer can influence
)

// target is a peer to examine. Without an ID it is whichever peer listens at its addresses.
type target struct {
	peer.AddrInfo
	name, source string
	neighbour    bool
	err          error // why it has neither an ID nor addresses
}

func (t target) finding() Finding {
	f := Finding{Name: t.name, Source: t.source, Neighbour: t.neighbour, State: ContactUnchecked}
	for _, addr := range t.Addrs {
		f.Addrs = append(f.Addrs, printable(addr.String()))
	}
	if t.ID != "" {
		f.Peer = consensus.Peer(t.ID.String())
	}
	if f.Name == "" && len(f.Addrs) > 0 {
		f.Name = f.Addrs[0]
	}
	f.Name = printable(cmp.Or(f.Name, string(f.Peer)))
	return f
}

// usable returns the addresses whose errors explain a failure, best first. If the run spans the internet, a member's
// private addresses probably belong to another network, where they fail or lead to an unrelated machine.
func (t target) usable(internet bool) []ma.Multiaddr {
	addrs := slices.Clone(t.Addrs)
	if internet && t.source != sourceContact {
		addrs = ma.FilterAddrs(addrs, func(a ma.Multiaddr) bool { return transport.IsPublic(a) || transport.IsRelayed(a) })
	}
	rank := func(a ma.Multiaddr) int {
		switch {
		case transport.IsRelayed(a):
			return 3
		case transport.IsQUIC(a): // a closed UDP port only times out
			return 2
		case !transport.IsPublic(a):
			return 1
		}
		return 0
	}
	slices.SortStableFunc(addrs, func(a, b ma.Multiaddr) int { return rank(a) - rank(b) })
	return addrs
}

// examiner tries to reach peers from one host.
type examiner struct {
	host     *transport.Host
	greet    func(context.Context, peer.AddrInfo) error // dials a peer and checks that it belongs to the run
	path     func(network.Conn) Path
	internet bool // the run extends beyond private networks
	outsider bool // the host is no member, so relays refuse it
}

// examineAll examines the targets concurrently and returns the findings sorted by name.
func (e examiner) examineAll(ctx context.Context, targets []target) []Finding {
	rank := func(t target) int {
		if t.neighbour || t.source == sourceContact {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(targets, func(a, b target) int { return rank(a) - rank(b) })
	findings, dials := make([]Finding, len(targets)), 0
	var examining sync.WaitGroup
	for i, t := range targets {
		if !e.host.Connected(t.ID) {
			if dials++; dials > maxDials {
				findings[i] = t.finding()
				continue
			}
		}
		examining.Go(func() { findings[i] = e.examine(ctx, t) })
	}
	examining.Wait()
	slices.SortStableFunc(findings, func(a, b Finding) int { return cmp.Compare(a.Name, b.Name) })
	return findings
}

func (e examiner) examine(ctx context.Context, t target) Finding {
	err := e.connect(ctx, &t)
	f, usable := t.finding(), t.usable(e.internet)
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	if !e.host.Connected(t.ID) && t.ID != "" && transport.IsTimeout(err) && len(usable) > 0 &&
		!transport.IsRelayed(usable[0]) {
		// A dial reports nothing until its slowest address has failed, so try the best one alone.
		if id, cause := e.host.Discover(ctx, usable[:1]); cause != nil {
			err = cause
		} else if id != t.ID {
			err = sec.ErrPeerIDMismatch{Expected: t.ID, Actual: id}
		}
	}
	f.explain(err, usable)
	if e.outsider && f.State == ContactNoPath && len(usable) > 0 {
		f.Cause = "it has no public address, and only a running agent can use its relay"
		f.Next = "start the agent and repeat this check"
	}
	conns := e.host.Network().ConnsToPeer(t.ID)
	if len(conns) == 0 {
		return f
	}
	for _, c := range conns {
		if f.State == ContactOK && (f.Path == "" || f.Path == Relayed) {
			f.Path = e.path(c)
		}
	}
	if about, err := reach.AskAbout(ctx, e.host, t.ID); err == nil {
		f.noteClock(about.Ahead)
	}
	return f
}

// connect greets a target, and sets its ID if it has none.
func (e examiner) connect(ctx context.Context, t *target) (err error) {
	ctx, cancel := context.WithTimeout(ctx, dialWithin)
	defer cancel()
	switch {
	case t.ID == "" && len(t.Addrs) == 0:
		return cmp.Or(t.err, errors.New("its name has not been resolved yet"))
	case t.ID == "":
		if t.ID, err = e.host.Discover(ctx, t.Addrs); err != nil {
			return err
		}
	}
	if err = e.greet(ctx, t.AddrInfo); err != nil && ctx.Err() != nil {
		return ctx.Err() // not the error of the reset stream
	}
	return err
}

func (f *Finding) noteClock(ahead time.Duration) {
	f.Ahead = ahead.Round(time.Millisecond).Seconds()
	if ahead.Abs() < maxSkew || f.State != ContactOK {
		return
	}
	direction := "ahead of"
	if ahead < 0 {
		direction = "behind"
	}
	f.Cause = fmt.Sprintf("clock skew: its clock is %v %s this machine's", ahead.Abs().Round(time.Second), direction)
	f.Next = nextClock
}

// explain sets the state, the cause and the next step from the result of a connection attempt.
func (f *Finding) explain(err error, usable []ma.Multiaddr) {
	var best ma.Multiaddr
	where := "its address"
	if len(usable) > 0 {
		best, where = usable[0], usable[0].String()
	}
	state, detail := classify(err, best)
	refusal, refused := errors.AsType[*transport.Refusal](err)
	_, unresolved := errors.AsType[*net.DNSError](err)
	f.State, f.Cause = state, detail
	switch {
	case state == ContactOK:
	case refused && refusal.Code == wire.CodeKey:
		f.State, f.Next = ContactWrongKey, "copy the file of access.key_file from a member, or join with a new invitation"
	case refused && state == ContactFailed:
		f.Next = "try again in a minute"
	case state == ContactRejected:
		f.Next = "compare the configurations of both peers"
	case detail == clockDetail:
		f.State, f.Next = ContactClockSkew, nextClock
	case unresolved:
		f.Next = "check the name in network.peers, and this machine's DNS"
	case best == nil && f.Peer != "":
		f.State, f.Cause = ContactNoPath, "it has no public address and no relay"
		f.Next = nextRelay + ", or forward its port"
	case transport.IsRelayed(best):
		f.State, f.Cause = ContactNoPath, "it has no public address, and its relay did not connect to it"
		f.Next = "check that it and its relay are running, or " + nextRelay
	case state == ContactRefused:
		f.Cause, f.Next = "nothing listens at "+where, "start its agent, or correct the port"
	case state == ContactTimeout:
		f.Cause = "no answer from " + where
		f.Next = "check that its machine is up and that its firewall and router let the port through"
	case state == ContactWrongPeer:
		f.Cause = fmt.Sprintf("another peer listens at %s: %s", where, detail)
		f.Next = "if its identity has changed, correct or remove the /p2p/ part in network.peers"
	default:
		f.Next = "check the address and this machine's network"
	}
	f.Cause = printable(f.Cause)
}

// printable shortens a text from a peer and replaces the characters that a terminal could interpret.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, fmt.Sprintf("%.*s", maxText, text))
}
