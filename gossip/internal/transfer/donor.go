package transfer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// These limits bound a donor's memory. Each active joiner pins one old estimate, and briefly all that it was
// offered.
const (
	maxJoiners = 4
	maxWaiting = 256
	// pipelineDepth is the number of outstanding range requests per donor: enough to fill a high-latency path.
	pipelineDepth = 4
)

// uploadSlots limits the number of joiners served at once.
type uploadSlots struct {
	mu      sync.Mutex
	serving map[peer.ID]bool
	waiting []waiter // in order of first request
	granted int      // slots so far
}

// waiter is a joiner's position in the queue. It lapses unless the joiner retries in time.
type waiter struct {
	id    peer.ID
	until time.Time
}

// acquire takes a slot and returns 0, or queues the joiner and returns delay. Slots are granted in order of first
// request, so frequent retries cannot starve a slow joiner.
func (u *uploadSlots) acquire(id peer.ID, delay time.Duration, now time.Time) (wait time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.serving[id] {
		return delay
	}
	u.waiting = slices.DeleteFunc(u.waiting, func(w waiter) bool { return w.until.Before(now) })
	position := slices.IndexFunc(u.waiting, func(w waiter) bool { return w.id == id })
	if position < 0 {
		position = len(u.waiting)
		u.waiting = append(u.waiting, waiter{id: id})
	}
	if position < maxJoiners-len(u.serving) {
		u.waiting = slices.Delete(u.waiting, position, position+1)
		u.serving[id], u.granted = true, u.granted+1
		return 0
	}
	u.waiting[position].until = now.Add(4 * delay)
	u.waiting = u.waiting[:min(len(u.waiting), maxWaiting)]
	return delay
}

func (u *uploadSlots) release(id peer.ID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.serving, id)
}

// load returns the number of slots in use, and of those granted so far.
func (u *uploadSlots) load() (serving, granted int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.serving), u.granted
}

// serve handles a Protocol stream.
func (s *Service) serve(stream *transport.Stream, remote identity.Record) {
	stream.SetIdleTimeout(s.host.Timing.Stall)
	stream.SetWriteTimeout(s.host.Timing.Stall)
	stream.LimitUpload()
	if err := s.offer(stream, remote); err != nil {
		s.admission.ReportError(stream.Peer(), err)
	}
	stream.Close()
}

func (s *Service) offer(stream *transport.Stream, to identity.Record) error {
	ask, err := transport.Expect[wire.Ask](stream)
	if err != nil {
		return err
	}
	delay := s.busyDelay()
	if s.fetching.Load() { // this peer will soon have a state
		return stream.Send(wire.Offer{Wait: consensus.Duration(delay)})
	}
	if wait := s.slots.acquire(to.ID, delay, time.Now()); wait > 0 {
		if final := s.final.Load(); final != nil { // a joiner with an earlier state waits only for a final model
			if err := sendLineage(stream, to, *final); err != nil {
				return err
			}
		}
		return stream.Send(wire.Offer{Wait: consensus.Duration(wait)})
	}
	defer s.slots.release(to.ID)
	held := s.snapshots(ask.Round)
	var offer wire.Offer
	for _, snap := range held {
		offer.Snapshots = append(offer.Snapshots, wire.Snapshot{
			Origin: snap.Origin, Seq: snap.Seq, Round: snap.Round, Steps: snap.Steps,
		})
	}
	if err := sendLineage(stream, to, held); err != nil {
		return err
	}
	if err := stream.Send(offer); err != nil || len(held) == 0 {
		return err
	}
	take, err := transport.Expect[wire.Take](stream)
	if err != nil {
		return ignoreEOF(err)
	}
	at := slices.IndexFunc(held, func(snap consensus.Snapshot) bool {
		return snap.Origin == take.Origin && snap.Seq == take.Seq
	})
	if at < 0 {
		return &wire.Error{Reason: wire.Schema, Detail: "the requested snapshot was not offered", Lost: true}
	}
	return s.sendRanges(stream, Served{To: to.Peer, Name: to.Name, Snapshot: held[at]})
}

// sendLineage sends the lineage of the snapshots, if they have one and the joiner can read it.
func sendLineage(stream *transport.Stream, to identity.Record, held []consensus.Snapshot) error {
	if len(held) == 0 || held[0].Lineage.ID == 0 || !wire.HasLineage(to.AdvisorySettings) {
		return nil
	}
	return stream.Send(wire.Frame{Message: held[0].Lineage})
}

// busyDelay returns how long a busy donor asks a joiner to wait.
func (s *Service) busyDelay() time.Duration { return 5 * s.host.Timing.RetryMin }

// snapshots returns the snapshots of rounds later than after, newest first.
func (s *Service) snapshots(after uint64) []consensus.Snapshot {
	if s.host.Format.Fragments {
		return nil
	}
	var held []consensus.Snapshot
	if final := s.final.Load(); final != nil {
		held = *final
	} else {
		held = s.config.Snapshots()
	}
	held = slices.DeleteFunc(slices.Clone(held), func(snap consensus.Snapshot) bool { return snap.Round <= after })
	slices.SortStableFunc(held, func(a, b consensus.Snapshot) int {
		return cmp.Or(cmp.Compare(b.Round, a.Round), cmp.Compare(b.Steps, a.Steps))
	})
	return held[:min(len(held), wire.MaxSnapshots)]
}

// sendRanges sends the hashes and answers range requests. It stops after about twice the size of the snapshot, so
// that a joiner cannot hold a slot for ever.
func (s *Service) sendRanges(stream *transport.Stream, served Served) error {
	start := time.Now()
	params := served.Snapshot.Params
	if err := stream.Send(wire.Contents{Ranges: s.host.Format.Hashes(params)}); err != nil {
		return err
	}
	var err error
	for left := 2*s.host.Format.Ranges() + pipelineDepth; err == nil && left > 0; left-- {
		stream.Touch() // time spent sending is not idle time
		var fetch wire.Fetch
		if fetch, err = transport.Expect[wire.Fetch](stream); err == nil {
			from, to := s.host.Format.Range(fetch.Number)
			err = stream.Send(wire.Range{Number: fetch.Number, Values: params[from:to]})
			served.Bytes += 4 * int64(to-from)
		}
	}
	if served.Took = time.Since(start); served.Bytes > 0 {
		s.config.OnServed(served)
	}
	return ignoreEOF(err)
}

// ignoreEOF returns nil if err is a normal end of the stream.
func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}
