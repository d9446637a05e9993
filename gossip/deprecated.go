package gossip

// Dawdle is the former name of [Mesh.Throttle].
//
// Deprecated: Use Throttle.
func (m *Mesh) Dawdle(rate int) { m.Throttle(rate) }
