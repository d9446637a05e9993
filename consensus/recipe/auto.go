package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// autoRecipe is the default. All peers publish and mix once per beat, which is the block time of the fastest peer. A
// peer that is c times slower adds its update c times over, one piece per beat, so that it does not hold the average
// back. Those pieces are stale, and auto_weights.go bounds their weight.
var autoRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "auto", Title: "the pace of the fastest peer, with bounded staleness",
		Wait: "for the neighbours that are about as fast as the fastest, at most half a beat (the fastest block time); " +
			"a slower peer publishes and mixes in the middle of its block",
		Mix: "the newest estimate of every live neighbour, with a bound on the total weight of slow peers; " +
			"in int8 where sending takes more than a quarter of a block",
		Equation: "x += c D in pieces, one per beat, c = s_i/s_fastest; x += sum_j v_ij (rep_j - x), " +
			"v = w with slow peers scaled down until sum_slow v_ij c_j <= K",
		Source:  "this project (docs/lab/ALGORITHMS.md)",
		When:    "the default: two or more peers of any speeds, with identical or skewed data",
		WhenNot: "every peer must have the same weight, whatever that costs in time: use pulse or dpsgd",
	},
	reads: "local_steps",
	defaults: func(o *Options) {
		pulseDefaults(o)
		if o.Compress {
			setDefault(&o.Codec.Kind, vec.Int8)
		}
		setDefault(&o.Codec.Kind, vec.Auto)
	},
	adaptiveSteps: true,
	traits:        always(Covered | Replicas),
	build:         buildAuto,
}

const (
	// silentBeats is the number of beats after which a silent neighbour is no longer waited for.
	silentBeats = 2
	// pauseBlocks is the length from which a block is a pause, in usual blocks.
	pauseBlocks = 4
	// beatsPerMix keeps mixing below a third of a peer's time.
	beatsPerMix = 3
	// maxPulses bounds the pulses in one local step, whatever step time a neighbour reports.
	maxPulses = 64
	// hopPenalty lengthens a relayed step time at every hop, so that it expires when its source has left.
	hopPenalty = 1.1
	// resonantWeight is the factor on the weight of slow neighbours while their delay would make training unstable.
	resonantWeight = 0.1
)

type auto struct {
	pacer
	balance
	clocked   bool    // see Options.Clocked
	limited   bool    // see protocol.Trained.Limited
	resonates bool    // likewise
	advance   float64 // of the last block
	sharedTo  float64 // the position after the last shared step
	forecast  forecast
	trend     trend
}

func newAuto(fixedSteps int, clocked bool) *auto {
	return &auto{pacer: pacer{fixedSteps: fixedSteps, nextPulse: protocol.Never}, clocked: clocked}
}

func buildAuto(o Options) engine.Policy {
	// A robust rule must not give a peer more weight for reporting a short step time, and share already divides
	// the work by speed. Both keep the equal weights of pulse.
	if o.Robust != "" || o.Share != "" {
		p, wait := newPulse(o), quorumWait(o)
		wait.Required = func(m *engine.Machine, n *engine.Neighbour) bool {
			return !n.Slow && n.Replica.Seq > 0 && m.Age(n) < silentBeats*p.beat
		}
		return p.policy(wait)
	}
	a := newAuto(o.LocalSteps, o.Clocked)
	p := engine.Policy{
		Rule: a, Wait: a, Mix: a, Replace: true, SkipBusy: true, BypassLagging: true, SteadyStep: true,
	}
	if o.Clocked { // package lifecycle applies NoSharing
		s := &sharing{auto: a}
		p.Rule, p.Mix = s, s
	}
	return p
}

// meshStep returns the shortest step time in the mesh, or 0 if none is known.
func meshStep(m *engine.Machine) protocol.Duration {
	step := m.Timing().Step
	for n := range m.Active() {
		relayed := protocol.Duration(min(hopPenalty*n.Replica.Weight, float64(health.MaxStepTime)))
		step = engine.Shorter(step, engine.Shorter(n.StepTime, relayed))
	}
	return max(step, m.Timing().Step/maxPulses)
}

