package topology

import "github.com/starling-ml/starling/internal/seed"

// groups divides the peers into new random groups in every round, and each group averages internally. The sizes of the
// groups differ by at most one, and so do their numbers of slow peers. Every group therefore has enough peers to finish
// a round without its slow ones.
type groups struct {
	n, count   int
	slow, fast []int
	draws      draws // the order of the peers, followed by each peer's position in it
}

func newGroups(s ScheduleSpec, g *Graph, slow []bool) (plan, error) {
	size := s.Size
	if size == 0 {
		size = defaultDegree
	}
	n := g.N()
	p := &groups{n: n, count: max(1, (n+size-1)/size), draws: newDraws(s.Seed, s.Kind, 2*n)}
	for v := range n {
		if len(slow) > 0 && slow[v] {
			p.slow = append(p.slow, v)
		} else {
			p.fast = append(p.fast, v)
		}
	}
	return p, nil
}

// appendPartners appends the group of v: the peers whose positions are equal modulo the number of groups.
func (p *groups) appendPartners(to []Partner, v int, round uint64) []Partner {
	dealt := p.draws.of(round, p.draw)
	order, place := dealt[:p.n], dealt[p.n:]
	first := len(to)
	for at := place[v] % p.count; at < p.n; at += p.count {
		if order[at] != v {
			to = append(to, Partner{Peer: order[at]})
		}
	}
	for i := first; i < len(to); i++ {
		to[i].Weight = 1 / float64(len(to)-first+1)
	}
	return to
}

// draw orders the slow peers before the others, each kind at random.
func (p *groups) draw(dealt []int, root uint64) {
	order, place := dealt[:p.n], dealt[p.n:]
	copy(order[copy(order, p.slow):], p.fast)
	rng := seed.Stream(root)
	for _, part := range [][]int{order[:len(p.slow)], order[len(p.slow):]} {
		rng.Shuffle(len(part), func(i, j int) { part[i], part[j] = part[j], part[i] })
	}
	for at, v := range order {
		place[v] = at
	}
}

// links returns the full graph, because any two peers may share a group.
func (p *groups) links(*Graph) (*Graph, error) { return Generate(Spec{Graph: "full", N: p.n}) }
