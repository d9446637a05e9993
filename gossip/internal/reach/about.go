package reach

import (
	"context"
	"encoding/binary"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// aboutProtocol answers any peer with this one's time, as i64 Unix milliseconds, and whether the run has a key, as a
// byte. It needs no handshake, so that it can explain why one fails.
const aboutProtocol protocol.ID = "/starling/1/about"

const aboutSize = 9

// About is what a peer says before any handshake.
type About struct {
	Ahead time.Duration // how far its clock is ahead of this peer's
	Keyed bool          // its run has a key
}

// ServeAbout lets other peers call AskAbout.
func ServeAbout(h *transport.Host, keyed bool) {
	h.SetStreamHandler(aboutProtocol, func(stream network.Stream) {
		defer stream.Close()
		answer := append(binary.LittleEndian.AppendUint64(nil, uint64(time.Now().UnixMilli())), 0)
		if keyed {
			answer[aboutSize-1] = 1
		}
		stream.Write(answer) //nolint:errcheck // the asking peer notices
	})
}

// AskAbout asks a connected peer. It fails for an agent that predates the protocol.
func AskAbout(ctx context.Context, h *transport.Host, id peer.ID) (About, error) {
	stream, err := h.NewStream(network.WithNoDial(ctx, "the caller has dialled"), id, aboutProtocol)
	if err != nil {
		return About{}, err
	}
	defer stream.Reset()
	defer context.AfterFunc(ctx, func() { stream.Reset() })()
	asked := time.Now()
	var answer [aboutSize]byte
	if _, err := io.ReadFull(stream, answer[:]); err != nil {
		return About{}, err
	}
	theirs := time.UnixMilli(int64(binary.LittleEndian.Uint64(answer[:])))
	return About{Ahead: theirs.Sub(asked.Add(time.Since(asked) / 2)), Keyed: answer[aboutSize-1] == 1}, nil
}
