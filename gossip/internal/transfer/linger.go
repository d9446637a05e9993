package transfer

import (
	"context"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
)

// maxLateUploads bounds the uploads that a lingering donor begins, so that joiners cannot hold it for ever.
const maxLateUploads = 4 * maxJoiners

// Uploading reports whether a joiner is fetching from this peer.
func (s *Service) Uploading() bool {
	serving, _ := s.slots.load()
	return serving > 0 && !s.host.Format.Fragments
}

// Linger offers only the given snapshots from now on. It returns when the uploads have ended and their joiners have had
// time to ask again, or when ctx ends. An upload that stalls ends by its own timeouts.
func (s *Service) Linger(ctx context.Context, final []consensus.Snapshot) {
	s.final.Store(&final)
	grace := s.lingerGrace()
	_, before := s.slots.load()
	for busy := time.Now(); ctx.Err() == nil && time.Since(busy) < grace; transport.Sleep(ctx, grace/20, nil) {
		if serving, granted := s.slots.load(); serving > 0 && granted <= before+maxLateUploads {
			busy = time.Now()
		}
	}
}

// lingerGrace is the time for which a donor that has ended waits for another request.
func (s *Service) lingerGrace() time.Duration { return s.host.Timing.Handshake / 5 }

// withFinal returns the donors' final model if they have ended during a long download of state, and otherwise state.
func (j *joiner) withFinal(state State) State {
	if state.Lineage.ID == 0 || state.Lineage.Final || state.Took < j.service.host.Timing.Handshake/100 {
		return state
	}
	j.Want.Lineage, j.download = state.Lineage.ID, nil // a new download must not reuse the memory of state
	for range maxWaits {
		final, wait := j.tryFinal()
		if final != nil {
			return *final
		}
		if wait == 0 || j.ctx.Err() != nil {
			break
		}
		transport.Sleep(j.ctx, min(wait, j.service.lingerGrace()/4), nil)
	}
	return state
}

// tryFinal fetches the final model if all donors offer it. A non-zero duration means that its donors are busy, possibly
// still with this joiner's previous stream, and is the time to wait.
func (j *joiner) tryFinal() (*State, time.Duration) {
	sources, _ := j.collectOffers()
	defer resetAll(sources)
	chosen := j.choose(sources)
	if slices.ContainsFunc(chosen, isTraining) { // that peer sends its estimates over a link
		return nil, 0
	}
	best, donors := chooseSnapshot(chosen, nil)
	if len(donors) == 0 {
		return nil, j.retryDelay(slices.DeleteFunc(slices.Clone(sources), isTraining))
	}
	if final, err := j.fetch(best, donors); err == nil {
		return &final, 0
	}
	return nil, 0
}

func isTraining(src *source) bool { return !src.lineage.Final }
