package wire

import (
	"crypto/sha256"
	"encoding/hex"
)

// Hash is the first half of a SHA-256 digest. It identifies runs, models and parameter vectors.
type Hash [16]byte

// String returns the whole hash in hexadecimal.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// Short returns an abbreviation for messages, such as 9c1f…aa07.
func (h Hash) Short() string {
	s := h.String()
	return s[:4] + "…" + s[len(s)-4:]
}

// RunHash identifies a run on the wire. Peers accept estimates only from their own run.
func RunHash(name string) Hash {
	return shorten(sha256.Sum256([]byte("starling run\x00" + name)))
}

// ParamsHash returns the hash of a parameter vector's bits, for comparing initial parameters.
func ParamsHash(params []float32) Hash {
	h := sha256.New()
	var scratch []byte
	for len(params) > 0 {
		n := min(len(params), chunkSize/4)
		h.Write(encodeFloats(scratch, params[:n]))
		params = params[n:]
	}
	return shorten([32]byte(h.Sum(nil)))
}

func shorten(sum [32]byte) Hash { return Hash(sum[:16]) }
