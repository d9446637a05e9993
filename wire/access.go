package wire

// NonceSize is the length of a challenge and of its proof.
const NonceSize = 32

// Challenge asks the other side to prove that it holds the run's key. In a private run it is the first packet of a
// stream, because a hello would reveal information about the run.
type Challenge struct{ Nonce [NonceSize]byte }

// Proof answers a Challenge with a code over both challenges and both peer IDs, which only a holder of the key can
// compute. Package gossip defines the computation.
type Proof struct{ Code [NonceSize]byte }

func (e *encoder) nonce(n [NonceSize]byte) { e.bytes = append(e.bytes, n[:]...) }

func (d *decoder) nonce() [NonceSize]byte { return [NonceSize]byte(d.take(NonceSize)) }

// Restrict accepts only handshake packets with a body of at most limit bytes, so that an unauthenticated peer cannot
// make the reader allocate or wait for a model. A limit of 0 removes the restriction.
func (r *Reader) Restrict(limit int) { r.handshakeLimit = limit }

// restricted returns an error if Restrict forbids the packet.
func (r *Reader) restricted(k kind, length uint64) *Error {
	switch {
	case r.handshakeLimit == 0:
		return nil
	case k < kindHello || k >= kindSummary:
		return fatal(Schema, "packet of kind %d before the handshake is over", k)
	case length > uint64(r.handshakeLimit):
		return fatal(Size, "packet of %d bytes in a handshake, %d are allowed: the sender has another model",
			length, r.handshakeLimit)
	}
	return nil
}

// versionless reports whether every version of the protocol accepts the kind, so that agents of different versions can
// report the mismatch.
func (k kind) versionless() bool {
	return k == kindHello || k == kindRefuse || k == kindChallenge || k == kindProof
}
