package gossip

import "github.com/libp2p/go-libp2p/core/protocol"

// framesProtocol is the stream on which neighbours exchange messages. The number in a protocol ID versions only the
// handshake. The wire version is compared in the hello, where a mismatch can be explained to the user.
const framesProtocol protocol.ID = "/starling/1/frames"
