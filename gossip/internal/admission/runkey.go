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
