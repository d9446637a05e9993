package admission

import (
	"testing"

	"github.com/starling-ml/starling/wire"
)

// TestProofIsWorthNothingElsewhere: a proof is bound to both peers, to both nonces and to its side.
func TestProofIsWorthNothingElsewhere(t *testing.T) {
	key := &RunKey{1}
	r := rite{opener: "a", answerer: "b", asked: nonce(), replied: nonce()}
	proof := wire.Proof{Code: key.proof(opener, r)}
	if !key.proved(opener, r, proof) {
		t.Fatal("a true proof is refused")
	}
	for name, wrong := range map[string]func() bool{
		"another key":   func() bool { return (&RunKey{2}).proved(opener, r, proof) },
		"the same side": func() bool { return key.proved(answerer, r, proof) },
		"relayed":       func() bool { r := r; r.opener = "c"; return key.proved(opener, r, proof) },
		"to another":    func() bool { r := r; r.answerer = "c"; return key.proved(opener, r, proof) },
		"replayed":      func() bool { r := r; r.replied = nonce(); return key.proved(opener, r, proof) },
		"mine":          func() bool { r := r; r.asked = nonce(); return key.proved(opener, r, proof) },
		"shifted":       func() bool { r := r; r.opener, r.answerer = "ab", ""; return key.proved(opener, r, proof) },
		"nothing":       func() bool { return key.proved(opener, r, wire.Proof{}) },
	} {
		if wrong() {
			t.Errorf("%s: the proof is taken", name)
		}
	}
}
