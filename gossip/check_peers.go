package gossip

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/reach"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// CheckPeers is like Diagnose for a peer that is not running. It dials c.Peers and the members in c.AddressBook with
// a throwaway identity, and compares run keys. Of c it also uses Access.Key and Hello.RunName. It cannot use relays,
// which serve only members, and does not compare models or settings.
func CheckPeers(ctx context.Context, c Config) (Diagnosis, error) {
	if err := c.CheckAddresses(); err != nil {
		return Diagnosis{}, err
	}
	key, err := NewKey(rand.Reader)
	if err != nil {
		return Diagnosis{}, err
	}
	c = c.withDefaults()
	host, err := transport.NewHost(transport.Config{
		Key: key.private, Software: c.Hello.Software, Format: wire.Format{Run: wire.RunHash(c.Hello.RunName)},
		Degree: c.Degree, Members: c.Members, Timing: transport.Timing(c.Timing), Log: c.Log,
	})
	if err != nil {
		return Diagnosis{}, fmt.Errorf("check the peers: %w", err)
	}
	defer func() {
		host.Seal()
		host.Cancel()
		host.Close() //nolint:errcheck // the result does not depend on it
		host.Wait()
	}()
	targets := c.addRemembered(c.resolveContacts(ctx))
	public := func(t target) bool { return slices.ContainsFunc(t.Addrs, transport.IsPublic) }
	e := examiner{
		internet: slices.ContainsFunc(targets, public), outsider: true,
		host: host, path: func(network.Conn) Path { return Direct },
		greet: func(ctx context.Context, info peer.AddrInfo) error { return checkKey(ctx, host, info, c.Access.Key) },
	}
	return Diagnosis{V: 1, Peers: e.examineAll(ctx, targets)}, ctx.Err()
}

// resolveContacts returns the entries of c.Peers, with one target for each IP address of a seed.
func (c Config) resolveContacts(ctx context.Context) []target {
	ctx, cancel := context.WithTimeout(ctx, dialWithin)
	defer cancel()
	contacts, seeds, _ := c.contacts()
	resolved := make([][]target, len(seeds))
	var resolving sync.WaitGroup
	for i, seed := range seeds {
		resolving.Go(func() {
			found, err := seed.Resolve(ctx)
			if err != nil {
				resolved[i] = []target{{name: seed.Text, source: sourceContact, err: err}}
			}
			for _, addrs := range found {
				resolved[i] = append(resolved[i],
					target{AddrInfo: peer.AddrInfo{Addrs: addrs}, name: seed.Text, source: sourceContact})
			}
		})
	}
	resolving.Wait()
	all := slices.Concat(resolved...)
	for _, info := range contacts {
		all = append(all, target{AddrInfo: info, source: sourceContact})
	}
	return all
}

// checkKey dials a peer and checks that it has the same run key, without joining its run.
func checkKey(ctx context.Context, h *transport.Host, info peer.AddrInfo, key RunKey) error {
	if err := h.Dial(ctx, info); err != nil {
		return err
	}
	if about, err := reach.AskAbout(ctx, h, info.ID); err == nil && about.Keyed != key.isSet() {
		text := "its run has no key, and this peer has one"
		if about.Keyed {
			text = "its run has a key, and this peer has none"
		}
		return &transport.Refusal{Refuse: wire.Refuse{Code: wire.CodeKey, Text: text}}
	}
	if !key.isSet() {
		return nil
	}
	raw, err := h.NewStream(network.WithNoDial(ctx, "already dialled"), info.ID, membership.Protocol)
	if err != nil {
		return err
	}
	stream := h.Wrap(raw)
	defer context.AfterFunc(ctx, stream.Reset)()
	return admission.CheckRunKey(stream, h.ID(), (*admission.RunKey)(key.secret))
}