// Annotate relays the shortest step time. A slow peer without a fast neighbour must also mix once per beat, or its
// estimate would hold the others back.
func (*auto) Annotate(m *engine.Machine, e *protocol.Estimate) { e.Weight = float64(meshStep(m)) }

// setBeat fixes the beat of this block as soon as a step time is known.
func (a *auto) setBeat(m *engine.Machine) {
	if a.beat > 0 {
		return
	}
	step := meshStep(m)
	if step == 0 {
		return
	}
	if m.Any(usesMedian) {
		step = m.MedianStep()
	}
	a.beat = max(step*protocol.Duration(max(a.fixedSteps, 1)), uplinkBeat(m), beatsPerMix*m.Timing().Mix)
	a.nextPulse = m.Block().Began.Add(a.beat.Times(firstPulse))
}

func (a *auto) Steps(m *engine.Machine) int {
	a.beat, a.nextPulse = 0, protocol.Never
	a.setBeat(m)
	return a.stepsPerBeat(m)
}

func (a *auto) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	a.setBeat(m)
	reason := a.Plain.Receive(m, from, message)
	if reason == "" {
		*lossOf(from) = smoothLoss(*lossOf(from), from.Replica.Loss)
		if a.clocked {
			reportsOf(from).record(m, from, a.Loss)
		}
	}
	return reason
}

func (a *auto) Tick(m *engine.Machine) {
	a.nextPulse = m.Now().Add(max(a.beat, beatsPerMix*m.Timing().Mix, m.Now().Sub(m.Block().Began)/maxPulses))
	a.Loss = smoothLoss(a.Loss, m.Loss())
	averaged := m.Any(func(n *engine.Neighbour) bool { return m.Now().Sub(n.Arrived) < silentBeats*a.beat })
	if a.clocked && !averaged { // the next piece waits for a mix that scales it down
		a.runPulse(m, 0)
		return
	}
	a.runPulse(m, 1)
}

// Apply adds the block's update, or its first piece. Pieces that are left of the previous update are dropped: the
// block was shorter than expected, and a newer gradient replaces them.
func (a *auto) Apply(m *engine.Machine, done protocol.Trained) {
	a.setBeat(m)
	a.nextPulse = protocol.Never
	a.piece, a.pieces = engine.Point{}, 0
	a.Loss = smoothLoss(a.Loss, done.Loss)
	a.limited = done.Limited
	a.resonates = done.Resonates
	a.advance = done.Advance
	gain, pieces := a.gain(m, a.beat), 1
	if a.beat > 0 {
		beats := float64(m.Timing().Step) * float64(done.Steps) / float64(a.beat)
		pieces = int(min(beats+0.5, maxGain))
	}
	if a.clocked && slownessOf(m, m.Timing().Step, a.reference(m, a.beat)) == 1 {
		a.forecast.record(m, done)
		gain = min(gain, 1+a.Lag) // all fast peers count alike, however their step times vary
	}
	gain = min(gain, a.stableGain(done.Steps, pieces))
	if pieces <= 1 || m.Degree() == 0 {
		m.Advance(done, float32(gain))
		return
	}
	a.split(m, done, gain, pieces)
}

func (*auto) Begin(*engine.Machine) {}

// Poll keeps the fastest peers of a neighbourhood in step, so that they mix estimates of the same round. Slower peers
// neither wait nor are waited for. In a run with a clock a peer waits only if its training does not tolerate the
// enlarged updates that make up for stale estimates.
func (a *auto) Poll(m *engine.Machine) bool {
	if a.clocked && !a.limited {
		return true
	}
	fast := fastestStep(m, a.beat).Times(slowFrom(m))
	return m.Timing().Step >= fast || m.Now() >= a.Deadline(m) || !m.Any(func(n *engine.Neighbour) bool {
		return a.trails(m, n) && n.StepTime < fast && m.Age(n) < silentBeats*a.beat && !m.Paused(n) &&
			!cyclesOf(n).Distant
	})
}

