package transport

import (
	"context"
	"errors"
	"fmt"
	"sync"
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
	found := make(chan peer.ID, len(addrs))
	note := func(err error) {
		if id := actualPeer(err); id != "" {
			found <- id
			cancel()
		}
	}
	var others sync.WaitGroup
	for i, addr := range addrs[1:] {
		others.Go(func() {
			Sleep(ctx, time.Duration(i+1)*quicDelay, nil)
			note(h.dialNobody(ctx, addr))
		})
	}
	ended := make(chan struct{})
	go func() {
		others.Wait()
		close(ended)
	}()
	err := h.retryDial(ctx, addrs[0], h.dialNobody(ctx, addrs[0]), ended)
	note(err)
	if <-ended; len(found) == 0 {
		return "", err
	}
	return <-found, nil
}

// retryDial repeats a failed dialNobody until the dials to the other addresses have ended. QUIC takes seconds to fail,
// and a peer that starts meanwhile may listen only on TCP.
func (h *Host) retryDial(ctx context.Context, addr ma.Multiaddr, err error, othersEnded <-chan struct{}) error {
	for wait := h.Timing.RetryMin; actualPeer(err) == ""; wait *= 2 {
		select {
		case <-othersEnded:
			return err
		case <-time.After(wait):
		}
		if again := h.dialNobody(ctx, addr); ctx.Err() == nil {
			err = again
		}
	}
	return err
}

// actualPeer returns the peer that has answered a dialNobody, or "".
func actualPeer(err error) peer.ID {
	if wrong, ok := errors.AsType[sec.ErrPeerIDMismatch](err); ok && wrong.Actual.Validate() == nil {
		return wrong.Actual
	}
	return ""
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
