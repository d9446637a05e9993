package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/observe"
)

// fetch is the progress of a peer that fetches the model in fragments.
type fetch struct {
	began, printed time.Time
	last           consensus.Fetched
	parts          map[consensus.Peer]int // by donor
}

// FetchStarted begins the measurement of a fetch, unless one is in progress.
func (r *Reporter) FetchStarted() {
	if r.fetch == nil {
		r.fetch = &fetch{began: time.Now(), printed: time.Now(), parts: map[consensus.Peer]int{}}
	}
}

// Fetching records the progress of a fetch and reports its end.
func (r *Reporter) Fetching(e consensus.Fetched, round, steps uint64) {
	r.FetchStarted()
	f := r.fetch
	if f.last = e; !e.Last {
		f.parts[e.From]++
		return
	}
	r.Meter.ClearWarning("W141")
	switch e.Done {
	case 0:
		r.Meter.Emit(r.Now(), observe.StateFetch{Outcome: "new"})
	case e.Of:
		r.Fetched(gossip.State{
			Snapshot: consensus.Snapshot{Round: round, Steps: steps}, Donors: f.donors(), Bytes: r.ModelBytes,
			Took: time.Since(f.began),
		})
	default:
		text := fmt.Sprintf("no peer has the model after %d of %d parts", e.Done, e.Of)
		r.Meter.Emit(r.Now(), observe.StateFetch{Outcome: "failed", Error: text})
		r.Say("state      %s; training starts, and the rest follows when a peer returns", text)
	}
	r.fetch, r.interval = nil, interval{start: time.Now()}
}

// donors lists the donors, the largest first.
func (f *fetch) donors() []consensus.Peer {
	return slices.SortedFunc(maps.Keys(f.parts), func(a, b consensus.Peer) int {
		return cmp.Or(f.parts[b]-f.parts[a], cmp.Compare(a, b))
	})
}

// awaited describes what a fetch without progress needs.
func (f *fetch) awaited() string {
	if f.last.Done == 0 {
		return "the first part of the model"
	}
	return fmt.Sprintf("the model after %d of %d parts; start a peer that has it", f.last.Done, f.last.Of)
}

// printFetch prints the progress of a fetch, less often as it goes on.
func (r *Reporter) printFetch(links int) {
	f := r.fetch
	if f == nil || time.Since(f.printed) < max(time.Second/2, time.Since(f.began)/10) {
		return
	}
	isMember := func(peer consensus.Peer) bool { return slices.Contains(r.Members.List(), peer) }
	hasDonor := links > 0 && slices.ContainsFunc(f.donors(), isMember) // a link may be to another joining peer
	if !hasDonor {
		if time.Since(f.printed) >= minInterval && (f.last.Done > 0 || !r.AwaitsFounder) {
			f.printed = time.Now()
			r.warn("W141", "fetching", "waiting for "+f.awaited())
		}
		return
	}
	f.printed = time.Now()
	r.Meter.ClearWarning("W141")
	var names []string
	for _, donor := range f.donors() {
		names = append(names, r.Members.Name(donor))
	}
	share := float64(f.last.Done) / float64(f.last.Of)
	r.Say("fetching   %.0f %% of %s at %.1f MB/s from %s", 100*share, checkpoint.Size(r.ModelBytes),
		share*float64(r.ModelBytes)/1e6/time.Since(f.began).Seconds(), strings.Join(names, ", "))
}
