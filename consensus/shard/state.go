package shard

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Save returns the state for a checkpoint.
func (d *Divider) Save() *protocol.DivisionState {
	s := &protocol.DivisionState{Unit: d.stepTime, Measured: d.measured, Since: d.sinceFlood, Told: d.knownSpeeds()}
	if t := d.leases; t != nil {
		s.Rota = &protocol.RotaState{Pass: t.pass, Told: t.flooded, Mine: slices.Clone(t.claims)}
		for _, shard := range t.started() {
			s.Rota.Leases = append(s.Rota.Leases, t.entries[shard])
		}
	}
	return s
}

// Load is the inverse of Save. It discards leases that do not fit the configured shards.
func (d *Divider) Load(s *protocol.DivisionState) {
	if s == nil {
		return
	}
	d.stepTime, d.measured, d.sinceFlood = s.Unit, s.Measured, s.Since
	for _, speed := range s.Told {
		d.record(speed)
	}
	d.Rewired()
	t := d.leases
	if t == nil || s.Rota == nil || !t.fits(s.Rota) {
		return
	}
	t.beginPass(s.Rota.Pass)
	t.flooded, t.claims = s.Rota.Told, slices.Clone(s.Rota.Mine)
	for _, l := range s.Rota.Leases {
		t.entries[l.Shard] = l
		if t.finished(l.Shard) {
			t.unfinished--
		}
	}
}

func (t *leaseTable) fits(s *protocol.RotaState) bool {
	badLease := func(l protocol.LeaseState) bool { return t.invalid(l.Lease) }
	badClaim := func(c protocol.Claim) bool { return t.invalid(protocol.Lease{Shard: c.Shard, Done: c.At}) }
	return !slices.ContainsFunc(s.Leases, badLease) && !slices.ContainsFunc(s.Mine, badClaim)
}

// ShiftClock moves loaded times to the clock of a new driver.
func (d *Divider) ShiftClock(by protocol.Time) {
	if t := d.leases; t != nil {
		t.flooded += by
		for shard := range t.entries {
			t.entries[shard].Heard += by
		}
	}
}
