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

// Bounds of what joiners cost a donor: each that is served may hold one estimate that the run has left
// behind, and for a moment as many as it was offered.
const (
	maxJoiners = 4
	maxWaiting = 256
	// pipelineDepth is how many ranges a joiner may ask a donor for before the first has come: enough to keep a
	// long path busy.
	pipelineDepth = 4
)

// uploadSlots decides which joiners are served now.
type uploadSlots struct {
	mu      sync.Mutex
	serving map[peer.ID]bool
	waiting []waiter // told to ask again, the earliest first
}

// waiter keeps the turn of a joiner that was told to ask again.
type waiter struct {
	id    peer.ID
	until time.Time
}

// acquire gives a joiner a place, or tells when it is to ask again. Turns are by who asked first, so that one
// with a slow link is not overtaken for ever by those that ask more often.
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
		u.serving[id] = true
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

// serve serves a peer that joins.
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
	if s.fetching.Load() { // there will be something soon
		return stream.Send(wire.Offer{Wait: consensus.Duration(delay)})
	}
	if wait := s.slots.acquire(to.ID, delay, time.Now()); wait > 0 {
		return stream.Send(wire.Offer{Wait: consensus.Duration(wait)})
	}
	defer s.slots.release(to.ID)
	held := s.snapshots(ask.Round)
	var offer wire.Offer
	for _, snap := range held {
		offer.Snapshots = append(offer.Snapshots, wire.Snapshot{Origin: snap.Origin, Seq: snap.Seq, Round: snap.Round, Steps: snap.Steps})
	}
	if err := stream.Send(offer); err != nil || len(held) == 0 {
		return err
	}
	take, err := transport.Expect[wire.Take](stream)
	if err != nil {
		return ignoreEOF(err)
	}
	at := slices.IndexFunc(held, func(snap consensus.Snapshot) bool { return snap.Origin == take.Origin && snap.Seq == take.Seq })
	if at < 0 {
		return &wire.Error{Reason: wire.Schema, Detail: "a snapshot was taken that was not offered", Lost: true}
	}
	return s.sendRanges(stream, Served{To: to.Peer, Name: to.Name, Snapshot: held[at]})
}

// busyDelay is when a joiner is to ask again that cannot be served.
func (s *Service) busyDelay() time.Duration { return 5 * s.host.Timing.RetryMin }

// snapshots asks the reader of events what this peer can hand on, the latest rounds first.
func (s *Service) snapshots(after uint64) []consensus.Snapshot {
	held := s.config.Snapshots()
	held = slices.DeleteFunc(slices.Clone(held), func(snap consensus.Snapshot) bool { return snap.Round <= after })
	slices.SortStableFunc(held, func(a, b consensus.Snapshot) int {
		return cmp.Or(cmp.Compare(b.Round, a.Round), cmp.Compare(b.Steps, a.Steps))
	})
	return held[:min(len(held), wire.MaxSnapshots)]
}

// sendRanges answers fetches until the joiner has all it wants. Whoever asks for everything a third time keeps the place
// from others.
func (s *Service) sendRanges(stream *transport.Stream, served Served) error {
	start := time.Now()
	params := served.Snapshot.Params
	if err := stream.Send(wire.Contents{Ranges: s.host.Format.Hashes(params)}); err != nil {
		return err
	}
	var err error
	for left := 2*s.host.Format.Ranges() + pipelineDepth; err == nil && left > 0; left-- {
		stream.Touch() // the joiner was busy reading, not silent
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

// ignoreEOF is nil for a stream that its opener closed.
func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}
