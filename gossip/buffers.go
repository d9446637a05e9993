package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
)

// buffersProtocol carries the tensors of a model that are not in its parameter vector. The initiator sends one zero
// byte, and the responder a u64 length and a file.
const buffersProtocol protocol.ID = "/starling/1/buffers"

const (
	// buffersPatience is how long a peer waits for the first byte. The donor's script may be starting or evaluating.
	buffersPatience = 5 * time.Minute
	// maxBufferUploads bounds the files that a donor holds for joining peers. Further requests wait.
	maxBufferUploads = 4
)

// ServeBuffers answers the FetchBuffers of other peers. offer passes the file to send, and may block until ctx ends.
func (m *Mesh) ServeBuffers(offer func(ctx context.Context, send func(*io.SectionReader) error) error) {
	m.admission.Serve(buffersProtocol, nil, func(s *transport.Stream, remote identity.Record) {
		defer s.Close()
		if _, err := io.ReadFull(s, make([]byte, 1)); err != nil {
			return
		}
		ctx, cancel := context.WithTimeout(m.host.Context(), buffersPatience+m.host.Timing.Handshake)
		defer cancel()
		select {
		case m.bufferUploads <- struct{}{}:
			defer func() { <-m.bufferUploads }()
		case <-ctx.Done():
			return
		}
		s.SetWriteTimeout(m.host.Timing.Stall)
		s.LimitUpload()
		err := offer(ctx, func(file *io.SectionReader) error {
			err := binary.Write(s, binary.LittleEndian, file.Size())
			if err == nil {
				_, err = io.Copy(s, file)
			}
			return err
		})
		if err != nil {
			m.host.Log.Info("buffers not sent", zap.String("name", remote.Name), zap.Error(err))
		}
	})
}

// awaitBufferUploads waits for the uploads that are in progress or queued.
func (m *Mesh) awaitBufferUploads(ctx context.Context) {
	for range maxBufferUploads {
		select {
		case m.bufferUploads <- struct{}{}:
			defer func() { <-m.bufferUploads }()
		case <-ctx.Done():
		}
	}
}

// FetchBuffers copies the file that a connected peer offers to w, and returns that peer's name. It refuses a file of
// more than limit bytes. It blocks on the network.
func (m *Mesh) FetchBuffers(ctx context.Context, from consensus.Peer, limit int64, w io.Writer) (string, error) {
	id, err := peer.Decode(string(from))
	if err != nil {
		return "", err
	}
	s, remote, err := m.admission.OpenStream(ctx, id, buffersProtocol)
	if err != nil {
		return "", err
	}
	defer s.Close()
	defer context.AfterFunc(ctx, s.Reset)()
	s.LimitDownload()
	s.SetIdleTimeout(buffersPatience)
	var size uint64
	if _, err = s.Write([]byte{0}); err == nil {
		err = binary.Read(s, binary.LittleEndian, &size)
	}
	if err == nil && size > uint64(limit) {
		err = fmt.Errorf("they have %d bytes: at most %d", size, limit)
	}
	if s.SetIdleTimeout(m.host.Timing.Stall); err == nil {
		_, err = io.CopyN(w, s, int64(size))
	}
	if errors.Is(err, io.EOF) {
		err = errors.New("it closed the stream")
	}
	return remote.Name, err
}
