package gossip

import (
	"sync"
	"time"
)

const (
	// maxIntake is the number of large estimates that fast links receive at a time.
	maxIntake = 2
	// minIntakeBytes is the size of a large estimate. A smaller one would wait in the stream's receive buffer.
	minIntakeBytes = 16e6
	// fastByteTime is the time per byte up to which a link counts as fast: 200 Mbit/s.
	fastByteTime = 40 * time.Nanosecond
)

// intake makes fast links take turns at receiving large estimates, so that their buffers do not grow with the number
// of neighbours. A slow link neither waits nor makes others wait. Only the link's bulk reader uses an intake.
type intake struct {
	slots chan struct{} // a semaphore, shared by all links
	done  <-chan struct{}
	stall time.Duration // the write timeout that senders are assumed to have

	slow  bool        // the last large estimate outlasted its lease
	lease *time.Timer // nil between large estimates
	free  func()      // returns the slot, if there is one; idempotent
}

// acquire waits for a slot, which it leases for the time that a fast link needs. The wait is bounded, because any
// number of stalled senders may be ahead.
func (in *intake) acquire(bytes int) {
	if bytes < minIntakeBytes {
		return
	}
	lease := time.Duration(bytes) * fastByteTime
	in.free = func() {}
	if !in.slow {
		select {
		case in.slots <- struct{}{}:
			in.free = sync.OnceFunc(func() { <-in.slots })
		case <-time.After(min(2*lease, in.stall/2)):
		case <-in.done:
		}
	}
	in.lease = time.AfterFunc(lease, in.free)
}

// received records the end of the transfer. The link keeps its slot while the estimate waits to be delivered.
func (in *intake) received() {
	if in.lease != nil {
		in.slow = !in.lease.Stop()
	}
}

// release returns the slot, if the link has one.
func (in *intake) release() {
	if in.lease != nil {
		in.lease.Stop()
		in.lease = nil
		in.free()
	}
}
