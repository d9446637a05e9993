package protocol

// Founding says whether a run may begin with the initial parameters of a peer, if each peer has its own.
type Founding int

// Values of Founding.
const (
	FoundsIfFirst Founding = iota // the peer that is ready first does, and of several the one with the lowest name
	Founds                        // this peer does, unless another has a model already
	AwaitsFounder                 // this peer waits for the model of another
)
