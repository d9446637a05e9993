package consensus

import "github.com/starling-ml/starling/vec"

var autoRecipe = composed{
	RecipeInfo: RecipeInfo{
		Name: "auto", Title: "the pace of the fastest peer, with bounded staleness",
		Wait: "for the neighbours that are about as fast as the fastest, half a beat at most; " +
			"a slower peer publishes and mixes in the middle of its block",
		Mix: "the newest estimate of every live neighbour, with a bound on the total weight of slow peers; " +
			"in int8 where sending takes more than a quarter of a block",
		Equation: "x += c D in pieces, one a beat, c = s_i/s_fastest; x += sum_j v_ij (rep_j - x), " +
			"v = w with slow peers scaled down until sum_slow v_ij c_j <= K",
		Source:  "this project (docs/RECIPES-COMPARED.md)",
		When:    "the default: two or more peers of any speeds, with identical or skewed data",
		WhenNot: "every peer must have the same weight, whatever that costs in time: use pulse or dpsgd",
		Options: []Option{optBeatSteps},
	},
	build: buildAuto, defaults: defaultAuto, pieces: piecesPulse,
}

const (
	// silentBeats is the number of beats after which a silent neighbour is no longer waited for.
	silentBeats = 2
	// beatsPerMix keeps mixing below a third of a peer's time.
	beatsPerMix = 3
	// maxPulses bounds the pulses in one local step, whatever step time a neighbour reports.
	maxPulses = 64
	// hopPenalty lengthens a relayed step time at every hop, so that it expires when its source has left.
	hopPenalty = 1.1
	// stepWindow is the number of blocks over which the step time is averaged. Weights follow the shortest step
	// time, which is more sensitive to noise than a median.
	stepWindow = 20
)

// auto is the default rule. All peers publish and mix once a beat, which is the block time of the fastest peer. A
// peer that is c times slower adds its update c times over, one piece a beat, so that it does not hold the average
// back. Those pieces are stale, and balance bounds their weight.
type auto struct {
	plain
	heldUpdate
	balance

	beat Duration // of the running block; 0: no step time is known yet
	due  Time     // of the next pulse; Never: none in this block
}

func defaultAuto(o *Options) {
	defaultPulse(o)
	setDefault(&o.Codec.Kind, vec.Auto)
}

func buildAuto(m *Machine) {
	// A robust rule must not give a peer more weight for reporting a short step time, and share already divides
	// the work by speed. Both keep the equal weights of pulse.
	if m.options.Robust != "" || m.options.Share != "" {
		buildPulse(m)
		p := m.rule.(*pulse)
		m.wait = &quorumWait{need: half, limit: p.limit, expects: func(m *Machine, n *neighbour) bool {
			return !n.slow && n.replica.Seq > 0 && !m.silent(n, p.beat)
		}}
		return
	}
	a := &auto{due: Never}
	m.pace.window = stepWindow
	m.replace, m.skipBusy = true, true
	m.rule, m.mid, m.mix, m.wait = a, a, a, &fastWait{a}
}

// beats reports whether blocks have as many local steps as fit a beat, unless the options say how many.
func (o Options) beats() bool { return o.Recipe == "pulse" || o.Recipe == "auto" }

func (m *Machine) silent(n *neighbour, beat Duration) bool {
	return m.now >= n.replica.arrived+Time(silentBeats*beat)
}

// beatStep returns the shortest step time in the mesh, or 0 if none is known. Estimates relay it in Weight: a slow
// peer without a fast neighbour must also mix once a beat, or its estimate would hold the others back.
func (*auto) beatStep(m *Machine) Duration {
	step := m.pace.step
	for _, n := range m.view.neighbours {
		if n.live {
			relayed := Duration(min(hopPenalty*n.replica.Weight, float64(longestStep)))
			step = shorter(step, shorter(n.stepTime, relayed))
		}
	}
	return max(step, m.pace.step/maxPulses)
}

// setBeat fixes the beat of the running block as soon as a step time is known.
func (a *auto) setBeat(m *Machine) {
	if a.beat > 0 {
		return
	}
	step := a.beatStep(m)
	if step == 0 {
		return
	}
	if m.hasMedianNeighbour() {
		step = m.medianStep()
	}
	m.pace.least = Duration(float64(m.pace.send) / uplinkShare)
	a.beat = max(step*Duration(m.pace.steps), m.pace.least, beatsPerMix*m.pace.mix)
	a.due = m.block.began + Time(firstPulse*float64(a.beat))
}

func (a *auto) steps(m *Machine) int {
	a.beat, a.due = 0, Never
	a.setBeat(m)
	return m.stepsPerBeat(a.beat)
}

func (a *auto) hear(m *Machine, from *neighbour, message Message) string {
	a.setBeat(m)
	reason := a.plain.hear(m, from, message)
	if reason == "" {
		from.loss = smoothLoss(from.loss, from.replica.Loss)
	}
	return reason
}

func (a *auto) wake(*Machine) Time { return a.due }

// awake is a pulse: it adds a piece, publishes, and mixes without waiting.
func (a *auto) awake(m *Machine) {
	if m.now < a.due {
		return
	}
	a.due = m.now + Time(max(a.beat, beatsPerMix*m.pace.mix, Duration(m.now-m.block.began)/maxPulses))
	a.Loss = smoothLoss(a.Loss, m.loss)
	a.push(m, 1)
	m.tryPublish(0, true)
	m.mixNow(true)
}

// apply adds the block's update, or its first piece. Pieces that are left of the previous update are dropped: the
// block was shorter than expected, and a newer gradient replaces them.
func (a *auto) apply(m *Machine, done Trained) {
	a.setBeat(m)
	a.due, a.heldUpdate = Never, heldUpdate{}
	a.Loss = smoothLoss(a.Loss, done.Loss)
	gain, pieces := a.gain(m, a.beat), 1
	if a.beat > 0 {
		beats := float64(m.pace.step) * float64(done.Steps) / float64(a.beat)
		pieces = int(min(beats+0.5, maxGain))
	}
	if pieces <= 1 || m.view.live() == 0 {
		m.advance(done, float32(gain))
		return
	}
	a.hold(m, done, gain, pieces)
}

func (a *auto) gather(m *Machine) { a.weigh(m, a.beat) }

func (a *auto) save(s *State) {
	a.heldUpdate.save(s)
	s.Balance = BalanceState(a.balance)
}

func (a *auto) load(m *Machine, s State) {
	a.heldUpdate.load(m, s)
	a.balance = balance(s.Balance)
}

// fastWait keeps the fastest peers of a neighbourhood in step, so that they mix estimates of the same round. Slower
// peers neither wait nor are waited for.
type fastWait struct{ rule *auto }

func (*fastWait) begin(*Machine) {}

func (w *fastWait) open(m *Machine) bool {
	beat := w.rule.beat
	fast := Duration(m.slowFrom() * float64(m.fastestStep(beat)))
	if m.pace.step >= fast || m.now >= w.wake(m) {
		return true
	}
	for _, n := range m.view.neighbours {
		if n.live && !n.fresh() && n.stepTime < fast && !m.silent(n, beat) {
			return false
		}
	}
	return true
}

// wake ends the wait after half a beat, which covers jitter. On a slow link it ends sooner, because staying in step
// would cost the time of sending in every round.
func (w *fastWait) wake(m *Machine) Time {
	if short := w.rule.beat / waitShare; m.pace.send > short/2 {
		return m.waited + Time(short)
	}
	return m.waited + Time(w.rule.beat/2)
}
