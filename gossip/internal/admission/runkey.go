package admission

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/wire"
)

// RunKey is the secret shared by the peers of a private run.
type RunKey [32]byte

// role is the part that a peer has in a handshake, so that no proof can be sent back to its maker.
type role byte

const (
	initiator role = 1
	responder role = 2
)

// transcript is one handshake, as both sides see it. Both peer ids are proved by TLS, so that a proof is worth
// nothing between any other two peers, and both nonces are fresh, so that it is worth nothing later.
type transcript struct {
	initiator, responder           peer.ID
	initiatorNonce, responderNonce [wire.NonceSize]byte // the challenges of the opener and of the answerer
}

// proof is the code with which one side shows that it holds the key.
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

// verify tells whether a proof was made by a holder of the key.
func (k *RunKey) verify(by role, t transcript, s wire.Proof) bool {
	want := k.proof(by, t)
	return hmac.Equal(want[:], s.Code[:])
}

func nonce() (n [wire.NonceSize]byte) {
	rand.Read(n[:])
	return n
}
