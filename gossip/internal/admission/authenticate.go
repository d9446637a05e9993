package admission

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// In a private run, both sides prove that they have the run key before they reveal anything else:
//
//	initiator   challenge                      proof, hello
//	responder               challenge, proof                  hello, welcome
//
// Without a key the hello comes first; see also NameProtocol.

// authenticateOutbound checks the run key and the allow list as the initiator.
func (c *Controller) authenticateOutbound(s *transport.Stream) error {
	key, id := c.config.Key, s.Peer()
	if key == nil {
		return c.refuse(s, c.checkAllowList(id))
	}
	t, err := challenge(s, c.host.ID())
	if err != nil {
		return err
	}
	if err := c.expectProof(s, responder, t); err != nil {
		return err
	}
	return s.Send(wire.Proof{Code: key.proof(initiator, t)})
}

// challenge exchanges the nonces as the initiator.
func challenge(s *transport.Stream, self peer.ID) (transcript, error) {
	t := transcript{initiator: self, responder: s.Peer(), initiatorNonce: nonce()}
	if err := s.Send(wire.Challenge{Nonce: t.initiatorNonce}); err != nil {
		return t, fmt.Errorf("send challenge: %w", err)
	}
	reply, err := transport.Expect[wire.Challenge](s)
	t.responderNonce = reply.Nonce
	return t, err
}

// authenticateInbound checks the run key and the allow list as the responder, and returns the initiator's hello.
func (c *Controller) authenticateInbound(s *transport.Stream) (wire.Hello, error) {
	key, id := c.config.Key, s.Peer()
	first, err := transport.Expect[wire.Packet](s)
	if err != nil {
		return wire.Hello{}, err
	}
	hello, open := first.(wire.Hello)
	opening, private := first.(wire.Challenge)
	switch {
	case !open && !private:
		return hello, transport.Unexpected(first)
	case open:
		return hello, c.refuse(s, c.checkKeyless(id))
	case key == nil:
		return hello, c.refuse(s, keyMissing(c.host.ID()))
	}
	t := transcript{initiator: id, responder: c.host.ID(), initiatorNonce: opening.Nonce, responderNonce: nonce()}
	if err := s.Send(wire.Challenge{Nonce: t.responderNonce}); err != nil {
		return hello, fmt.Errorf("send challenge: %w", err)
	}
	if err := s.Send(wire.Proof{Code: key.proof(responder, t)}); err != nil {
		return hello, fmt.Errorf("prove the run key: %w", err)
	}
	if err := c.expectProof(s, initiator, t); err != nil {
		return hello, err
	}
	return transport.Expect[wire.Hello](s)
}

// expectProof reads the peer's proof of the run key. It refuses the peer if the proof is wrong or the allow list
// excludes the peer.
func (c *Controller) expectProof(s *transport.Stream, by role, t transcript) error {
	proof, err := transport.Expect[wire.Proof](s)
	if err != nil {
		return err
	}
	if !c.config.Key.verify(by, t, proof) {
		return c.refuse(s, wire.NewRefuse(wire.CodeKey,
			"%s and %s have different run keys: copy the file of access.key_file from one to the other", s.Peer(), c.host.ID()))
	}
	return c.refuse(s, c.checkAllowList(s.Peer()))
}

// checkKeyless returns a refusal if a peer that offers no run key may not join.
func (c *Controller) checkKeyless(id peer.ID) *wire.Refuse {
	if c.config.Key != nil {
		return keyMissing(id)
	}
	return c.checkAllowList(id)
}

func keyMissing(id peer.ID) *wire.Refuse {
	return wire.NewRefuse(wire.CodeKey, "the run has a key and %s has none: set access.key_file there", id)
}

// refuse sends a refusal and returns it as an error. It does nothing if why is nil.
func (c *Controller) refuse(s *transport.Stream, why *wire.Refuse) error {
	if why == nil {
		return nil
	}
	if err := s.Send(*why); err != nil {
		c.host.Log.Debug("cannot send a refusal", zap.Stringer("peer", s.Peer()), zap.Error(err))
	}
	return &transport.Refusal{Refuse: *why}
}

// checkAllowList returns a refusal if the allow list excludes the peer. The text includes the local name only in a
// private run, where the peer has already proved the key.
func (c *Controller) checkAllowList(id peer.ID) *wire.Refuse {
	if c.Permits(id) {
		return nil
	}
	self := c.host.ID().String()
	if c.config.Key != nil {
		self = c.config.Hello.Name
	}
	return wire.NewRefuse(wire.CodeAllow, "%s is not in the allow list of %s: add it to access.allow there", id, self)
}

// RunKey is the secret shared by the peers of a private run.
type RunKey [32]byte

// role is a peer's side of a handshake. Proofs include it to prevent reflection.
type role byte

const (
	initiator role = 1
	responder role = 2
)

// transcript is the handshake data that a proof covers. The peer IDs, which TLS authenticates, prevent relaying a
// proof; the nonces prevent replaying it.
type transcript struct {
	initiator, responder           peer.ID
	initiatorNonce, responderNonce [wire.NonceSize]byte
}

// proof returns the MAC with which one side proves that it has the key.
func (k *RunKey) proof(by role, t transcript) [wire.NonceSize]byte {
	code := hmac.New(sha256.New, k[:])
	code.Write([]byte("starling run key 1"))
	code.Write([]byte{byte(by)})
	for _, field := range [][]byte{[]byte(t.initiator), []byte(t.responder), t.initiatorNonce[:], t.responderNonce[:]} {
		code.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(field))))
		code.Write(field)
	}
	return [wire.NonceSize]byte(code.Sum(nil))
}

// verify reports whether p is a valid proof.
func (k *RunKey) verify(by role, t transcript, p wire.Proof) bool {
	want := k.proof(by, t)
	return hmac.Equal(want[:], p.Code[:])
}

func nonce() (n [wire.NonceSize]byte) {
	rand.Read(n[:])
	return n
}

// CheckRunKey reports whether the peer on a new stream has the key, as a *transport.Refusal if it has another. It ends
// the handshake after the peer's proof, so the peer neither admits nor reports the caller.
func CheckRunKey(s *transport.Stream, self peer.ID, key *RunKey) error {
	defer s.Reset()
	s.Restrict(minHelloLimit)
	t, err := challenge(s, self)
	if err != nil {
		return err
	}
	proof, err := transport.Expect[wire.Proof](s)
	if err == nil && !key.verify(responder, t, proof) {
		return &transport.Refusal{Refuse: *wire.NewRefuse(wire.CodeKey, "%s has a different run key", s.Peer())}
	}
	return err
}
