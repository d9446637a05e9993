package consensus

import (
	"slices"

	"github.com/starling-ml/starling/internal/seed"
)

// rota says which shards of the pooled data this peer trains on (share: shards). It is the table of a farmer whom
// everybody plays: all hear of every lease and follow the same rules, so nobody has to decide. A pass over the data
// is over when each shard was trained by somebody. docs/adr/0013-shards-without-a-farmer.md says why.
//
// A peer takes the shards that are at home with it, then those of others that nobody has taken. A lease that was
// not heard of for a while, or whose holder is gone, is taken anew, the oldest first, from where it was left. Whoever
// finds all of them taken works on the least issued one too, as a farmer lets idle workers do (De Florio et al.,
// 1601.02472): the end of a pass does not wait for a straggler.
type rota struct {
	pass  uint64
	table []entry // by shard
	left  int     // shards that are not finished
	mine  []Claim // what this peer works on, in this order
	news  []int   // shards that nobody was told of since they changed
	told  Time    // when this peer last told how far it is
	home  []int   // by shard, the vertex of the member it is at home with
	self  uint64  // draws this peer's lots
}

// entry is a lease as it is known here.
type entry struct {
	Lease
	heard Time // when it changed last
}

// mostIssued is where counting ends how often a shard was taken in a pass. Only somebody who makes it up gets there.
const mostIssued = 1 << 20

func newRota(m *Machine) *rota {
	r := &rota{self: seed.Derive(0, string(m.config.Self))}
	r.table = make([]entry, min(m.options.Shards, m.config.Pool.Samples)) // none is empty
	r.reset(1)
	return r
}

// reset begins a pass in which nothing is done.
func (r *rota) reset(pass uint64) {
	r.pass, r.left, r.news = pass, len(r.table), nil
	for shard := range r.table {
		r.table[shard] = entry{Lease: Lease{Shard: shard}}
	}
}

// size is the number of samples in a shard: those from shard*samples/shards on.
func (r *rota) size(m *Machine, shard int) int {
	samples, shards := m.config.Pool.Samples, len(r.table)
	return (shard+1)*samples/shards - shard*samples/shards
}

// next returns the shards for the block that begins, and takes new ones if it needs to.
func (r *rota) next(m *Machine) Share {
	r.sweep(m)
	need := m.block.asked * m.config.Pool.Batch
	for _, c := range r.mine {
		need -= r.size(m, c.Shard) - c.At
	}
	for need > 0 {
		shard := r.choose(m)
		if shard < 0 {
			break // all that is left; the trainer goes over it again
		}
		r.take(m, shard)
		need -= r.size(m, shard) - r.table[shard].Done
	}
	r.tell(m, "")
	share := Share{Batch: 1, Pass: r.pass, Of: len(r.table)}
	for _, c := range r.mine {
		share.Shards, share.Skip = append(share.Shards, c.Shard), append(share.Skip, c.At)
	}
	return share
}

func (r *rota) take(m *Machine, shard int) {
	e := &r.table[shard]
	e.Issued, e.Holder, e.heard = min(e.Issued+1, mostIssued), m.config.Self, m.now
	r.mine = append(r.mine, Claim{r.pass, shard, e.Done})
	r.news = append(r.news, shard)
	m.emit(Leased{Pass: r.pass, Shard: shard, Sample: e.Done})
}

// choose returns the shard to take next, -1 if there is none.
func (r *rota) choose(m *Machine) int {
	best, rank := -1, turn{}
	for shard := range r.table {
		if r.finished(m, shard) || slices.ContainsFunc(r.mine, func(c Claim) bool { return c.Shard == shard }) {
			continue
		}
		if t := r.turn(m, shard); best < 0 || t.before(rank) {
			best, rank = shard, t
		}
	}
	return best
}

func (r *rota) finished(m *Machine, shard int) bool { return r.table[shard].Done == r.size(m, shard) }

// turn says when it is a shard's turn: the lower, the sooner, from the first field on.
type turn struct {
	kind   int     // free and at home here; free; somebody works on it
	issued int     // of the last kind alone: the least issued first
	heard  Time    // the oldest lease first, then those that were never taken
	lot    float64 // else chance decides, another one for every peer
}

func (t turn) before(u turn) bool {
	switch {
	case t.kind != u.kind:
		return t.kind < u.kind
	case t.issued != u.issued:
		return t.issued < u.issued
	case t.heard != u.heard:
		return t.heard < u.heard
	}
	return t.lot < u.lot
}

