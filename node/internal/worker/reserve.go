package worker

import (
	"context"
	"sync"

	"github.com/starling-ml/starling/node/checkpoint"
)

// reserve holds the files that are prepared for the next saved state, which shorten the pause for it.
type reserve struct {
	work   sync.WaitGroup
	cancel context.CancelFunc // of the last Reserve; nil if there was none

	mu             sync.Mutex
	state, tensors *checkpoint.Reserved
	sizes          [2]int64 // of the last saved state and tensors; the first is 0 until the trainer has taken a step
}

const (
	// stateModels is the expected size of a state that has not been saved yet, in models: the two moments of Adam.
	stateModels = 2
	// spareBytes allows for headers, and for a state that grows a little.
	spareBytes = 1 << 20
)

// Reserve prepares the files for the next call of State while training continues. The channel is closed when it has
// finished. At most one call may be outstanding.
func (e *External) Reserve() <-chan struct{} {
	r, done := &e.reserve, make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	r.work.Go(func() {
		defer close(done)
		defer cancel()
		r.mu.Lock()
		sizes := r.sizes
		r.mu.Unlock()
		if sizes[0] == 0 {
			sizes[0] = stateModels * sizes[1]
		}
		var files [2]*checkpoint.Reserved
		for _, i := range []int{1, 0} {
			if sizes[i] > spareBytes {
				files[i] = e.spool.Reserve(ctx, sizes[i]+spareBytes)
			}
		}
		state, tensors := r.swap(files[0], files[1])
		state.Discard()
		tensors.Discard()
	})
	return done
}

// swap replaces the prepared files, and returns the old ones.
func (r *reserve) swap(state, tensors *checkpoint.Reserved) (_, _ *checkpoint.Reserved) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state, r.tensors, state, tensors = state, tensors, r.state, r.tensors
	return state, tensors
}

// expect records the sizes of a saved state.
func (r *reserve) expect(s State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sizes[1] = s.Tensors.Size(); s.Step > 0 {
		r.sizes[0] = max(s.Data.Size(), 1)
	}
}

// close deletes the prepared files, and waits for all work in the background.
func (r *reserve) close() {
	if r.cancel != nil {
		r.cancel()
	}
	r.work.Wait()
	state, tensors := r.swap(nil, nil)
	state.Discard()
	tensors.Discard()
}
