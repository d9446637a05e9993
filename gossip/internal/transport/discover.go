package transport

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
)

// Discover returns the ID of the peer that listens at one of addrs, or the error of the first address. libp2p dials
// only known IDs, so Discover asks for one that no peer has and reads the actual one from the error. The ID is
// authenticated only by a later Dial.
func (h *Host) Discover(ctx context.Context, addrs []ma.Multiaddr) (peer.ID, error) {
	ctx, cancel := context.WithTimeout(ctx, h.Timing.Handshake)
	defer cancel()
	found, results := make(chan peer.ID, len(addrs)), make([]chan error, len(addrs))
	for i, addr := range addrs {
		results[i] = make(chan error, 1)
		go func() {
			Sleep(ctx, time.Duration(i)*quicDelay, nil)
			err := h.dialNobody(ctx, addr)
			if wrong, ok := errors.AsType[sec.ErrPeerIDMismatch](err); ok && wrong.Actual.Validate() == nil {
				found <- wrong.Actual
				cancel()
			}
			results[i] <- err
		}()
	}
	var errs []error
	for _, result := range results {
		errs = append(errs, <-result)
	}
	if len(found) == 0 {
		return "", errs[0]
	}
	return <-found, nil
}

func (h *Host) dialNobody(ctx context.Context, addr ma.Multiaddr) error {
	const nobody peer.ID = "\x00\x06nobody" // an identity multihash that is no key
	s, ok := h.Network().(*swarm.Swarm)
	if !ok || s.TransportForDialing(addr) == nil {
		return fmt.Errorf("no transport for %s", addr)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	_, err := s.TransportForDialing(addr).Dial(ctx, addr, nobody) // cannot succeed
	return err
}
