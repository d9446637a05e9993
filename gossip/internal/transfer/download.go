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

// assembly puts an estimate together from ranges that several donors send.
type assembly struct {
	format   wire.Format
	snapshot wire.Snapshot
	contents wire.Contents
	params   []float32
	hedge    time.Duration // after which a range is asked for a second time, of another donor

	arrived *atomic.Int64 // ranges in all, also of other assemblies; nil: nobody counts them

	mu      sync.Mutex
	changed *sync.Cond
	ranges  []progress
	left    int // ranges that are not here
}

// progress is where one range stands.
type progress struct {
	here  bool
	asked int       // donors that were asked for it and have not answered
	since time.Time // the last was asked
}

func newAssembly(f wire.Format, s wire.Snapshot, c wire.Contents, memory []float32) *assembly {
	if memory == nil {
		memory = make([]float32, f.Params)
	}
	a := &assembly{format: f, snapshot: s, contents: c, params: memory, ranges: make([]progress, f.Ranges())}
	a.changed, a.left = sync.NewCond(&a.mu), f.Ranges()
	return a
}

// claim chooses a range to ask a donor for that was already asked for some. It blocks for one if the donor has
// nothing else to do; false means that there is none.
func (a *assembly) claim(mine []int) (number int, some bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.left > 0 {
		if number, some := a.choose(mine); some {
			a.ranges[number].asked++
			a.ranges[number].since = time.Now()
			return number, true
		}
		if len(mine) > 0 {
			return 0, false
		}
		wake := time.AfterFunc(a.hedge, a.changed.Broadcast)
		a.changed.Wait()
		wake.Stop()
	}
	return 0, false
}

// choose returns the first range that nobody was asked for, or else the one that others owe for longest.
func (a *assembly) choose(mine []int) (number int, some bool) {
	oldest := time.Now().Add(-a.hedge)
	for i, r := range a.ranges {
		switch {
		case r.here || slices.Contains(mine, i):
		case r.asked == 0:
			return i, true
		case r.since.Before(oldest):
			number, some, oldest = i, true, r.since
		}
	}
	return number, some
}

// put takes a range that is what its hash says.
func (a *assembly) put(r wire.Range) error {
	if wire.ParamsHash(r.Values) != a.contents.Ranges[r.Number] {
		return &wire.Error{Reason: wire.Checksum, Lost: true, Detail: fmt.Sprintf(
			"range %d of %d of the state at step %d is not what its hash says", r.Number+1, len(a.ranges), a.snapshot.Steps)}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ranges[r.Number].here {
		return nil
	}
	from, _ := a.format.Range(r.Number)
	copy(a.params[from:], r.Values)
	a.ranges[r.Number].here = true
	a.left--
	a.arrived.Add(1)
	a.changed.Broadcast()
	return nil
}

// release gives back what a donor was asked for.
func (a *assembly) release(mine []int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, number := range mine {
		a.ranges[number].asked--
	}
	a.changed.Broadcast()
}

// missing is the number of ranges that are not here.
func (a *assembly) missing() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.left
}

// fetch asks one donor for ranges until all are here. It returns the number of those it sent.
func (a *assembly) fetch(p *transport.Stream) (got int, err error) {
	var mine []int
	defer func() { a.release(mine) }()
	for {
		for len(mine) < underWay {
			number, some := a.claim(mine)
			if !some {
				break
			}
			mine = append(mine, number)
			if err := p.Send(wire.Fetch{Number: number}); err != nil {
				return got, err
			}
		}
		if len(mine) == 0 {
			return got, nil
		}
		r, err := transport.Expect[wire.Range](p)
		if err != nil {
			return got, err
		}
		if r.Number != mine[0] {
			return got, transport.Unexpected(r)
		}
		if err := a.put(r); err != nil {
			return got, err
		}
		a.release(mine[:1])
		mine = mine[1:]
		got++
	}
}
