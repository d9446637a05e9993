package shard

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
)

// leaseTable is one peer's copy of the leases of a pass. The pass ends when every shard has been trained.
//
// A peer leases the free shards that it owns, then other free shards. A lease that has expired, or whose holder has
// left, is free and resumes at its recorded position. When no shard is free, the peer duplicates the least-issued
// lease, so that the pass does not wait for a straggler (De Florio et al., 1601.02472).
type leaseTable struct {
	host   Host
	config Config
	seed   uint64 // breaks this peer's ties
	owners []int  // by shard, the vertex of the member that prefers it

	pass       uint64
	entries    []protocol.LeaseState // by shard
	unfinished int
	claims     []protocol.Claim // this peer's shards, in training order
	dirty      []int            // shards that changed since the last flood
	flooded    protocol.Time
}

// maxIssued bounds Lease.Issued. Only forged messages reach it.
const maxIssued = 1 << 20

func newLeaseTable(host Host, c Config) *leaseTable {
	t := &leaseTable{host: host, config: c, seed: seed.Derive(0, string(host.Self()))}
	t.entries = make([]protocol.LeaseState, min(c.Shards, c.Pool.Samples)) // no shard is empty
	t.beginPass(1)
	return t
}

func (t *leaseTable) beginPass(pass uint64) {
	t.pass, t.unfinished, t.dirty = pass, len(t.entries), nil
	for shard := range t.entries {
		t.entries[shard] = protocol.LeaseState{Lease: protocol.Lease{Shard: shard}}
	}
}

func (t *leaseTable) maybeEndPass() {
	if t.unfinished == 0 {
		t.beginPass(t.pass + 1)
	}
}

// size returns the number of samples in a shard.
func (t *leaseTable) size(shard int) int {
	samples, shards := t.config.Pool.Samples, len(t.entries)
	return (shard+1)*samples/shards - shard*samples/shards
}

func (t *leaseTable) finished(shard int) bool { return t.entries[shard].Done == t.size(shard) }

// next leases enough shards for a block of the given number of steps and returns them.
func (t *leaseTable) next(steps int) protocol.Share {
	t.releaseFinished()
	need := steps * t.config.Pool.Batch
	for _, c := range t.claims {
		need -= t.size(c.Shard) - c.At
	}
	for need > 0 {
		shard := t.choose()
		if shard < 0 {
			break // the trainer repeats the remaining samples
		}
		t.acquire(shard)
		need -= t.size(shard) - t.entries[shard].Done
	}
	t.flush("")
	share := protocol.Share{Batch: 1, Pass: t.pass, Of: len(t.entries)}
	for _, c := range t.claims {
		share.Shards, share.Skip = append(share.Shards, c.Shard), append(share.Skip, c.At)
	}
	return share
}

func (t *leaseTable) acquire(shard int) {
	e := &t.entries[shard]
	e.Issued, e.Holder, e.Heard = min(e.Issued+1, maxIssued), t.host.Self(), t.host.Now()
	t.claims = append(t.claims, protocol.Claim{Pass: t.pass, Shard: shard, At: e.Done})
	t.dirty = append(t.dirty, shard)
	t.host.Emit(protocol.Leased{Pass: t.pass, Shard: shard, Sample: e.Done})
}

// choose returns the next shard to lease, or -1.
func (t *leaseTable) choose() int {
	best, lowest := -1, rank{}
	for shard := range t.entries {
		if t.finished(shard) || slices.ContainsFunc(t.claims, func(c protocol.Claim) bool { return c.Shard == shard }) {
			continue
		}
		if r := t.rank(shard); best < 0 || r.less(lowest) {
			best, lowest = shard, r
		}
	}
	return best
}

// rank orders shards for leasing, lexicographically and lowest first.
type rank struct {
	class   int           // freeOwn, freeOther or leased
	issued  int           // only for class leased
	changed protocol.Time // Never if the shard was not leased, so that expired leases come first
	random  float64
}

const (
	freeOwn = iota
	freeOther
	leased
)

func (r rank) less(s rank) bool {
	return cmp.Or(r.class-s.class, r.issued-s.issued,
		cmp.Compare(r.changed, s.changed), cmp.Compare(r.random, s.random)) < 0
}

func (t *leaseTable) rank(shard int) rank {
	e, self := t.entries[shard], t.host.Self()
	r := rank{class: freeOwn, changed: e.Heard, random: 1 - uniform(t.seed, shard)}
	if e.Issued == 0 {
		r.changed = protocol.Never
	}
	switch {
	case isMember(t.host, e.Holder) && e.Holder != self && t.host.Now() <= e.Heard.Add(t.config.Lease):
		r.class, r.issued = leased, e.Issued
	case t.owners[shard] != t.host.Membership().Roster.VertexOf(self):
		r.class = freeOther
	}
	return r
}

