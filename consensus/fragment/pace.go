package fragment

// These constants set how often peers exchange. The state machine follows them, and starling estimate predicts from
// them.
const (
	// PauseShare is the fraction of a block's time that turns may take.
	PauseShare = 0.025
	// If that share would stretch an exchange of the model beyond WantedPeriod blocks, turns may take as much as more
	// exchanges add to the run's gain, up to MaxShare.
	WantedPeriod, MaxShare = 6, 0.1
	// MaxPeriod is the number of blocks in which a peer may ask about every fragment, whatever that costs.
	MaxPeriod = 64
	// SharedCost and CopiedCost are the usual seconds of a turn for each value of an exchange, if the agent shares the
	// trainer's memory and if it gets copies.
	SharedCost, CopiedCost = 0.3e-9, 2.5e-9
	// FastRate is the rate, in bytes per second, from which compact messages cost more time than they save.
	FastRate = 25e6

	// A final average has FinalExchanges of each fragment. If the peers go on to agree on one model, it stops at
	// MinFinals once it has taken FinalShare of the run's time.
	FinalExchanges, MinFinals, FinalShare = 6, 2, 0.02
)
