package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Errors of Fetch.
var (
	// ErrNoState means that peers answered and none has a state.
	ErrNoState = errors.New("no peer has a state yet")
	// ErrNoDonor means that no peer could be reached, or that all donors failed.
	ErrNoDonor = errors.New("no peer could give a state")
)

const (
	// MaxAttempts bounds the attempts that fail without progress. maxWaits bounds those that make progress or find
	// all donors busy.
	MaxAttempts = 5
	maxWaits    = 1000
	// maxSilentRetries bounds the retries when no peer offers a state but a connected peer did not answer. That
	// peer may be busy with other joiners.
	maxSilentRetries = 2
)

// joiner is the state of one call of Fetch.
type joiner struct {
	Request
	service       *Service
	ctx           context.Context
	download      *download // kept between attempts; nil before the first
	silentRetries int
	stalls        stallDetector
}

// Fetch downloads the best snapshot that the candidates offer. It resumes partial downloads, and gives up after
// MaxAttempts attempts without progress.
func (s *Service) Fetch(ctx context.Context, r Request) (State, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.host.Context(), cancel)()
	defer s.fetching.Store(false)
	j := &joiner{service: s, ctx: ctx, Request: r}
	retry := s.host.NewBackoff(s.host.ID())
	var err error
	for tries, waits := 0, 0; tries < MaxAttempts && waits < maxWaits; {
		var state State
		var wait time.Duration
		partial, arrived := j.download, j.stalls.arrived.Load()
		state, wait, err = j.try()
		switch {
		case ctx.Err() != nil:
			return State{}, ctx.Err()
		case wait > 0:
			waits++
			transport.Sleep(ctx, wait, nil)
			continue
		case err == nil:
			return j.withFinal(state), nil
		case errors.Is(err, ErrNoState):
			return state, err
		case errors.Is(err, errStalled): // at most once per donor
			continue
		}
		// The ranges of a new download are no progress, or a donor could offer another snapshot in every attempt.
		advanced := j.download == partial && j.stalls.arrived.Load() > arrived
		if advanced {
			waits++
		} else {
			tries++
		}
		if tries == MaxAttempts {
			break
		}
		retry.Wait(ctx, nil, err)
	}
	return State{}, fmt.Errorf("%w in %d attempts: %w", ErrNoDonor, MaxAttempts, err)
}

// try makes one attempt. A non-zero duration means that the donors are busy and is the time to wait.
func (j *joiner) try() (State, time.Duration, error) {
	sources, silent := j.collectOffers()
	defer resetAll(sources)
	eligible := j.choose(sources)
	best, donors := chooseSnapshot(j.stalls.preferred(eligible), j.download)
	j.service.fetching.Store(len(donors) > 0) // joiners without a donor must not wait for each other
	if len(sources) == 0 {
		if j.Alone() {
			return State{}, 0, ErrNoState
		}
		return State{}, 0, errors.New("nobody answers")
	}
	if len(donors) > 0 {
		stop := j.stalls.watch(eligible, donors, j.service.host.Timing.Handshake)
		state, err := j.fetch(best, donors)
		return state, 0, stop(err)
	}
	if wait := j.retryDelay(sources); wait > 0 {
		return State{}, wait, nil
	}
	if silent > 0 && j.silentRetries < maxSilentRetries {
		j.silentRetries++
		return State{}, 0, fmt.Errorf("%d connected peers do not answer", silent)
	}
	if j.download != nil {
		return State{}, 0, fmt.Errorf("the donor has left during the transfer, and %w", ErrNoState)
	}
	return State{}, 0, ErrNoState
}

// retryDelay returns the shortest wait that a busy donor asked for, or 0 if none is busy. The wait is capped so that
// a donor cannot block the joiner.
func (j *joiner) retryDelay(sources []*source) time.Duration {
	var wait consensus.Duration
	for _, src := range sources {
		if src.offer.Wait > 0 && (wait == 0 || src.offer.Wait < wait) {
			wait = src.offer.Wait
		}
	}
	return min(time.Duration(wait), 2*j.service.busyDelay())
}

// fetch downloads a snapshot from the largest group of donors that agree on its hashes.
func (j *joiner) fetch(snap wire.Snapshot, donors []*source) (State, error) {
	start := time.Now()
	donors = largestAgreement(j.gather(donors, func(ctx context.Context, src *source) (bool, error) {
		return true, src.take(ctx, snap)
	}), snap.Origin)
	if len(donors) == 0 {
		return State{}, errors.New("all donors were lost")
	}
	contents := donors[0].contents
	if j.download == nil || !j.download.contents.Equal(contents) {
		var memory []float32
		if j.download != nil {
			memory = j.download.params
		}
		j.download = newDownload(j.service.host.Format, snap, contents, memory)
		j.download.hedge, j.download.arrived = j.service.host.Timing.Handshake/5, &j.stalls.arrived
	}
	j.download.snapshot = snap
	if err := j.assemble(donors); err != nil {
		return State{}, err
	}
	slices.SortStableFunc(donors, func(a, b *source) int { return cmp.Compare(b.received, a.received) })
	state := State{
		Snapshot: consensus.Snapshot{
			Origin: snap.Origin, Seq: snap.Seq, Round: snap.Round, Steps: snap.Steps, Params: j.download.params,
			Lineage: donors[0].lineage,
		},
		Bytes: 4 * int64(len(j.download.params)), Took: time.Since(start),
	}
	for _, src := range donors {
		if src.received > 0 {
			state.Donors = append(state.Donors, consensus.Peer(src.id.String()))
		}
	}
	return state, nil
}

// assemble downloads from all donors in parallel until the snapshot is complete or all have failed.
func (j *joiner) assemble(donors []*source) error {
	defer context.AfterFunc(j.ctx, func() { resetAll(donors) })()
	var wg sync.WaitGroup
	errs := make([]error, len(donors))
	for i, src := range donors {
		wg.Go(func() {
			src.received, errs[i] = j.download.fetch(src.stream)
			if j.download.missing() == 0 {
				resetAll(donors) // cancel hedged requests
				return
			}
			src.stream.Reset()
			j.service.admission.ReportError(src.id, errs[i])
		})
	}
	wg.Wait()
	if missing := j.download.missing(); missing > 0 {
		return fmt.Errorf("%d of %d ranges are missing: %w", missing, len(j.download.ranges), errors.Join(errs...))
	}
	return nil
}