// trails reports whether the estimate of n is from an earlier round than this peer's.
func (a *auto) trails(m *engine.Machine, n *engine.Neighbour) bool {
	if a.limited && n.Replica.Position > 0 { // peers that have not waited so far are out of phase, and always fresh
		return n.Replica.Position < m.Position()-float64(a.advance/2)
	}
	return !n.Fresh()
}

// Deadline ends the wait after half a beat, which covers jitter. On a slow link it ends sooner, because staying in
// step would cost the time of sending in every round.
func (a *auto) Deadline(m *engine.Machine) protocol.Time {
	if m.Timing().Send > a.beat/8 {
		return m.WaitStart().Add(a.beat / 4)
	}
	return m.WaitStart().Add(a.beat / 2)
}

func (*auto) PauseAfter() float64 { return pauseBlocks }

// outdated reports whether the estimate of n has been mixed and lags. Further mixes would replace this peer's model
// with it, and so undo the training since then. A neighbour that has missed shared steps must first catch up by its own
// mixes.
func (a *auto) outdated(m *engine.Machine, n *engine.Neighbour) bool {
	missedSums := a.sharedTo > 0 && health.Lags(n.Replica.Position, min(a.sharedTo, m.Position()), a.advance, 0)
	return missedSums || !n.Fresh() && health.Lags(n.Replica.Position, m.Position(), a.advance, 0)
}

func (a *auto) Gather(m *engine.Machine, mix *engine.Mix) {
	markDistant(m, a.beat)
	reference := a.reference(m, a.beat)
	terms := append(make([]term, 0, 32), term{1, slownessOf(m, m.Timing().Step, reference)})
	sources := make([]*engine.Neighbour, 0, 32)
	for n, weight := range mix.Candidates() {
		if a.outdated(m, n) {
			continue
		}
		slowness := slownessOfNeighbour(m, n, reference)
		if cyclesOf(n).Distant && slowness == 1 {
			mixDistant(m, mix, n, weight)
			continue
		}
		if a.clocked { // the gain enlarges the noise of its rare updates once more
			weight *= min(maxGain/slowness, 1)
		}
		if a.resonates && slowness > 1 && terms[0].slowness == 1 {
			weight *= resonantWeight
		}
		terms[0].weight -= weight
		terms, sources = append(terms, term{weight, slowness}), append(sources, n)
	}
	if !m.Any(usesMedian) {
		boundStaleness(terms)
	}
	behind := 0.0
	for i, n := range sources {
		inStep := a.limited && !a.trails(m, n)
		if t := terms[i+1]; a.clocked && !inStep && t.slowness == 1 && terms[0].slowness == 1 {
			behind += float64(t.weight * beatsBehind(m, n, a.beat))
		}
		mix.AddReplica(n, policy.Damp(terms[i+1].weight, m.Age(n), a.beat))
	}
	a.Lag = lagOf(terms) + a.forecast.divide(behind)
	a.trend.beforeMix(m.Point(), a.advance, a.limited)
	if a.limited { // the trend restores that progress
		a.Lag = 0
	}
}

func (a *auto) Mixed(m *engine.Machine, _ *engine.Mix) {
	a.forecast.apply(m)
	if a.trend.past.Params != nil {
		m.MoveTo(a.trend.afterMix(m.Point(), a.advance, a.limited))
	}
}

func (a *auto) Save(m *engine.Machine, s *protocol.State) {
	a.pacer.Save(m, s)
	s.Balance = protocol.BalanceState(a.balance)
	for i, n := range m.Neighbours() {
		s.Neighbours[i].Loss = *lossOf(n)
		cyclesOf(n).save(s, &s.Neighbours[i])
	}
}

func (a *auto) Load(m *engine.Machine, s protocol.State) {
	a.pacer.Load(m, s)
	a.balance = balance(s.Balance)
	for n, saved := range m.SavedNeighbours(s) {
		*lossOf(n) = saved.Loss
		if n.Live {
			cyclesOf(n).load(s, saved)
		}
	}
}