// trained records the progress of a block. Unfinished leases are renewed after a third of their term.
func (t *leaseTable) trained(share protocol.Share, steps int) {
	renew := t.host.Now() >= t.flooded.Add(t.config.Lease/3)
	samples := steps * t.config.Pool.Batch
	for i, shard := range share.Shards {
		done := min(share.Skip[i]+samples, t.size(shard))
		samples -= done - share.Skip[i]
		t.claims[i].At = done // next built the share from the claims
		if share.Pass == t.pass && t.merge(protocol.Lease{Shard: shard, Done: done}) && (t.finished(shard) || renew) {
			t.dirty = append(t.dirty, shard)
		}
	}
	t.flush("")
	t.releaseFinished()
	t.maybeEndPass()
}

// merge adds l to the table and reports whether the table changed.
func (t *leaseTable) merge(l protocol.Lease) bool {
	if !t.isNew(l) {
		return false
	}
	e, wasFinished := &t.entries[l.Shard], t.finished(l.Shard)
	e.Lease, e.Heard = e.Merge(l), t.host.Now()
	if !wasFinished && t.finished(l.Shard) {
		t.unfinished--
		t.host.Emit(protocol.Pass{Number: t.pass, Done: len(t.entries) - t.unfinished, Of: len(t.entries)})
	}
	return true
}

// releaseFinished drops the claims on shards that any peer has finished. It runs between blocks.
func (t *leaseTable) releaseFinished() {
	t.claims = slices.DeleteFunc(t.claims, func(c protocol.Claim) bool {
		if c.Pass == t.pass && !t.finished(c.Shard) {
			return false
		}
		end := protocol.Dropped
		if c.At == t.size(c.Shard) {
			end = protocol.Finished
		}
		t.host.Emit(protocol.Leased{Pass: c.Pass, Shard: c.Shard, Sample: c.At, End: end})
		return true
	})
}

// flush floods the leases that have changed.
func (t *leaseTable) flush(except protocol.Peer) {
	for shards := range slices.Chunk(t.dirty, protocol.MaxLeases) {
		t.host.Flood(t.message(shards), except)
		t.flooded = t.host.Now()
	}
	t.dirty = nil
}

func (t *leaseTable) message(shards []int) protocol.Leases {
	l := protocol.Leases{Epoch: t.host.Membership().Epoch, Pass: t.pass}
	for _, shard := range shards {
		l.List = append(l.List, t.entries[shard].Lease)
	}
	return l
}

func (t *leaseTable) receive(from protocol.Peer, l protocol.Leases) string {
	switch {
	case slices.ContainsFunc(l.List, t.invalid), protocol.TooFarAhead(l.Pass, t.pass):
		return protocol.ReasonMalformed
	case l.Pass < t.pass:
		return protocol.ReasonOldPass
	case l.Pass > t.pass:
		t.beginPass(l.Pass)
		t.host.Flood(t.message(nil), from)
	case !slices.ContainsFunc(l.List, t.isNew):
		return protocol.ReasonKnown
	}
	for _, lease := range l.List {
		if t.merge(lease) {
			t.dirty = append(t.dirty, lease.Shard)
		}
	}
	t.flush(from)
	t.maybeEndPass()
	return ""
}

func (t *leaseTable) invalid(l protocol.Lease) bool {
	return l.Issued < 0 || l.Issued > maxIssued ||
		l.Shard < 0 || l.Shard >= len(t.entries) || l.Done < 0 || l.Done > t.size(l.Shard)
}

func (t *leaseTable) isNew(l protocol.Lease) bool {
	known := t.entries[l.Shard].Lease
	return known.Merge(l) != known
}

// started returns the shards that were leased or trained in this pass.
func (t *leaseTable) started() (shards []int) {
	for shard, e := range t.entries {
		if e.Issued > 0 || e.Done > 0 {
			shards = append(shards, shard)
		}
	}
	return shards
}

func (t *leaseTable) sendAll(to protocol.Peer) {
	started := t.started()
	if len(started) == 0 && t.pass > 1 {
		t.host.Emit(protocol.Send{To: to, Message: t.message(nil)})
	}
	for shards := range slices.Chunk(started, protocol.MaxLeases) {
		t.host.Emit(protocol.Send{To: to, Message: t.message(shards)})
	}
}
