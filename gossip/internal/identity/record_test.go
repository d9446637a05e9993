package identity

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/record"

	"github.com/starling-ml/starling/wire"
)

// rawPayload lets a test sign arbitrary bytes as a record.
type rawPayload struct {
	payload
	data []byte
}

func (s *rawPayload) MarshalRecord() ([]byte, error) { return s.data, nil }

// The input is opened as a record, then signed and opened again. An accepted record belongs to this run and to its
// signer, and its encoding is canonical.
func FuzzRecord(f *testing.F) {
	format := wire.Format{Run: wire.Hash{1}}
	key, _, err := crypto.GenerateEd25519Key(rand.NewChaCha8([32]byte{1}))
	if err != nil {
		f.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		f.Fatal(err)
	}
	for _, m := range []wire.Member{
		{Run: format.Run, Incarnation: 7, Beat: 1, Name: "a", Addrs: []string{"/ip4/127.0.0.1/tcp/4001"}},
		{Run: format.Run, Leaving: true},
		{Run: wire.Hash{2}, Name: "elsewhere"},
	} {
		rec, err := Sign(key, format, m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(rec.Signed)
		payload, err := format.Append(nil, m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(payload)
	}
	f.Fuzz(func(t *testing.T, told []byte) {
		if s, err := Open(format, told); err == nil && (s.Run != format.Run || s.ID.Validate() != nil) {
			t.Fatalf("%+v was taken", s)
		}
		envelope, err := record.Seal(&rawPayload{data: told}, key)
		if err != nil {
			t.Fatal(err)
		}
		sealed, err := envelope.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		s, err := Open(format, sealed)
		if err != nil {
			return
		}
		if again, err := format.Append(nil, s.Member); s.ID != id || err != nil || !bytes.Equal(again, told) {
			t.Fatalf("%x of %s was taken as %+v of %s, error %v", told, id, s.Member, s.ID, err)
		}
	})
}
