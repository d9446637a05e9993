package worker

import (
	"context"
	"sync"

	"github.com/starling-ml/starling/node/checkpoint"
)

// reserve holds the files that are prepared for the next saved state, which shorten the pause for it. The event
// loop prepares them, and the driver uses them.
type reserve struct {
	work   sync.WaitGroup
	cancel context.CancelFunc // of the last prepare, or nil; only the event loop uses it

	mu             sync.Mutex
	state, tensors *checkpoint.Reserved
	sizes          [2]int64 // of the last saved state and tensors
}

// spareBytes allows for headers, and for a state that grows a little.
const spareBytes = 1 << 20

// prepare implements External.Reserve.
func (r *reserve) prepare(spool checkpoint.Spool) <-chan struct{} {
	done := make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	r.work.Go(func() {
		defer close(done)
		defer cancel()
		r.mu.Lock()
		sizes := r.sizes
		r.mu.Unlock()
		var files [2]*checkpoint.Reserved
		for i, size := range sizes {
			if size > spareBytes {
				files[i] = spool.Reserve(ctx, size+spareBytes)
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
	r.sizes = [2]int64{s.Data.Size(), s.Tensors.Size()}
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
