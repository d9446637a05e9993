// Package shard divides pooled data, which every peer holds, among the members of a run. There is no coordinator:
// peers flood their speeds and leases, and all apply the same rules.
//
// Each peer measures the time u of a local step with an equal share of the batch. Member i gets the share
// (1/u_i) / sum_j (1/u_j) (DBS, Ye et al. 2020, 2007.11831). Without shards, it trains on a range of that size, with
// a batch that is scaled so that steps take equally long everywhere. With shards, the share only decides which
// shards the peer leases first.
package shard

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Pool describes pooled data: the number of samples, and how many of them a local step uses.
type Pool struct{ Samples, Batch int }

// Config configures a Divider.
type Config struct {
	Pool   Pool
	Shards int               // 0: divide into ranges
	Lease  protocol.Duration // time without news after which a lease expires
}

// Host is the peer on which a Divider runs.
type Host interface {
	Self() protocol.Peer
	Now() protocol.Time
	// Membership returns the current member list, with its Roster.
	Membership() protocol.Rewired
	Emit(protocol.Effect)
	// Flood sends a message to all live neighbours but one.
	Flood(message protocol.Message, except protocol.Peer)
}

// Divider chooses the data for each block of one peer.
type Divider struct {
	host   Host
	leases *leaseTable    // nil without shards
	share  protocol.Share // of the block in flight

	speeds map[protocol.Peer]protocol.Speed // as flooded
	stale  bool                             // speeds or members changed since the last block

	stepTime   float64 // moving average of u in nanoseconds
	measured   int     // blocks in that average
	sinceFlood int     // blocks
}

const (
	speedWindow   = 20  // blocks over which the step time is averaged
	floodChange   = 1.2 // factor by which it must change to be flooded again
	floodInterval = 8   // least number of blocks between two floods
	maxSpeedRatio = 32  // bounds a reported speed relative to the median, in both directions
)

// NewDivider returns the divider of a peer.
func NewDivider(host Host, c Config) *Divider {
	d := &Divider{host: host, speeds: map[protocol.Peer]protocol.Speed{}, stale: true}
	if c.Shards > 0 {
		d.leases = newLeaseTable(host, c)
	}
	return d
}

// Next returns this peer's share for a block of the given number of local steps.
func (d *Divider) Next(steps int) protocol.Share {
	if d.leases != nil {
		if d.stale {
			d.leases.owners = rendezvous(len(d.leases.entries), d.host.Membership().Members, d.memberSpeeds())
		}
		d.share = d.leases.next(steps)
	} else if d.stale {
		d.share = d.ownRange()
	}
	d.stale = false
	return d.share
}

// ownRange divides [0, 1) among the members in vertex order and returns this peer's part.
func (d *Divider) ownRange() protocol.Share {
	me, member := d.host.Membership().Roster.Vertex(d.host.Self())
	if !member {
		return protocol.Share{Size: 1, Batch: 1}
	}
	sum, before := 0.0, 0.0
	speeds := d.memberSpeeds()
	for v, speed := range speeds {
		if v < me {
			before += speed
		}
		sum += speed
	}
	size := speeds[me] / sum
	return protocol.Share{From: before / sum, Size: size, Batch: size * float64(len(speeds))}
}

// memberSpeeds returns the speeds by vertex. An unknown speed counts as the median.
func (d *Divider) memberSpeeds() []float64 {
	members := d.host.Membership().Members
	speeds := make([]float64, len(members))
	var known []float64
	for v, name := range members {
		if s, ok := d.speeds[name]; ok {
			speeds[v] = 1 / float64(s.StepTime)
			known = append(known, speeds[v])
		}
	}
	median := 1.0
	if len(known) > 0 {
		slices.Sort(known)
		median = known[len(known)/2]
	}
	for v, speed := range speeds {
		speeds[v] = min(max(cmp.Or(speed, median), median/maxSpeedRatio), median*maxSpeedRatio)
	}
	return speeds
}

// Trained records a finished block and floods this peer's speed if it has changed.
func (d *Divider) Trained(took protocol.Duration, steps int) {
	if d.leases != nil {
		d.leases.trained(d.share, steps)
	}
	if steps == 0 || took <= 0 {
		return
	}
	stepTime := float64(took) / float64(steps) / d.share.Batch
	d.measured = min(d.measured+1, speedWindow)
	d.stepTime += float64((stepTime - d.stepTime) / float64(d.measured))
	d.sinceFlood++
	last, flooded := d.speeds[d.host.Self()]
	ratio := d.stepTime / float64(last.StepTime)
	if !flooded || (d.sinceFlood >= floodInterval && (ratio > floodChange || ratio < 1/floodChange)) {
		d.floodSpeed(last.Version + 1)
	}
}

func (d *Divider) floodSpeed(version uint64) {
	if !isMember(d.host, d.host.Self()) {
		return
	}
	s := protocol.Speed{
		Epoch: d.host.Membership().Epoch, Peer: d.host.Self(), Version: version,
		StepTime: max(1, protocol.Duration(math.Round(d.stepTime))),
	}
	d.sinceFlood = 0
	d.record(s)
	d.host.Flood(s, "")
}

func (d *Divider) record(s protocol.Speed) { d.speeds[s.Peer], d.stale = s, true }

// ReceiveSpeed records and forwards a new speed, or returns the reason for ignoring it.
func (d *Divider) ReceiveSpeed(from protocol.Peer, s protocol.Speed) string {
	switch last := d.speeds[s.Peer]; {
	case !isMember(d.host, s.Peer):
		return protocol.ReasonNotMember
	case s.Version <= last.Version || s.StepTime <= 0:
		return protocol.ReasonKnown
	case protocol.TooFarAhead(s.Version, last.Version):
		return protocol.ReasonMalformed
	case s.Peer == d.host.Self() && d.measured > 0: // from before this peer lost its state
		d.floodSpeed(s.Version + 1)
	default:
		d.record(s)
		d.host.Flood(s, from)
	}
	return ""
}

// ReceiveLeases records and forwards new leases, or returns the reason for ignoring them.
func (d *Divider) ReceiveLeases(from protocol.Peer, l protocol.Leases) string {
	if d.leases == nil {
		return protocol.ReasonNotSpoken
	}
	return d.leases.receive(from, l)
}

// LinkUp sends all leases and speeds to a neighbour, which missed the floods while its link was down.
func (d *Divider) LinkUp(peer protocol.Peer) {
	if d.leases != nil {
		d.leases.sendAll(peer)
	}
	for _, s := range d.knownSpeeds() {
		d.host.Emit(protocol.Send{To: peer, Message: s})
	}
}

// Rewired drops the speeds of former members.
func (d *Divider) Rewired() {
	maps.DeleteFunc(d.speeds, func(peer protocol.Peer, _ protocol.Speed) bool { return !isMember(d.host, peer) })
	d.stale = true
}

// knownSpeeds returns the flooded speeds in vertex order.
func (d *Divider) knownSpeeds() (known []protocol.Speed) {
	for _, name := range d.host.Membership().Members {
		if s, ok := d.speeds[name]; ok {
			known = append(known, s)
		}
	}
	return known
}

func isMember(h Host, peer protocol.Peer) bool {
	_, ok := h.Membership().Roster.Vertex(peer)
	return ok
}
