package testnet

// Reading is one evaluation of the average of all estimates on the held-out data.
type Reading struct {
	At       float64 // seconds
	Loss     float64
	Accuracy float64
	RMSE     float64 // of a regression, in the unit of the data
}

// TimeTo returns when the readings first met the target, interpolated linearly, or nil if they never did. The metric
// is loss or rmse (at most the target) or accuracy (at least the target).
func TimeTo(readings []Reading, metric string, target float64) *float64 {
	short := func(r Reading) float64 { return target - r.Accuracy }
	switch metric {
	case "loss":
		short = func(r Reading) float64 { return r.Loss - target }
	case "rmse":
		short = func(r Reading) float64 { return r.RMSE - target }
	}
	for i, r := range readings {
		if !(short(r) <= 0) { // NaN never meets the target
			continue
		}
		at := r.At
		if i > 0 && short(readings[i-1]) > 0 {
			before := readings[i-1]
			at = before.At + (r.At-before.At)*short(before)/(short(before)-short(r))
		}
		return &at
	}
	return nil
}
