package protocol

// Anchoring tells a driver whose trainer holds the parameters how to keep them near the shared model. The driver passes
// it to a retention.InPlace. The zero value leaves training unconstrained.
type Anchoring struct {
	Horizon int  // time constant of the decay towards the anchor, in local steps; 0: there is no anchor
	Capture bool // a neighbour is in its final average, whose results become the anchor
}

// RetentionState is what a peer knows about the drift between its data and those of its neighbours. The JSON names are
// part of the checkpoint format.
type RetentionState struct {
	Together  uint64  `json:"together"` // local steps with neighbours, and those of a fetched state
	Lead      float64 `json:"lead"`     // steps of the neighbour that left last for each step of this peer
	AnchorAge uint64  `json:"anchored"` // local steps since the anchor was set
	Finished  []Peer  `json:"finished"` // neighbours that left at or near the end of their run
	Survival  float64 `json:"survival"` // share of the local updates that mixing leaves, times the number of peers
}
