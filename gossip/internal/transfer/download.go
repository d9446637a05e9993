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

// download puts an estimate together from ranges that several donors send.
type download struct {
	format   wire.Format
	snapshot wire.Snapshot
	contents wire.Contents
	params   []float32
	hedge    time.Duration // after which a range is asked for a second time, of another donor

	arrived *atomic.Int64 // ranges in all, also of other assemblies; nil: nobody counts them

	mu        sync.Mutex
	changed   *sync.Cond
	ranges    []rangeState
	remaining int // ranges that are not here
}

// rangeState is where one range stands.
type rangeState struct {
	done     bool
	requests int       // donors that were asked for it and have not answered
	since    time.Time // the last was asked
}

func newDownload(f wire.Format, snap wire.Snapshot, c wire.Contents, memory []float32) *download {
	if memory == nil {
		memory = make([]float32, f.Params)
	}
	d := &download{format: f, snapshot: snap, contents: c, params: memory, ranges: make([]rangeState, f.Ranges())}
	d.changed, d.remaining = sync.NewCond(&d.mu), f.Ranges()
	return d
}

// claim chooses a range to ask a donor for that was already asked for some. It blocks for one if the donor has
// nothing else to do; false means that there is none.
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

// choose returns the first range that nobody was asked for, or else the one that others owe for longest.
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

// put takes a range that is what its hash says.
func (d *download) put(r wire.Range) error {
	if wire.ParamsHash(r.Values) != d.contents.Ranges[r.Number] {
		return &wire.Error{Reason: wire.Checksum, Lost: true, Detail: fmt.Sprintf(
			"range %d of %d of the state at step %d is not what its hash says", r.Number+1, len(d.ranges), d.snapshot.Steps)}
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

// release gives back what a donor was asked for.
func (d *download) release(pending []int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, number := range pending {
		d.ranges[number].requests--
	}
	d.changed.Broadcast()
}

// missing is the number of ranges that are not here.
func (d *download) missing() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.remaining
}

// fetch asks one donor for ranges until all are here. It returns the number of those it sent.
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
			return got, err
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
