package admission

import (
	"testing"

	"github.com/starling-ml/starling/wire"
)

// A proof is bound to the key, both peers, both nonces and the role.
func TestProofIsBoundToTranscript(t *testing.T) {
	key := &RunKey{1}
	r := transcript{initiator: "a", responder: "b", initiatorNonce: nonce(), responderNonce: nonce()}
	proof := wire.Proof{Code: key.proof(initiator, r)}
	if !key.verify(initiator, r, proof) {
		t.Fatal("a true proof is refused")
	}
	for name, wrong := range map[string]func() bool{
		"another key":   func() bool { return (&RunKey{2}).verify(initiator, r, proof) },
		"the same side": func() bool { return key.verify(responder, r, proof) },
		"relayed":       func() bool { r := r; r.initiator = "c"; return key.verify(initiator, r, proof) },
		"to another":    func() bool { r := r; r.responder = "c"; return key.verify(initiator, r, proof) },
		"replayed":      func() bool { r := r; r.responderNonce = nonce(); return key.verify(initiator, r, proof) },
		"mine":          func() bool { r := r; r.initiatorNonce = nonce(); return key.verify(initiator, r, proof) },
		"shifted":       func() bool { r := r; r.initiator, r.responder = "ab", ""; return key.verify(initiator, r, proof) },
		"nothing":       func() bool { return key.verify(initiator, r, wire.Proof{}) },
	} {
		if wrong() {
			t.Errorf("%s: the proof was accepted", name)
		}
	}
}
