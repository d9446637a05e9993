package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// ScheduleSpec specifies which peers mix in which round. With the zero value, every peer mixes with all its neighbours
// in every round. Specs are comparable with ==.
type ScheduleSpec struct {
	// Kind is one of ScheduleKinds(), or empty.
	Kind string
	// Size depends on the kind. For base it is the largest number of neighbours in a round (0: 1), for cells the
	// smallest size of a cell (0: the square root of the peers), and for groups the largest size of a group (0: 4).
	Size int
	// Every is the number of rounds after which cells mix with one another (0: 4).
	Every int
	// Seed of matching and groups.
	Seed uint64
}

// Partner is a peer to mix with in one round, and the weight of its estimate.
type Partner struct {
	Peer   int
	Weight float64
}

// Schedule computes which peers mix in which round. Every peer computes the same result. A Schedule caches its last
// result, so it is not safe for concurrent use.
type Schedule struct {
	plan     plan
	graph    *Graph
	partners []Partner // the last result of Partners
}

// plan is the rule of one kind of schedule.
type plan interface {
	// appendPartners appends the partners of v in a round, in any order.
	appendPartners(to []Partner, v int, round uint64) []Partner
	// links returns the graph of all pairs that ever mix; base is the configured graph.
	links(base *Graph) (*Graph, error)
}

// schedules lists the kinds of schedule in the order of the help text.
var schedules = []struct {
	name  string
	build func(s ScheduleSpec, g *Graph, slow []bool) (plan, error)
}{
	{"one-peer-exponential", newExponential},
	{"base", newBase},
	{"matching", newMatching},
	{"cells", newCells},
	{"groups", newGroups},
}

// ScheduleKinds returns the names of the schedules.
func ScheduleKinds() []string {
	names := make([]string, len(schedules))
	for i, s := range schedules {
		names[i] = s.name
	}
	return names
}

// NewSchedule returns the schedule s over the links g. slow marks, by vertex, the peers that all members know to be
// slow; it may be nil. g should hold the edges of ScheduleGraph. A pair that g does not link never mixes, and each of
// the two adds the other's weight to its own.
func NewSchedule(s ScheduleSpec, g *Graph, slow []bool) (*Schedule, error) {
	if len(slow) != 0 && len(slow) != g.N() {
		return nil, fmt.Errorf("schedule %s: %d peers are marked slow or not, of %d", s.Kind, len(slow), g.N())
	}
	plan, err := s.plan(g, slow)
	if err != nil {
		return nil, err
	}
	return &Schedule{plan: plan, graph: g}, nil
}

// ScheduleGraph returns the graph of all pairs that ever mix, and that therefore need a link. For a matching this is
// the given graph; the other kinds use only its size.
func ScheduleGraph(s ScheduleSpec, base *Graph) (*Graph, error) {
	plan, err := s.plan(base, nil)
	if err != nil {
		return nil, err
	}
	g, err := plan.links(base)
	if err == nil && g != base {
		g.names = base.names
	}
	return g, err
}

// Partners returns the peers that v mixes with in a round, in increasing order. The weight of v itself is one minus the
// sum of theirs. The weights of a round form a symmetric, doubly stochastic matrix. The slice is valid until the next
// call.
func (s *Schedule) Partners(v int, round uint64) []Partner {
	s.partners = s.plan.appendPartners(s.partners[:0], v, round)
	s.partners = slices.DeleteFunc(s.partners, func(m Partner) bool { return !s.graph.Has(v, m.Peer) })
	slices.SortFunc(s.partners, func(a, b Partner) int { return cmp.Compare(a.Peer, b.Peer) })
	return s.partners
}

func (s ScheduleSpec) plan(g *Graph, slow []bool) (plan, error) {
	if s.Size < 0 || s.Every < 0 {
		return nil, fmt.Errorf("schedule %s of size %d every %d rounds: give positive numbers, or 0 for the default",
			s.Kind, s.Size, s.Every)
	}
	if s.Kind == "" {
		return whole{g}, nil
	}
	for _, kind := range schedules {
		if kind.name == s.Kind {
			return kind.build(s, g, slow)
		}
	}
	return nil, fmt.Errorf("schedule %q is not one of %s", s.Kind, strings.Join(ScheduleKinds(), ", "))
}

// whole is the trivial schedule: it uses the graph's Metropolis weights in every round.
type whole struct{ graph *Graph }

func (w whole) appendPartners(to []Partner, v int, _ uint64) []Partner {
	for _, u := range w.graph.Neighbours(v) {
		to = append(to, Partner{u, Weight(w.graph.Degree(u), w.graph.Degree(v))})
	}
	return to
}

func (w whole) links(base *Graph) (*Graph, error) { return base, nil }

// unite returns the graph of all pairs that mix in the first rounds of a plan.
func unite(n, rounds int, p plan) (*Graph, error) {
	g := New(n)
	var partners []Partner
	for round := range rounds {
		for v := range n {
			partners = p.appendPartners(partners[:0], v, uint64(round))
			for _, m := range partners {
				g.join(v, m.Peer)
			}
		}
	}
	return g, nil
}
