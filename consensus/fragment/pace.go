package fragment

// These constants set how often peers exchange. The state machine follows them, and starling estimate predicts from
// them.
const (
	// PauseShare is the fraction of a block's time that turns may take, unless BestShare is more.
	PauseShare = 0.025
	// WantedPeriod is a number of blocks.
	//
	// Deprecated: BestShare sets the period.
	WantedPeriod = 6
	// MaxShare is a fraction of a block's time.
	//
	// Deprecated: BestShare may exceed it.
	MaxShare = 0.1
	// maxBestShare bounds BestShare.
	maxBestShare = 0.5
	// MaxPeriod is the number of blocks in which a peer may ask about every fragment, whatever that costs.
	MaxPeriod = 64
	// SharedCost is the usual seconds of a turn for each value of an exchange, if the agent shares the trainer's memory.
	SharedCost = 0.3e-9
	// CopiedCost is the same if the agent gets copies.
	CopiedCost = 2.5e-9
	// DeviceCost replaces CopiedCost for a large model, which is read during steps and moved on its device.
	DeviceCost = 0.8e-9
	// FastRate is the rate, in bytes per second, from which compact messages cost more time than they save.
	FastRate = 25e6

	// FinalExchanges is how often a final average exchanges each fragment with finishing neighbours.
	FinalExchanges = 6
	// MinFinals replaces FinalExchanges if the peers go on to agree on one model, once the average has taken FinalShare.
	MinFinals = 2
	// FinalShare is a fraction of the run's time.
	FinalShare = 0.02
)

// BestShare returns the fraction of a block's time for turns with which a run ends soonest. worth is the fraction by
// which twice as many exchanges would raise the gain.
//
// A run takes the time (1 + share) / gain. The interval is inversely proportional to the share, and 1/gain is nearly
// linear in the interval. The time is therefore least where the share equals what an interval of zero would save, which
// is twice the worth. A larger share lowers the worth, so a peer that applies this rule in each turn converges.
func BestShare(worth float64) float64 { return min(2*worth, maxBestShare) }
