package transfer

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// download assembles a snapshot from ranges sent by several donors.
type download struct {
	format   wire.Format
	snapshot wire.Snapshot
	contents wire.Contents
	params   []float32
	hedge    time.Duration // after this, an unanswered range is also requested from another donor

	arrived *atomic.Int64 // progress counter of the stallDetector

	mu        sync.Mutex
	changed   *sync.Cond
	ranges    []rangeState
	remaining int // number of missing ranges
}

type rangeState struct {
	done     bool
	requests int       // outstanding
	since    time.Time // time of the latest request
}

func newDownload(f wire.Format, snap wire.Snapshot, c wire.Contents, memory []float32) *download {
	if memory == nil {
		memory = make([]float32, f.Params)
	}
	d := &download{format: f, snapshot: snap, contents: c, params: memory, ranges: make([]rangeState, f.Ranges())}
	d.changed, d.remaining = sync.NewCond(&d.mu), f.Ranges()
	return d
}

// claim reserves a range to request from a donor that has the given requests pending. If none is available, it
// blocks for an idle donor and returns false for a busy one. It also returns false once the download is complete.
func (d *download) claim(pending []int) (number int, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.remaining > 0 {
		if number, ok := d.choose(pending); ok {
			d.ranges[number].requests++
			d.ranges[number].since = time.Now()
			return number, true
		}
		if len(pending) > 0 {
			return 0, false
		}
		wake := time.AfterFunc(d.hedge, d.changed.Broadcast)
		d.changed.Wait()
		wake.Stop()
	}
	return 0, false
}

// choose returns the first unrequested range, or else the most overdue one.
func (d *download) choose(pending []int) (number int, ok bool) {
	oldest := time.Now().Add(-d.hedge)
	for i, r := range d.ranges {
		switch {
		case r.done || slices.Contains(pending, i):
		case r.requests == 0:
			return i, true
		case r.since.Before(oldest):
			number, ok, oldest = i, true, r.since
		}
	}
	return number, ok
}

// put verifies a range against its hash and stores it.
func (d *download) put(r wire.Range) error {
	if wire.ParamsHash(r.Values) != d.contents.Ranges[r.Number] {
		return &wire.Error{Reason: wire.Checksum, Lost: true, Detail: fmt.Sprintf(
			"range %d of %d of the state at step %d does not match its hash", r.Number+1, len(d.ranges), d.snapshot.Steps)}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ranges[r.Number].done {
		return nil
	}
	from, _ := d.format.Range(r.Number)
	copy(d.params[from:], r.Values)
	d.ranges[r.Number].done = true
	d.remaining--
	d.arrived.Add(1)
	d.changed.Broadcast()
	return nil
}

// release ends the claims on some ranges.
func (d *download) release(pending []int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, number := range pending {
		d.ranges[number].requests--
	}
	d.changed.Broadcast()
}

// missing returns the number of ranges not yet received.
func (d *download) missing() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.remaining
}

// fetch requests ranges from one donor until the download is complete, and returns how many that donor sent.
func (d *download) fetch(stream *transport.Stream) (got int, err error) {
	var pending []int
	defer func() { d.release(pending) }()
	for {
		for len(pending) < pipelineDepth {
			number, ok := d.claim(pending)
			if !ok {
				break
			}
			pending = append(pending, number)
			if err := stream.Send(wire.Fetch{Number: number}); err != nil {
				return got, err
			}
		}
		if len(pending) == 0 {
			return got, nil
		}
		r, err := transport.Expect[wire.Range](stream)
		if err != nil {
			return got, fmt.Errorf("range %d of %d from %s: %w", pending[0]+1, len(d.ranges), stream.Peer(), err)
		}
		if r.Number != pending[0] {
			return got, transport.Unexpected(r)
		}
		if err := d.put(r); err != nil {
			return got, err
		}
		d.release(pending[:1])
		pending = pending[1:]
		got++
	}
}
