package engine

import (
	"slices"

	"github.com/starling-ml/starling/topology"
)

// schedule caches a time-varying topology: this peer's partners in a round, and their weights. Members with the same
// list derive the same schedule. It requires rounds in lockstep.
type schedule struct {
	plan     *topology.Schedule
	version  int // of the view
	round    uint64
	partners []topology.Partner // sorted by vertex
}

// Scheduled reports whether the partners change from round to round.
func (m *Machine) Scheduled() bool { return m.policy.Schedule.Kind != "" }

// IsPartner reports whether this peer mixes with n in this round. Without a schedule every neighbour is a partner.
func (m *Machine) IsPartner(n *Neighbour) bool { return !m.Scheduled() || m.ScheduledWeight(n) > 0 }

// ScheduledWeight returns the weight that the schedule gives n in this round.
func (m *Machine) ScheduledWeight(n *Neighbour) float64 {
	v, s := &m.view, &m.view.schedule
	if s.version != v.version {
		s.plan = planFor(m.policy.Schedule, v)
	}
	if s.version != v.version || s.round != m.Round() {
		s.version, s.round = v.version, m.Round()
		s.partners = s.plan.Partners(v.Roster.VertexOf(m.Self()), s.round)
	}
	byVertex := func(p topology.Partner, vertex int) int { return p.Peer - vertex }
	if at, found := slices.BinarySearchFunc(s.partners, v.Roster.VertexOf(n.Name), byVertex); found {
		return s.partners[at].Weight
	}
	return 0
}

// planFor returns the schedule for a view. If the graph lacks one of its edges, or the number of members does not
// suit it, all neighbours mix in every round: an incomplete schedule could partition the mesh.
func planFor(spec topology.ScheduleSpec, v *view) *topology.Schedule {
	needed, err := topology.ScheduleGraph(spec, v.Graph)
	absent := func(e topology.Edge) bool { return !v.Graph.Has(e.U, e.V) }
	if err == nil && (needed == v.Graph || !slices.ContainsFunc(needed.Edges(), absent)) {
		if plan, err := topology.NewSchedule(spec, v.Graph, v.Roster.Slow()); err == nil {
			return plan
		}
	}
	plan, err := topology.NewSchedule(topology.ScheduleSpec{}, v.Graph, nil)
	if err != nil {
		panic(err) // the empty spec suits every graph
	}
	return plan
}
