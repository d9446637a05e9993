package fragment

// These constants set how often peers exchange. The state machine follows them, and starling estimate predicts from
// them.
const (
	// PauseShare is the fraction of a block's time that turns may take.
	PauseShare = 0.025
	// WantedPeriod is a number of blocks. If PauseShare would stretch an exchange of the model beyond it, turns may take
	// as much as more exchanges add to the run's gain.
	WantedPeriod = 6
	// MaxShare bounds the fraction that they then take.
	MaxShare = 0.1
	// MaxPeriod is the number of blocks in which a peer may ask about every fragment, whatever that costs.
	MaxPeriod = 64
	// SharedCost is the usual seconds of a turn for each value of an exchange, if the agent shares the trainer's memory.
	SharedCost = 0.3e-9
	// CopiedCost is the same if the agent gets copies.
	CopiedCost = 2.5e-9
	// FastRate is the rate, in bytes per second, from which compact messages cost more time than they save.
	FastRate = 25e6

	// FinalExchanges is how often a final average exchanges each fragment with finishing neighbours.
	FinalExchanges = 6
	// MinFinals replaces FinalExchanges if the peers go on to agree on one model, once the average has taken FinalShare.
	MinFinals = 2
	// FinalShare is a fraction of the run's time.
	FinalShare = 0.02
)
