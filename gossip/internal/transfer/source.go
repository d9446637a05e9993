package transfer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// talk is a joiner's stream with one donor.
type talk struct {
	id       peer.ID
	pipe     *transport.Stream
	offer    wire.Offer
	contents wire.Contents
	got      int // ranges
}

// mostAsked bounds the peers that a joiner asks what they have.
const mostAsked = 16

// ask asks members of the run, and contacts that may be members, what they can hand on. Those with a
// connection come first. It also counts those that have one and do not answer.
func (j *joiner) ask() (answered []*talk, silent int) {
	m := j.mesh
	var talks []*talk
	for _, id := range j.Candidates() {
		talks = append(talks, &talk{id: id})
	}
	slices.SortStableFunc(talks, func(a, b *talk) int {
		return cmp.Compare(m.host.Network().Connectedness(b.id), m.host.Network().Connectedness(a.id))
	})
	talks = talks[:min(len(talks), mostAsked)]
	answered = j.gather(talks, func(ctx context.Context, t *talk) (bool, error) {
		err := t.open(ctx, m, j.After)
		return len(t.offer.Snapshots) > 0, err
	})
	for _, t := range talks {
		if !slices.Contains(answered, t) && m.host.Connected(t.id) {
			silent++
		}
	}
	return answered, silent
}

// gather does something with all donors at once and returns those with which it went well in time: after the
// first good answer the others have as long again, and a moment.
func (j *joiner) gather(all []*talk, do func(context.Context, *talk) (good bool, err error)) []*talk {
	moment := j.mesh.host.Timing.Handshake / 20
	ctx, cancel := context.WithCancel(j.ctx)
	defer cancel()
	type answer struct {
		*talk
		good bool
		err  error
	}
	answers := make(chan answer)
	for _, t := range all {
		go func() {
			good, err := do(ctx, t)
			answers <- answer{t, good, err}
		}()
	}
	began, late := time.Now(), false
	var well []*talk
	for range all { // those that are late end at once
		a := <-answers
		if a.err == nil {
			well = append(well, a.talk)
		}
		if a.good && !late {
			late = true
			last := time.AfterFunc(time.Since(began)+moment, cancel)
			defer last.Stop()
		}
	}
	return well
}

// open connects to a donor and asks what it has.
func (t *talk) open(ctx context.Context, m *Service, after uint64) error {
	if err := m.host.Dial(ctx, peer.AddrInfo{ID: t.id}); err != nil {
		return err
	}
	var err error
	if t.pipe, _, err = m.admission.OpenStream(ctx, t.id, Protocol); err != nil {
		return err
	}
	t.pipe.LimitDownload()
	defer t.pipe.ResetAfter(m.host.Timing.Handshake)()
	return t.during(ctx, func() error {
		if err := t.pipe.Send(wire.Ask{Round: after}); err != nil {
			return err
		}
		t.offer, err = transport.Expect[wire.Offer](t.pipe)
		return err
	})
}

// take chooses a snapshot and gets its hashes.
func (t *talk) take(ctx context.Context, s wire.Snapshot) error {
	return t.during(ctx, func() (err error) {
		if err = t.pipe.Send(wire.Take{Origin: s.Origin, Seq: s.Seq}); err == nil {
			t.contents, err = transport.Expect[wire.Contents](t.pipe)
		}
		return err
	})
}

// during resets the stream if the context ends before f does, or if f fails.
func (t *talk) during(ctx context.Context, f func() error) error {
	stop := context.AfterFunc(ctx, t.pipe.Reset)
	err := f()
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		t.pipe.Reset()
	}
	return err
}

func resetAll(talks []*talk) {
	for _, t := range talks {
		t.pipe.Reset()
	}
}

// pick returns the snapshot to fetch and who has it. That is the one of the latest round, or of the round
// before if more donors have that; one that was begun is gone on with while anybody has it.
func pick(talks []*talk, begun *assembly) (best wire.Snapshot, donors []*talk) {
	var all []wire.Snapshot
	holders := map[wire.Snapshot][]*talk{}
	for _, t := range talks {
		for _, s := range t.offer.Snapshots {
			if !slices.Contains(holders[s], t) {
				holders[s] = append(holders[s], t)
				all = append(all, s)
			}
		}
	}
	if len(all) == 0 {
		return wire.Snapshot{}, nil
	}
	if begun != nil && begun.missing() < len(begun.ranges) && holders[begun.snapshot] != nil {
		return begun.snapshot, holders[begun.snapshot]
	}
	best = slices.MaxFunc(all, func(a, b wire.Snapshot) int {
		return cmp.Or(cmp.Compare(a.Round, b.Round), cmp.Compare(a.Steps, b.Steps))
	})
	latest := best.Round
	for _, s := range all {
		if s.Round+1 >= latest && len(holders[s]) > len(holders[best]) {
			best = s
		}
	}
	return best, holders[best]
}

// agree returns the largest group of donors whose hashes are the same; of two equally large ones the one with
// the peer that published the estimate.
func agree(donors []*talk, origin consensus.Peer) []*talk {
	var best []*talk
	score := 0
	for _, t := range donors {
		var group []*talk
		votes := 0
		for _, other := range donors {
			if other.contents.Equal(t.contents) {
				group = append(group, other)
				votes += 2
				if consensus.Peer(other.id.String()) == origin {
					votes++
				}
			}
		}
		if votes > score {
			best, score = group, votes
		}
	}
	return best
}
