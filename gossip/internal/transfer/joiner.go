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
	mostWaits   = 1000
	// mostDoubts bounds how often those who have no state are not believed because a connected peer is silent: it may
	// be busy with the joiners before.
	mostDoubts = 2
)

// joiner is one FetchState.
type joiner struct {
	Request
	mesh  *Service
	ctx   context.Context
	begun *assembly // of the last attempt; nil: none
	left  int       // ranges of it that were missing before
	// doubts counts answers that nobody has a state while a connected peer said nothing.
	doubts int
	slow   sluggish
}

// FetchState gets the estimate of the latest round that peers of the run can hand on, if it is later than
// after. It returns at once when all answer that they have none. It gives up after a bounded number of attempts,
// of which none is ended while bytes still come, unless others may be faster; those that bring a state further do
// not count. It blocks, unlike all other methods.
func (m *Service) Fetch(ctx context.Context, r Request) (State, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.host.Context(), cancel)()
	defer m.fetching.Store(false)
	j := &joiner{mesh: m, ctx: ctx, Request: r}
	retry := m.host.NewBackoff(m.host.ID())
	var err error
	for tries, waits := 0, 0; tries < MaxAttempts && waits < mostWaits; {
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
		case errors.Is(err, errSluggish): // once for each donor at most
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
	if j.begun == nil {
		return false
	}
	before := j.left
	j.left = j.begun.missing()
	return j.left < before
}

// try asks the members once and fetches what is best. A time to wait means that those who have something are busy.
func (j *joiner) try() (State, time.Duration, error) {
	talks, silent := j.ask()
	defer resetAll(talks)
	if len(talks) == 0 {
		if j.Alone() {
			return State{}, 0, ErrNoState
		}
		return State{}, 0, errors.New("nobody answers")
	}
	best, donors := pick(j.slow.last(talks), j.begun)
	if len(donors) > 0 {
		j.mesh.fetching.Store(true)
		stop := j.slow.watch(talks, donors, j.mesh.host.Timing.Handshake)
		state, err := j.fetch(best, donors)
		return state, 0, stop(err)
	}
	if wait := j.retryDelay(talks); wait > 0 {
		return State{}, wait, nil
	}
	if silent > 0 && j.doubts < mostDoubts {
		j.doubts++
		return State{}, 0, fmt.Errorf("%d connected peers do not answer", silent)
	}
	return State{}, 0, ErrNoState
}

// retryDelay returns the shortest wait that a busy donor asked for, or 0 if none is busy. The wait is capped so that
// a donor cannot block the joiner.
func (j *joiner) retryDelay(talks []*talk) time.Duration {
	var wait consensus.Duration
	for _, t := range talks {
		if t.offer.Wait > 0 && (wait == 0 || t.offer.Wait < wait) {
			wait = t.offer.Wait
		}
	}
	return min(time.Duration(wait), 2*j.mesh.askAgain())
}

// fetch gets a snapshot from all donors whose hashes of it are the same.
func (j *joiner) fetch(s wire.Snapshot, donors []*talk) (State, error) {
	began := time.Now()
	donors = agree(j.gather(donors, func(ctx context.Context, t *talk) (bool, error) {
		return true, t.take(ctx, s)
	}), s.Origin)
	if len(donors) == 0 {
		return State{}, errors.New("all donors were lost")
	}
	contents := donors[0].contents
	if j.begun == nil || !j.begun.contents.Equal(contents) {
		var memory []float32
		if j.begun != nil {
			memory = j.begun.params
		}
		j.begun = newAssembly(j.mesh.host.Format, s, contents, memory)
		j.left = 0
		j.begun.hedge, j.begun.arrived = j.mesh.host.Timing.Handshake/5, &j.slow.arrived
	}
	j.begun.snapshot = s
	if err := j.assemble(donors); err != nil {
		return State{}, err
	}
	slices.SortStableFunc(donors, func(a, b *talk) int { return cmp.Compare(b.got, a.got) })
	state := State{
		Snapshot: consensus.Snapshot{
			Origin: s.Origin, Seq: s.Seq, Round: s.Round, Steps: s.Steps, Params: j.begun.params,
		},
		Bytes: 4 * int64(len(j.begun.params)), Took: time.Since(began),
	}
	for _, t := range donors {
		if t.got > 0 {
			state.Donors = append(state.Donors, consensus.Peer(t.id.String()))
		}
	}
	return state, nil
}

// assemble lets all donors send ranges until all are here or all donors are lost.
func (j *joiner) assemble(donors []*talk) error {
	defer context.AfterFunc(j.ctx, func() { resetAll(donors) })()
	var wg sync.WaitGroup
	errs := make([]error, len(donors))
	for i, t := range donors {
		wg.Go(func() {
			got, err := j.begun.fetch(t.pipe)
			t.got += got
			if j.begun.missing() == 0 {
				resetAll(donors) // some may still owe a range that another one has sent
				return
			}
			t.pipe.Reset()
			j.mesh.admission.ReportError(t.id, err)
			errs[i] = err
		})
	}
	wg.Wait()
	if missing := j.begun.missing(); missing > 0 {
		return fmt.Errorf("%d of %d ranges are missing: %w", missing, len(j.begun.ranges), errors.Join(errs...))
	}
	return nil
}
