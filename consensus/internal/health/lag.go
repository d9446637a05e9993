package health

const (
	// minLag is the lead, in steps of the run's clock, up to which no model lags.
	minLag = 16
	// lagPeriods is the number of exchanges that a model may miss before it lags.
	lagPeriods = 4
	// lagShare is the share of the training that it may lack where exchanges are rare, as with a much slower peer.
	lagShare = 1.0 / 8
)

// Lags reports whether a model at position own lacks so much of the training of one at position other that their
// average would undo it. block is what one block adds to a position, and period what the run usually advances between
// two exchanges of these models.
func Lags(own, other, block, period float64) bool { return other-own > MaxLead(other, block, period) }

// MaxLead returns the difference up to which two models near a position may be averaged. See Lags.
func MaxLead(position, block, period float64) float64 {
	usual := min(lagPeriods*period, lagShare*position)
	return minLag + max(usual, lagPeriods*block)
}
