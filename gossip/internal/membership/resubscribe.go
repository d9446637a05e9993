package membership

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/encoding/protodelim"
)

// resubscriber is GossipSub's view of the host. GossipSub sends its subscriptions once, at the start of its stream to
// a peer. When that stream breaks, it forgets the peer's subscriptions, even if they came over a newer connection that
// still works, and then sends that peer nothing. It does open a new stream, so a resubscriber answers each new stream
// by repeating its subscriptions.
type resubscriber struct {
	host.Host
	spawn         func(func()) bool // runs a function in the background, until shutdown
	subscriptions []byte            // an encoded GossipSub message
	streams       sync.Map          // the *topicStream to each peer.ID
	served        sync.Map          // the latest *servedStream from each peer.ID
}

func newResubscriber(h host.Host, spawn func(func()) bool, topics ...string) (*resubscriber, error) {
	var rpc pb.RPC
	for _, topic := range topics {
		rpc.Subscriptions = append(rpc.Subscriptions, &pb.RPC_SubOpts{Topicid: &topic, Subscribe: new(true)})
	}
	var encoded bytes.Buffer
	_, err := protodelim.MarshalTo(&encoded, &rpc)
	return &resubscriber{Host: h, spawn: spawn, subscriptions: encoded.Bytes()}, err
}

// NewStream opens GossipSub's stream to a peer.
func (r *resubscriber) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	stream, err := r.Host.NewStream(ctx, id, protocols...)
	if err != nil {
		return nil, err
	}
	out := &topicStream{Stream: stream, host: r}
	r.streams.Store(id, out)
	return out, nil
}

// servedStream is an inbound stream of GossipSub.
type servedStream struct {
	network.Stream
	done chan struct{} // closed when its handler has returned
}

// SetStreamHandler serves GossipSub's streams from other peers, one at a time for each peer. GossipSub also forgets a
// peer's subscriptions when an inbound stream ends, and may do so after it has read them from the next stream.
func (r *resubscriber) SetStreamHandler(id protocol.ID, serve network.StreamHandler) {
	r.Host.SetStreamHandler(id, func(in network.Stream) {
		remote, current := in.Conn().RemotePeer(), &servedStream{Stream: in, done: make(chan struct{})}
		defer close(current.done)
		defer r.served.CompareAndDelete(remote, current)
		stored, _ := r.served.Swap(remote, current)
		if previous, ok := stored.(*servedStream); ok {
			previous.Reset() //nolint:errcheck // fails only if already broken
			<-previous.done
		}
		stored, _ = r.streams.Load(remote)
		if out, ok := stored.(*topicStream); ok && !out.due.Swap(true) {
			r.spawn(out.resubscribe)
		}
		serve(in)
	})
}

// topicStream is an outbound stream of GossipSub, which passes each message to one call of Write.
type topicStream struct {
	network.Stream
	host *resubscriber
	due  atomic.Bool // resubscribe is waiting for mu

	mu    sync.Mutex
	begun bool // GossipSub has written its first message
}

// Write sends one message.
func (s *topicStream) Write(message []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.begun = true
	return s.Stream.Write(message)
}

// Reset releases the stream. GossipSub calls it for every stream that ends.
func (s *topicStream) Reset() error {
	s.host.streams.CompareAndDelete(s.Conn().RemotePeer(), s)
	return s.Stream.Reset()
}

// resubscribeTimeout equals the write timeout of GossipSub, with which resubscribe shares the stream's deadline.
const resubscribeTimeout = 30 * time.Second

func (s *topicStream) resubscribe() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.due.Store(false); !s.begun {
		return
	}
	err := s.SetWriteDeadline(time.Now().Add(resubscribeTimeout))
	if err == nil {
		_, err = s.Stream.Write(s.host.subscriptions)
	}
	if err != nil {
		s.Reset() //nolint:errcheck // fails only if already broken
	}
}
