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

// Why FetchState has no state to return.
var (
	// ErrNoState says that peers answered and none has a state: the run begins now.
	ErrNoState = errors.New("no peer has a state yet")
	// ErrNoDonor says that nobody could be reached, or all donors were lost.
	ErrNoDonor = errors.New("no peer could give a state")
)

const (
	// attempts bounds how often a joiner begins again after it lost all donors or reached nobody. Waiting for
	// busy donors is no failure; mostWaits bounds it.
	MaxAttempts = 5
	maxWaits    = 1000
	// maxSilentRetries bounds how often those who have no state are not believed because a connected peer is silent: it may
	// be busy with the joiners before.
	maxSilentRetries = 2
)

// joiner is one FetchState.
type joiner struct {
	Request
	service     *Service
	ctx         context.Context
	download    *download // of the last attempt; nil: none
	lastMissing int       // ranges of it that were missing before
	// silentRetries counts answers that nobody has a state while a connected peer said nothing.
	silentRetries int
	stalls        stallDetector
}

// FetchState gets the estimate of the latest round that peers of the run can hand on, if it is later than
// after. It returns at once when all answer that they have none. It gives up after a bounded number of attempts,
// of which none is ended while bytes still come, unless others may be faster; those that bring a state further do
// not count. It blocks, unlike all other methods.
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
		state, wait, err = j.try()
		switch {
		case ctx.Err() != nil:
			return State{}, ctx.Err()
		case wait > 0:
			waits++
			transport.Sleep(ctx, wait, nil)
			continue
		case err == nil || errors.Is(err, ErrNoState):
			return state, err
		case errors.Is(err, errStalled): // once for each donor at most
			continue
		}
		if j.advanced() {
			waits++
		} else if tries++; tries == MaxAttempts {
			break
		}
		retry.Wait(ctx, nil, err)
	}
	return State{}, fmt.Errorf("%w in %d attempts: %w", ErrNoDonor, MaxAttempts, err)
}

// advanced tells whether the last attempt went on with what an earlier one had begun, and came further.
func (j *joiner) advanced() bool {
	if j.download == nil {
		return false
	}
	before := j.lastMissing
	j.lastMissing = j.download.missing()
	return j.lastMissing < before
}

// try asks the members once and fetches what is best. A time to wait means that those who have something are busy.
func (j *joiner) try() (State, time.Duration, error) {
	sources, silent := j.collectOffers()
	defer resetAll(sources)
	if len(sources) == 0 {
		if j.Alone() {
			return State{}, 0, ErrNoState
		}
		return State{}, 0, errors.New("nobody answers")
	}
	best, donors := chooseSnapshot(j.stalls.preferred(sources), j.download)
	if len(donors) > 0 {
		j.service.fetching.Store(true)
		stop := j.stalls.watch(sources, donors, j.service.host.Timing.Handshake)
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

// fetch gets a snapshot from all donors whose hashes of it are the same.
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
		j.lastMissing = 0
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

// assemble lets all donors send ranges until all are here or all donors are lost.
func (j *joiner) assemble(donors []*source) error {
	defer context.AfterFunc(j.ctx, func() { resetAll(donors) })()
	var wg sync.WaitGroup
	errs := make([]error, len(donors))
	for i, src := range donors {
		wg.Go(func() {
			got, err := j.download.fetch(src.stream)
			src.received += got
			if j.download.missing() == 0 {
				resetAll(donors) // some may still owe a range that another one has sent
				return
			}
			src.stream.Reset()
			j.service.admission.ReportError(src.id, err)
			errs[i] = err
		})
	}
	wg.Wait()
	if missing := j.download.missing(); missing > 0 {
		return fmt.Errorf("%d of %d ranges are missing: %w", missing, len(j.download.ranges), errors.Join(errs...))
	}
	return nil
}
