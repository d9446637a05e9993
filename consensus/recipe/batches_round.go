package recipe

import (
	"math"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// sharing is recipe auto for peers that may divide each batch. A round in which they do not is a round of auto.
//
// A shared round is one step of the script. Each peer trains its portion, publishes, and waits for the other portions
// until a deadline. It then averages the estimates of that step, weighted by their portions, and divides the next
// batch among the peers that it has heard from. Nothing of this is checkpointed.
type sharing struct {
	*auto
	forced bool // see SharedBatches

	layout   protocol.Layout
	opened   bool // the trainer has taken a step, so layout is known
	timing   stepTiming
	record   sharingRecord
	patience float64 // the longest wait, in durations of a step
	round    sharedRound
}

// sharedRound is the state of one round. Only its Opening and Obstacle are set in a round of auto.
type sharedRound struct {
	protocol.Division
	expected protocol.Duration // of the longest portion
	spare    bool              // this peer is too slow for a portion
	role     role
	update   engine.Point      // of a following peer
	step     float64           // the position after the round, a whole number; 0 until the block is applied
	origin   engine.Point      // the model before that step
	averaged int               // parts in the mix
	took     protocol.Duration // by the block
	deadline protocol.Time
}

// partner is what sharing keeps about a neighbour while its link is up.
type partner struct {
	trained bool            // it has published the result of a block
	offer   protocol.Layout // in that result
	awaited bool            // it has a portion in this round
	heard   bool            // it has published a portion during this round
}

func partnerOf(n *engine.Neighbour) *partner { return &engine.PerLink[autoLink](n).partner }

// stepOf returns the shared step whose result n has last published, or 0.
func stepOf(n *engine.Neighbour) float64 {
	if n.Replica.Batch.Count == 0 {
		return 0
	}
	return math.Round(n.Replica.Position)
}

// Division implements engine.BatchDivider.
func (s *sharing) Division() protocol.Division { return s.round.Division }

func (s *sharing) Steps(m *engine.Machine) int {
	last := s.round
	s.round = sharedRound{}
	for n := range m.Live() {
		p := partnerOf(n)
		early := n.Replica.Batch.Spare && stepOf(n) > last.step // it has trained for the next step already
		p.awaited = stepOf(n) > 0 && !early && (p.heard || stepOf(n) >= last.step)
		p.heard = false
	}
	if s.record.neighbours != len(m.Neighbours()) {
		s.record = sharingRecord{neighbours: len(m.Neighbours())}
	}
	var grain shard.Grain
	switch {
	case !s.opened:
		s.round.Opening = protocol.Portion{Count: 1, Of: 1}
	case s.layout.Divisible():
		grain, s.round.Obstacle = s.grain(m)
	}
	if grain.Parts <= 1 {
		return s.auto.Steps(m)
	}
	s.nextPulse = protocol.Never
	s.divide(m, grain, last.took)
	return 1
}

func (s *sharing) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	var reason string
	if s.round.Shared() { // a shared round has no pulses
		reason = s.Plain.Receive(m, from, message)
	} else {
		reason = s.auto.Receive(m, from, message)
	}
	if e := &from.Replica; reason == "" && (e.Work > 0 || e.Batch.Spare) {
		p := partnerOf(from)
		p.trained = true
		p.offer = e.Batch.Layout
		p.heard = true
	}
	return reason
}

func (s *sharing) Apply(m *engine.Machine, done protocol.Trained) {
	took := m.Now().Sub(m.Block().Began)
	r := &s.round
	r.Portion = done.Portion
	s.recordTrainer(done, took)
	if !r.Shared() || done.Steps != 1 || s.obstructed(m) {
		*r = sharedRound{}
		s.auto.Apply(m, done)
		return
	}
	if r.Opening.Of > 0 {
		took = took.Times(1 / r.Fraction()) // the portions ignore speeds, so the wait may take as long as a whole batch
		for n := range m.Live() {
			partnerOf(n).awaited = true
		}
	}
	s.resetAuto(m)
	r.origin = m.Block().Origin()
	r.step = math.Round(r.origin.Position) + 1
	m.MoveTo(engine.Point{Params: done.Params, Position: r.step})
	if r.spare || front(m) > r.step {
		s.becomeFollowing(m, done)
	}

	if done.Untimed { // it includes the wait for the script
		took = min(took, health.ContactTimeout)
	}
	r.took = took
	due := max(m.Now(), m.Block().Began.Add(r.expected))
	r.deadline = due.Add(s.margin())
}

