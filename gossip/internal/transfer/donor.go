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
	mostJoiners = 4
	mostWaiting = 256
	// underWay is how many ranges a joiner may ask a donor for before the first has come: enough to keep a
	// long path busy.
	underWay = 4
)

// donations decides which joiners are served now.
type donations struct {
	mu      sync.Mutex
	serving map[peer.ID]bool
	waiting []ticket // told to ask again, the earliest first
}

// ticket keeps the turn of a joiner that was told to ask again.
type ticket struct {
	id    peer.ID
	until time.Time
}

// admit gives a joiner a place, or tells when it is to ask again. Turns are by who asked first, so that one
// with a slow link is not overtaken for ever by those that ask more often.
func (d *donations) admit(id peer.ID, again time.Duration, now time.Time) (wait time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.serving[id] {
		return again
	}
	d.waiting = slices.DeleteFunc(d.waiting, func(t ticket) bool { return t.until.Before(now) })
	turn := slices.IndexFunc(d.waiting, func(t ticket) bool { return t.id == id })
	if turn < 0 {
		turn = len(d.waiting)
		d.waiting = append(d.waiting, ticket{id: id})
	}
	if turn < mostJoiners-len(d.serving) {
		d.waiting = slices.Delete(d.waiting, turn, turn+1)
		d.serving[id] = true
		return 0
	}
	d.waiting[turn].until = now.Add(4 * again)
	d.waiting = d.waiting[:min(len(d.waiting), mostWaiting)]
	return again
}

func (d *donations) end(id peer.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.serving, id)
}

// onState serves a peer that joins.
func (m *Service) onState(p *transport.Stream, theirs identity.Record) {
	p.SetIdleTimeout(m.host.Timing.Stall)
	p.SetWriteTimeout(m.host.Timing.Stall)
	p.LimitUpload()
	if err := m.donate(p, theirs); err != nil {
		m.admission.ReportError(p.Peer(), err)
	}
	p.Close()
}

func (m *Service) donate(p *transport.Stream, to identity.Record) error {
	ask, err := transport.Expect[wire.Ask](p)
	if err != nil {
		return err
	}
	again := m.askAgain()
	if m.fetching.Load() { // there will be something soon
		return p.Send(wire.Offer{Wait: consensus.Duration(again)})
	}
	if wait := m.donations.admit(to.ID, again, time.Now()); wait > 0 {
		return p.Send(wire.Offer{Wait: consensus.Duration(wait)})
	}
	defer m.donations.end(to.ID)
	held := m.snapshots(ask.Round)
	var offer wire.Offer
	for _, s := range held {
		offer.Snapshots = append(offer.Snapshots, wire.Snapshot{Origin: s.Origin, Seq: s.Seq, Round: s.Round, Steps: s.Steps})
	}
	if err := p.Send(offer); err != nil || len(held) == 0 {
		return err
	}
	take, err := transport.Expect[wire.Take](p)
	if err != nil {
		return ended(err)
	}
	at := slices.IndexFunc(held, func(s consensus.Snapshot) bool { return s.Origin == take.Origin && s.Seq == take.Seq })
	if at < 0 {
		return &wire.Error{Reason: wire.Schema, Detail: "a snapshot was taken that was not offered", Lost: true}
	}
	return m.handOver(p, Served{To: to.Peer, Name: to.Name, Snapshot: held[at]})
}

// askAgain is when a joiner is to ask again that cannot be served.
func (m *Service) askAgain() time.Duration { return 5 * m.host.Timing.RetryMin }

// snapshots asks the reader of events what this peer can hand on, the latest rounds first.
func (m *Service) snapshots(after uint64) []consensus.Snapshot {
	held := m.config.Snapshots()
	held = slices.DeleteFunc(slices.Clone(held), func(s consensus.Snapshot) bool { return s.Round <= after })
	slices.SortStableFunc(held, func(a, b consensus.Snapshot) int {
		return cmp.Or(cmp.Compare(b.Round, a.Round), cmp.Compare(b.Steps, a.Steps))
	})
	return held[:min(len(held), wire.MaxSnapshots)]
}

// handOver answers fetches until the joiner has all it wants. Whoever asks for everything a third time keeps the place
// from others.
func (m *Service) handOver(p *transport.Stream, s Served) error {
	began := time.Now()
	params := s.Snapshot.Params
	if err := p.Send(wire.Contents{Ranges: m.host.Format.Hashes(params)}); err != nil {
		return err
	}
	var err error
	for left := 2*m.host.Format.Ranges() + underWay; err == nil && left > 0; left-- {
		p.Touch() // the joiner was busy reading, not silent
		var fetch wire.Fetch
		if fetch, err = transport.Expect[wire.Fetch](p); err == nil {
			from, to := m.host.Format.Range(fetch.Number)
			err = p.Send(wire.Range{Number: fetch.Number, Values: params[from:to]})
			s.Bytes += 4 * int64(to-from)
		}
	}
	if s.Took = time.Since(began); s.Bytes > 0 {
		m.config.OnServed(s)
	}
	return ended(err)
}

// ended is nil for a stream that its opener closed.
func ended(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}
