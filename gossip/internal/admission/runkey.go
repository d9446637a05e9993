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

// side is the part that a peer has in a handshake, so that no proof can be sent back to its maker.
type side byte

const (
	opener   side = 1
	answerer side = 2
)

// rite is one handshake, as both sides see it. Both peer ids are proved by TLS, so that a proof is worth
// nothing between any other two peers, and both nonces are fresh, so that it is worth nothing later.
type rite struct {
	opener, answerer peer.ID
	asked, replied   [wire.NonceSize]byte // the challenges of the opener and of the answerer
}

// proof is the code with which one side shows that it holds the key.
func (k *RunKey) proof(by side, r rite) [wire.NonceSize]byte {
	code := hmac.New(sha256.New, k[:])
	code.Write([]byte("starling run key 1"))
	code.Write([]byte{byte(by)})
	for _, field := range [][]byte{[]byte(r.opener), []byte(r.answerer), r.asked[:], r.replied[:]} {
		code.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(field))))
		code.Write(field)
	}
	return [wire.NonceSize]byte(code.Sum(nil))
}

// proved tells whether a proof was made by a holder of the key.
func (k *RunKey) proved(by side, r rite, p wire.Proof) bool {
	want := k.proof(by, r)
	return hmac.Equal(want[:], p.Code[:])
}

func nonce() (n [wire.NonceSize]byte) {
	rand.Read(n[:])
	return n
}
