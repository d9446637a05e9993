package observe

import "github.com/starling-ml/starling/consensus"

// Poison calls [DescribeRejection].
//
// Deprecated: Use DescribeRejection.
func Poison(e consensus.Expel) string { return DescribeRejection(e) }

// Note calls [Meter.UpdatePeer].
//
// Deprecated: Use UpdatePeer.
func (m *Meter) Note(peer string, change func(row *PeerState)) { m.UpdatePeer(peer, change) }

// Over calls [Meter.ClearWarning].
//
// Deprecated: Use ClearWarning.
func (m *Meter) Over(id string) { m.ClearWarning(id) }