func (r *rota) turn(m *Machine, shard int) turn {
	e := r.table[shard]
	t := turn{heard: e.heard, lot: 1 - lot(r.self, shard)}
	if e.Issued == 0 {
		t.heard = Never
	}
	_, member := m.view.roster.Vertex(e.Holder)
	switch {
	case member && e.Holder != m.config.Self && m.now <= e.heard+Time(m.options.Lease):
		t.kind, t.issued = 2, e.Issued
	case r.home[shard] != m.view.roster.VertexOf(m.config.Self):
		t.kind = 1
	}
	return t
}

// trained counts the samples of the block that ended.
func (r *rota) trained(m *Machine, steps int) {
	share := m.block.share
	samples := steps * m.config.Pool.Batch
	for i, shard := range share.Shards {
		done := min(share.Skip[i]+samples, r.size(m, shard))
		samples -= done - share.Skip[i]
		r.mine[i].At = done // next has made the share of them
		if share.Pass != r.pass {
			continue // others have finished what was left of that pass
		}
		if r.learn(m, Lease{Shard: shard, Done: done}) && (r.finished(m, shard) || r.due(m)) {
			r.news = append(r.news, shard)
		}
	}
	r.tell(m, "")
	r.sweep(m)
	r.turnOver()
}

// due tells whether it is time to tell how far this peer is, so that its lease does not run out.
func (r *rota) due(m *Machine) bool { return m.now >= r.told+Time(m.options.Lease/3) }

// learn takes what somebody says of a shard, and tells whether it is new.
func (r *rota) learn(m *Machine, l Lease) bool {
	e := &r.table[l.Shard]
	joined := e.Merge(l)
	if joined == e.Lease {
		return false
	}
	before := r.finished(m, l.Shard)
	e.Lease, e.heard = joined, m.now
	if !before && r.finished(m, l.Shard) {
		r.left--
		m.emit(Pass{Number: r.pass, Done: len(r.table) - r.left, Of: len(r.table)})
	}
	return true
}

// turnOver begins the next pass when this one is complete.
func (r *rota) turnOver() {
	if r.left == 0 {
		r.reset(r.pass + 1)
	}
}

// sweep gives up the shards that are finished, between two blocks, and says how far this peer came with them.
func (r *rota) sweep(m *Machine) {
	r.mine = slices.DeleteFunc(r.mine, func(c Claim) bool {
		if c.Pass == r.pass && !r.finished(m, c.Shard) {
			return false
		}
		end := Dropped
		if c.At == r.size(m, c.Shard) {
			end = Finished
		}
		m.emit(Leased{Pass: c.Pass, Shard: c.Shard, Sample: c.At, End: end})
		return true
	})
}

// tell floods the news.
func (r *rota) tell(m *Machine, except Peer) {
	for part := range slices.Chunk(r.news, MaxLeases) {
		m.flood(r.message(m, part), except)
		r.told = m.now
	}
	r.news = nil
}

func (r *rota) message(m *Machine, shards []int) Leases {
	l := Leases{Epoch: m.view.epoch, Pass: r.pass}
	for _, shard := range shards {
		l.List = append(l.List, r.table[shard].Lease)
	}
	return l
}

// hear takes leases and passes on what is new.
func (r *rota) hear(m *Machine, from *neighbour, l Leases) string {
	for _, lease := range l.List {
		if !r.valid(m, lease) {
			return ReasonMalformed
		}
	}
	switch {
	case beyond(l.Pass, r.pass):
		return ReasonMalformed
	case l.Pass < r.pass:
		return ReasonOldPass
	case l.Pass > r.pass: // somebody knows that every earlier one is complete
		r.reset(l.Pass)
		m.flood(r.message(m, nil), from.name)
	case !slices.ContainsFunc(l.List, r.isNew):
		return ReasonKnown
	}
	for _, lease := range l.List {
		if r.learn(m, lease) {
			r.news = append(r.news, lease.Shard)
		}
	}
	r.tell(m, from.name)
	r.turnOver()
	return ""
}

func (r *rota) valid(m *Machine, l Lease) bool {
	return l.Issued >= 0 && l.Issued <= mostIssued &&
		l.Shard >= 0 && l.Shard < len(r.table) && l.Done >= 0 && l.Done <= r.size(m, l.Shard)
}

func (r *rota) isNew(l Lease) bool {
	known := r.table[l.Shard].Lease
	return known.Merge(l) != known
}

// greet tells a neighbour that just became live the whole table.
func (r *rota) greet(m *Machine, n *neighbour) {
	var known []int
	for shard, e := range r.table {
		if e.Issued > 0 || e.Done > 0 {
			known = append(known, shard)
		}
	}
	if len(known) == 0 && r.pass > 1 {
		m.emit(Send{To: n.name, Message: r.message(m, nil)})
	}
	for part := range slices.Chunk(known, MaxLeases) {
		m.emit(Send{To: n.name, Message: r.message(m, part)})
	}
}
