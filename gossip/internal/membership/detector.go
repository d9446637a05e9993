package membership

import (
	"time"

	"github.com/starling-ml/starling/wire"
)

// detect is the failure detector. Once per heartbeat it publishes a suspicion of each member whose link broke, and
// expires the members that stay silent. One broken link removes no member: the suspect receives the suspicion from
// another peer and refutes it with a newer record.
func (s *Service) detect(now time.Time) {
	for _, suspect := range s.table.takeSuspicions() {
		s.publish(s.control.topic, wire.Announce{Member: suspect.Signed, Age: now.Sub(suspect.lastSeen), Doubt: true})
	}
	after := timeouts{silent: silentPeriods * s.control.period(), suspected: s.host.Timing.DeadAfter}
	if len(s.table.expire(now, after, s.config.Linked())) > 0 {
		s.config.OnChange()
	}
}
