package transport

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
)

// timeless makes a certificate that is valid by any clock. libp2p's own starts an hour before the process, so a peer
// whose clock is further behind rejects it. The certificate's key is new for each process, and the identity key signs
// it, so its period protects nothing.
func timeless() libp2ptls.IdentityOption {
	return libp2ptls.WithCertTemplate(&x509.Certificate{
		SerialNumber: new(big.Int).SetBytes([]byte(rand.Text()[:16])),
		Subject:      pkix.Name{SerialNumber: rand.Text()},
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC),
	})
}

// secureTransport runs libp2p's TLS handshake with a timeless certificate, which libp2p's transport does not take,
// and over a batchSocket.
type secureTransport struct {
	local    peer.ID
	identity *libp2ptls.Identity
}

func newTLS(key crypto.PrivKey) (*secureTransport, error) {
	local, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return nil, err
	}
	identity, err := libp2ptls.NewIdentity(key, timeless())
	return &secureTransport{local, identity}, err
}

// ID implements sec.SecureTransport.
func (*secureTransport) ID() protocol.ID { return libp2ptls.ID }

// SecureInbound implements sec.SecureTransport.
func (t *secureTransport) SecureInbound(ctx context.Context, raw net.Conn, p peer.ID) (sec.SecureConn, error) {
	return t.handshake(ctx, raw, p, tls.Server)
}

// SecureOutbound implements sec.SecureTransport.
func (t *secureTransport) SecureOutbound(ctx context.Context, raw net.Conn, p peer.ID) (sec.SecureConn, error) {
	return t.handshake(ctx, raw, p, tls.Client)
}

func (t *secureTransport) handshake(
	ctx context.Context, raw net.Conn, expected peer.ID, role func(net.Conn, *tls.Config) *tls.Conn,
) (sec.SecureConn, error) {
	config, verified := t.identity.ConfigForPeer(expected)
	config.NextProtos = append([]string{yamux.ID}, config.NextProtos...) // saves the round trip that selects the muxer
	c := &secureConn{socket: newSocket(raw), local: t.local}
	c.Conn = role(c.socket, config)
	err := c.HandshakeContext(ctx)
	if err == nil {
		c.key = <-verified // a handshake succeeds only after the verification
		c.remote, err = peer.IDFromPublicKey(c.key)
	}
	if err != nil {
		raw.Close() //nolint:errcheck // the handshake's error is the cause
		return nil, err
	}
	return c, nil
}

// secureConn is the connection above TLS.
type secureConn struct {
	*tls.Conn
	socket        *batchSocket
	local, remote peer.ID
	key           crypto.PubKey
}

func (c *secureConn) Write(b []byte) (int, error) {
	c.socket.expect(len(b))
	return c.Conn.Write(b)
}

// LocalPeer implements sec.SecureConn.
func (c *secureConn) LocalPeer() peer.ID { return c.local }

// RemotePeer implements sec.SecureConn.
func (c *secureConn) RemotePeer() peer.ID { return c.remote }

// RemotePublicKey implements sec.SecureConn.
func (c *secureConn) RemotePublicKey() crypto.PubKey { return c.key }

// ConnState implements sec.SecureConn.
func (c *secureConn) ConnState() network.ConnectionState {
	if c.ConnectionState().NegotiatedProtocol != yamux.ID {
		return network.ConnectionState{}
	}
	return network.ConnectionState{StreamMultiplexer: yamux.ID, UsedEarlyMuxerNegotiation: true}
}
