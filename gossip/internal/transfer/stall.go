package transfer

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// errSluggish ends an attempt whose donors sent next to nothing while others have a state too.
var errSluggish = errors.New("the donors are too slow, and there are others")

// sluggish are the donors that a joiner has left because they were slow. Whoever claims the latest round is asked
// first, and could otherwise keep a newcomer for years with a byte now and then.
type sluggish struct {
	donors  []peer.ID
	arrived atomic.Int64 // ranges, from anybody
}

// others returns the peers that have something and were not slow.
func (s *sluggish) others(talks []*talk) []*talk {
	return slices.DeleteFunc(slices.Clone(talks), func(t *talk) bool {
		return len(t.offer.Snapshots) == 0 || slices.Contains(s.donors, t.id)
	})
}

// last returns those to choose from: the slow ones only when there are no others.
func (s *sluggish) last(talks []*talk) []*talk {
	if others := s.others(talks); len(others) > 0 {
		return others
	}
	return talks
}

// watch ends the streams of donors that send no whole range in some time, if somebody else has a state. When the
// attempt is over stop tells why it failed.
func (s *sluggish) watch(talks, donors []*talk, each time.Duration) (stop func(error) error) {
	if !slices.ContainsFunc(s.others(talks), func(t *talk) bool { return !slices.Contains(donors, t) }) {
		return func(err error) error { return err }
	}
	over, left := make(chan struct{}), make(chan bool)
	go func() {
		clock := time.NewTicker(each)
		defer clock.Stop()
		for before := s.arrived.Load(); ; before = s.arrived.Load() {
			select {
			case <-over:
				left <- false
				return
			case <-clock.C:
			}
			if s.arrived.Load() == before {
				resetAll(donors)
				left <- true
				return
			}
		}
	}()
	return func(err error) error {
		close(over)
		if !<-left || err == nil {
			return err
		}
		for _, t := range donors {
			s.donors = append(s.donors, t.id)
		}
		return errSluggish
	}
}
