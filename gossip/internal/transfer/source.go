package transfer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lineage"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// source is the joiner's view of one potential donor.
type source struct {
	id       peer.ID
	stream   *transport.Stream
	offer    wire.Offer
	lineage  consensus.Lineage // of the offer; no ID: the donor keeps none
	contents wire.Contents
	received int // number of ranges
}

// maxSources bounds the peers asked for an offer in one attempt.
const maxSources = 16

// collectOffers asks the candidates for offers, preferring connected ones. It also counts the connected peers that
// did not answer.
func (j *joiner) collectOffers() (answered []*source, silent int) {
	s := j.service
	var sources []*source
	for _, id := range j.Candidates() {
		sources = append(sources, &source{id: id})
	}
	slices.SortStableFunc(sources, func(a, b *source) int {
		return cmp.Compare(s.host.Network().Connectedness(b.id), s.host.Network().Connectedness(a.id))
	})
	sources = sources[:min(len(sources), maxSources)]
	answered = j.gather(sources, func(ctx context.Context, src *source) (bool, error) {
		err := src.open(ctx, s, j.After)
		return len(src.offer.Snapshots) > 0, err
	})
	for _, src := range sources {
		if !slices.Contains(answered, src) && s.host.Connected(src.id) {
			silent++
		}
	}
	return answered, silent
}

// gather calls do for all sources in parallel and returns those that succeed in time. After the first good answer,
// the others get the same time again plus a grace period.
func (j *joiner) gather(all []*source, do func(context.Context, *source) (good bool, err error)) []*source {
	grace := j.service.host.Timing.Handshake / 20
	ctx, cancel := context.WithCancel(j.ctx)
	defer cancel()
	type answer struct {
		*source
		good bool
		err  error
	}
	answers := make(chan answer)
	for _, src := range all {
		go func() {
			good, err := do(ctx, src)
			answers <- answer{src, good, err}
		}()
	}
	start, late := time.Now(), false
	var succeeded []*source
	for range all { // cancelled calls return promptly
		a := <-answers
		if a.err == nil {
			succeeded = append(succeeded, a.source)
		}
		if a.good && !late {
			late = true
			last := time.AfterFunc(time.Since(start)+grace, cancel)
			defer last.Stop()
		}
	}
	return succeeded
}

// open connects to the peer and reads its offer.
func (src *source) open(ctx context.Context, s *Service, after uint64) error {
	if err := s.host.Dial(ctx, peer.AddrInfo{ID: src.id}); err != nil {
		return err
	}
	var err error
	if src.stream, _, err = s.admission.OpenStream(ctx, src.id, Protocol); err != nil {
		return err
	}
	src.stream.LimitDownload()
	defer src.stream.ResetAfter(s.host.Timing.Handshake)()
	return src.withContext(ctx, func() error {
		if err := src.stream.Send(wire.Ask{Round: after}); err != nil {
			return err
		}
		err := src.readOffer()
		if s.host.Format.Fragments { // no honest peer has a snapshot, now or later
			src.offer = wire.Offer{}
		}
		return err
	})
}

// readOffer reads an offer, and the lineage that may precede it.
func (src *source) readOffer() (err error) {
	packet, err := transport.Expect[wire.Packet](src.stream)
	if frame, ok := packet.(wire.Frame); ok {
		if src.lineage, ok = frame.Message.(consensus.Lineage); !ok || !lineage.Valid(src.lineage) {
			return transport.Unexpected(frame)
		}
		packet, err = transport.Expect[wire.Packet](src.stream)
	}
	offer, ok := packet.(wire.Offer)
	if src.offer = offer; err == nil && !ok {
		return transport.Unexpected(packet)
	}
	return err
}

// choose returns the sources that offer a snapshot of the lineage to fetch.
func (j *joiner) choose(sources []*source) (chosen []*source) {
	sources = slices.DeleteFunc(slices.Clone(sources), func(src *source) bool { return len(src.offer.Snapshots) == 0 })
	reports := make([]consensus.Lineage, len(sources))
	for i, src := range sources {
		reports[i] = src.lineage
	}
	for _, i := range lineage.Choose(reports, j.Want) {
		chosen = append(chosen, sources[i])
	}
	return chosen
}

// take selects an offered snapshot and reads its hashes.
func (src *source) take(ctx context.Context, snap wire.Snapshot) error {
	return src.withContext(ctx, func() (err error) {
		if err = src.stream.Send(wire.Take{Origin: snap.Origin, Seq: snap.Seq}); err == nil {
			src.contents, err = transport.Expect[wire.Contents](src.stream)
		}
		return err
	})
}

// withContext calls f and resets the stream if f fails or ctx ends first.
func (src *source) withContext(ctx context.Context, f func() error) error {
	stop := context.AfterFunc(ctx, src.stream.Reset)
	err := f()
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		src.stream.Reset()
	}
	return err
}

func resetAll(sources []*source) {
	for _, src := range sources {
		src.stream.Reset()
	}
}

// chooseSnapshot returns the snapshot to fetch and its donors. It resumes a partial download if that is still
// offered. Otherwise it takes the latest round, or the previous one if more donors offer that.
func chooseSnapshot(sources []*source, partial *download) (best wire.Snapshot, donors []*source) {
	var all []wire.Snapshot
	holders := map[wire.Snapshot][]*source{}
	for _, src := range sources {
		for _, snap := range src.offer.Snapshots {
			if !slices.Contains(holders[snap], src) {
				holders[snap] = append(holders[snap], src)
				all = append(all, snap)
			}
		}
	}
	if len(all) == 0 {
		return wire.Snapshot{}, nil
	}
	if partial != nil && partial.missing() < len(partial.ranges) && holders[partial.snapshot] != nil {
		return partial.snapshot, holders[partial.snapshot]
	}
	best = slices.MaxFunc(all, func(a, b wire.Snapshot) int {
		return cmp.Or(cmp.Compare(a.Round, b.Round), cmp.Compare(a.Steps, b.Steps))
	})
	latest := best.Round
	for _, snap := range all {
		if snap.Round+1 >= latest && len(holders[snap]) > len(holders[best]) {
			best = snap
		}
	}
	return best, holders[best]
}

// largestAgreement returns the largest group of donors with identical hashes. A tie goes to the group that contains
// the snapshot's origin.
func largestAgreement(donors []*source, origin consensus.Peer) []*source {
	var best []*source
	score := 0
	for _, src := range donors {
		var group []*source
		votes := 0
		for _, other := range donors {
			if other.contents.Equal(src.contents) {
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
