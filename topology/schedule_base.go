package topology

// base is the base-(k+1) graph (Takezawa and others 2023). For any number of peers, all estimates are equal after a few
// rounds in which no peer has more than k neighbours. The peers form copies of a ladder. First each copy reaches
// consensus, and then the peers at the same position average across the copies.
type base struct {
	one    ladder // a copy
	size   int    // of it
	across cube   // the copies
	period int
}

func newBase(s ScheduleSpec, g *Graph, _ []bool) (plan, error) {
	most := max(1, s.Size) + 1
	n := max(1, g.N())
	straight := base{one: newLadder(n, most), size: n}
	straight.period = straight.one.rounds()
	smooth, rest := split(n, most)
	across, _ := newCube(smooth, most)
	folded := base{one: newLadder(rest, most), size: rest, across: across}
	folded.period = folded.one.rounds() + len(across)
	if folded.period < straight.period {
		return folded, nil
	}
	return straight, nil
}

func (b base) appendPartners(to []Partner, v int, round uint64) []Partner {
	if b.period == 0 {
		return to
	}
	r := int(round % uint64(b.period))
	place, copied := v%b.size, v/b.size
	if r < b.one.rounds() {
		return b.one.appendPartners(to, place, r, v-place)
	}
	return b.across.appendPartners(to, copied, r-b.one.rounds(), place, b.size)
}

func (b base) links(g *Graph) (*Graph, error) { return unite(g.N(), b.period, b) }

// ladder is the simple base-(k+1) graph. Its parts correspond to the digits of the number of peers, highest first. Each
// part first averages internally. Then each part in turn acts as the source for all later ones: every later peer
// averages with one peer in each subset of the source. The weights give that peer the correct share of the source's
// mean, and give each subset the mean of all. Finally each subset averages internally.
type ladder struct {
	parts []part
	inner int // rounds until every part has averaged inside
}

// part is the peers first to first+size-1, divided into equal subsets.
type part struct {
	first, size, subset int
	total               int  // size of this and all later parts
	whole, inside       cube // of the part, and of one subset
}

func newLadder(n, most int) ladder {
	if c, ok := newCube(n, most); ok {
		return ladder{parts: []part{{size: n, subset: n, total: n, whole: c}}, inner: len(c)}
	}
	subset := 1
	for subset*most <= n {
		subset *= most
	}
	var l ladder
	for first := 0; first < n; subset /= most {
		digit := (n - first) / subset
		if digit == 0 {
			continue
		}
		p := part{first: first, size: digit * subset, subset: subset, total: n - first}
		p.whole, _ = newCube(p.size, most)
		p.inside, _ = newCube(subset, most)
		l.parts = append(l.parts, p)
		l.inner = max(l.inner, len(p.whole))
		first += p.size
	}
	return l
}

// rounds returns the number of rounds after which all are equal.
func (l ladder) rounds() int {
	rounds := l.inner
	for i, p := range l.parts[:len(l.parts)-1] {
		rounds = max(rounds, l.inner+i+1+len(p.inside))
	}
	return rounds
}

// appendPartners appends the partners of x; peer y is called first + y.
func (l ladder) appendPartners(to []Partner, x, round, first int) []Partner {
	i := 0
	for x >= l.parts[i].first+l.parts[i].size {
		i++
	}
	own := l.parts[i]
	if round < l.inner {
		return own.whole.appendPartners(to, x-own.first, round, first+own.first, 1)
	}
	giver := round - l.inner
	last := i == len(l.parts)-1
	switch {
	case giver < i:
		return l.parts[giver].appendSources(to, x, first)
	case giver == i && !last:
		return own.appendRecipient(to, x, first)
	case giver > i && !last:
		start := own.first + (x-own.first)/own.subset*own.subset
		return own.inside.appendPartners(to, x-start, giver-i-1, first+start, 1)
	default:
		return to
	}
}

// share returns the weight between a peer of a later part and a peer of a subset.
func (p part) share() float64 { return float64(p.subset) / float64(p.total) }

// appendSources appends the peers of p, one from each subset, with which x of a later part averages.
func (p part) appendSources(to []Partner, x, first int) []Partner {
	place := x - (p.first + p.size)
	for start := p.first; start < p.first+p.size; start += p.subset {
		to = append(to, Partner{first + start + place, p.share()})
	}
	return to
}

// appendRecipient appends the peer of a later part with which x of p averages, if there is one for its position.
func (p part) appendRecipient(to []Partner, x, first int) []Partner {
	place := (x - p.first) % p.subset
	if place >= p.total-p.size {
		return to
	}
	return append(to, Partner{first + p.first + p.size + place, p.share()})
}
