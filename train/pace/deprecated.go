package pace

// Law is the former name of [Distribution].
//
// Deprecated: Use Distribution.
type Law = Distribution

// Below calls [Distribution.CDF].
//
// Deprecated: Use CDF.
func (d Distribution) Below(seconds float64) float64 { return d.CDF(seconds) }
