package consensus

import "slices"

func (r *rota) save() *RotaState {
	if r == nil {
		return nil
	}
	s := &RotaState{Pass: r.pass, Told: r.told, Mine: slices.Clone(r.mine)}
	for _, e := range r.table {
		if e.Issued > 0 || e.Done > 0 {
			s.Leases = append(s.Leases, LeaseState{e.Lease, e.heard})
		}
	}
	return s
}

// load takes what was saved, unless the data are cut otherwise by now.
func (r *rota) load(m *Machine, s *RotaState) {
	if r == nil || s == nil {
		return
	}
	for _, l := range s.Leases {
		if !r.valid(m, l.Lease) {
			return
		}
	}
	for _, c := range s.Mine { // of an earlier pass there are no leases any more
		if !r.valid(m, Lease{Shard: c.Shard, Done: c.At}) {
			return
		}
	}
	r.reset(s.Pass)
	r.told = s.Told
	for _, l := range s.Leases {
		r.table[l.Shard] = entry{l.Lease, l.Heard}
		if r.finished(m, l.Shard) {
			r.left--
		}
	}
	r.mine = slices.Clone(s.Mine)
}

// shift moves all times to another clock.
func (r *rota) shift(by Time) {
	if r == nil {
		return
	}
	r.told += by
	for shard := range r.table {
		r.table[shard].heard += by
	}
}