// resetAuto drops what auto has measured. If the peers return to it, old losses would pass for skew.
func (s *sharing) resetAuto(m *engine.Machine) {
	*s.auto = *newAuto(s.fixedSteps, s.clocked)
	for n := range m.Live() {
		link := engine.PerLink[autoLink](n)
		*link = autoLink{partner: link.partner}
	}
}

// margin returns how long the peer waits for a portion that is due.
func (s *sharing) margin() protocol.Duration {
	return max(s.round.took, s.round.expected).Times(s.patience)
}

// recordTrainer records what a block shows about the trainer.
func (s *sharing) recordTrainer(done protocol.Trained, took protocol.Duration) {
	if done.Steps == 0 {
		return
	}
	s.opened = true
	s.layout = done.Course.Layout
	if !done.Untimed && s.layout.Divisible() {
		step := took.Times(1 / float64(done.Steps))
		s.timing.add(s.round.CostOf(step, done.Course.Work), s.round.Rows)
	}
}

// Publish does not skip the estimate of a shared step on a busy uplink, because the neighbours wait for it.
func (s *sharing) Publish(m *engine.Machine, steps int) {
	switch {
	case s.round.step == 0:
		m.TryPublish(steps, false)
	case s.round.role == regular:
		m.Publish(steps, false)
	}
}

func (s *sharing) Annotate(m *engine.Machine, e *protocol.Estimate) {
	s.auto.Annotate(m, e)
	if !s.layout.Divisible() || s.ownObstacle(m) != "" {
		return
	}
	e.Batch = protocol.Contribution{Layout: s.layout, Cost: s.timing.cost()}
	if s.round.step > 0 {
		e.Batch.Portion = s.round.Portion
		e.Batch.Spare = s.round.role == contributing
	}
}

// awaits reports whether the portion of n is outstanding.
func (s *sharing) awaits(n *engine.Neighbour) bool {
	return partnerOf(n).awaited && stepOf(n) < s.round.step
}

// inStep reports whether the estimate of n belongs in the average of this round.
func (s *sharing) inStep(n *engine.Neighbour) bool {
	return stepOf(n) == s.round.step && n.Replica.Batch.Of == s.round.Of
}

func (s *sharing) Poll(m *engine.Machine) bool {
	return m.Now() >= s.round.deadline || !m.Any(s.awaits) || s.obstructed(m)
}

func (s *sharing) Deadline(*engine.Machine) protocol.Time { return s.round.deadline }

func (s *sharing) Gather(m *engine.Machine, mix *engine.Mix) {
	r := &s.round
	if r.step == 0 {
		s.auto.Gather(m, mix)
		return
	}
	if r.role == following {
		s.endFollowing(m)
	}
	portions := []protocol.Portion{r.Portion}
	r.averaged = r.Count
	if r.role == following {
		r.averaged = 0
	}
	for n := range m.Live() {
		if s.inStep(n) {
			portions = append(portions, n.Replica.Batch.Portion)
			r.averaged += n.Replica.Batch.Count
		}
	}
	for n := range m.Live() {
		if s.inStep(n) {
			mix.AddReplica(n, float64(n.Replica.Batch.Count)/float64(r.averaged))
		} else {
			mix.Miss(n)
		}
	}
	if r.Count < r.Of && r.role == regular {
		s.recordOutcome(m, shard.Covers(r.Of, portions))
	}
}

// Mixed shortens the step of an incomplete batch, so that it adds no more noise than a whole one.
func (s *sharing) Mixed(m *engine.Machine, mix *engine.Mix) {
	switch r := &s.round; {
	case r.step == 0:
		s.auto.Mixed(m, mix)
	case r.role == following:
		m.MoveTo(engine.Point{Params: m.Params(), Position: r.step}) // the weights were rounded
	case r.role == contributing && front(m) < r.step: // the neighbours have not taken this step
		m.MoveTo(r.origin)
	case r.averaged < r.Of:
		length := math.Sqrt(float64(r.averaged) / float64(r.Of))
		m.SetParams(r.origin.MoveBy(float32(length), r.origin, m.Point()).Params)
	}
}
