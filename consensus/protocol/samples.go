package protocol

// Samples holds the number of training samples of each peer, in a run that weighs its peers by them. It is nil in any
// other run.
type Samples map[Peer]uint64

// Of returns the weight of a peer, which is 1 if its samples are unknown.
func (s Samples) Of(p Peer) float64 { return float64(max(s[p], 1)) }
