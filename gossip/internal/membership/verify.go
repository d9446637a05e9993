package membership

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
)

// An attacker can sign records for any number of fake members (a Sybil attack), which would displace real
// neighbours in the graph. Each peer therefore probes the members that it knows only second-hand; a handshake
// verifies them. Some real members are unreachable, so a few unverified ones are tolerated. Above that limit all of
// them are excluded, so that peers still agree on the list. A private run has no such limit.

// unverifiedAllowance is the number of unverified members tolerated in addition to half the number of verified
// ones.
const unverifiedAllowance = 4

// tooManyUnverified reports whether the unverified members must be excluded.
func (t *table) tooManyUnverified() bool { return !t.trusting && t.excludes(t.count()) }

func (t *table) excludes(verified, unverified int) bool {
	return !t.trusting && unverified > unverifiedAllowance+verified/2
}

// count returns the numbers of live entries.
func (t *table) count() (verified, unverified int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.entries {
		switch {
		case !e.removed.IsZero():
		case e.Verified:
			verified++
		default:
			unverified++
		}
	}
	return verified, unverified
}

// markVerified marks a known member as verified and reports whether that is new.
func (t *table) markVerified(p consensus.Peer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[p]
	if e == nil || e.Verified {
		return false
	}
	e.Verified = true
	return true
}

func (t *table) isVerified(p consensus.Peer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[p]
	return e != nil && e.Verified
}

// evict drops one unverified entry and reports whether there was one.
func (t *table) evict() bool {
	for p, e := range t.entries {
		if !e.Verified {
			delete(t.entries, p)
			return true
		}
	}
	return false
}

// nextProbe returns the member whose probe is most overdue and schedules its next one. Of two members, the one with
// the lower ID probes first, which avoids duplicate connections.
func (t *table) nextProbe(now time.Time, timing transport.Timing) (identity.Record, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var next *entry
	for p, e := range t.entries {
		if e.Verified || !e.removed.IsZero() {
			continue
		}
		if e.probeAt.IsZero() {
			e.probeAt = now
			if t.self > p {
				e.probeAt = now.Add(timing.DialDelay)
			}
		}
		if !e.probeAt.After(now) && (next == nil || e.probeAt.Before(next.probeAt)) {
			next = e
		}
	}
	if next == nil {
		return identity.Record{}, false
	}
	next.probeAt = now.Add(timing.RetryMax << min(next.probes, maxProbeDoublings))
	next.probes++
	return next.Record, true
}

const (
	// maxProbes bounds concurrent probes.
	maxProbes = 8
	// maxProbeDoublings bounds the exponential back-off between probes of one member.
	maxProbeDoublings = 6
)

// verifyLoop probes each unverified member when it is due. It sleeps while there is none.
func (s *Service) verifyLoop() {
	slots := make(chan struct{}, maxProbes)
	for ctx := s.host.Context(); ctx.Err() == nil; {
		for len(slots) < maxProbes {
			member, ok := s.table.nextProbe(time.Now(), s.host.Timing)
			if !ok {
				break
			}
			slots <- struct{}{}
			s.host.Go(func() {
				s.Greet(member.AddrInfo()) //nolint:errcheck // the member stays unverified
				<-slots
			})
		}
		if _, unverified := s.table.count(); unverified == 0 {
			select {
			case <-ctx.Done():
			case <-s.table.unverified:
			}
		}
		transport.Sleep(ctx, s.host.UntilTick(periodPerMember), nil)
	}
}

// MarkVerified records that a peer has completed a handshake.
func (s *Service) MarkVerified(id peer.ID) {
	if s.table.markVerified(consensus.Peer(id.String())) {
		s.config.OnChange()
	}
}
