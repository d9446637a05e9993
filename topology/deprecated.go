package topology

// Mate is the former name of [Partner].
//
// Deprecated: Use Partner.
type Mate = Partner

// Mates calls [Schedule.Partners].
//
// Deprecated: Use Partners.
func (s *Schedule) Mates(v int, round uint64) []Partner { return s.Partners(v, round) }
