package recipe

import (
	"cmp"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// pulseRecipe makes every peer publish and mix once per beat, the median block time of its neighbourhood. A pulse is
// such a publish and mix in the middle of a longer block. A peer that is c times slower adds its update c times, one
// piece per beat, so all peers move the average equally often and by steps of normal size. Without a slow peer, the
// recipe behaves like quorum.
var pulseRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "pulse", Title: "the pace of the median peer, with equal weights",
		Wait: "for a quorum of fresh estimates, at most a quarter of a beat (the median block time); a slower peer " +
			"publishes and mixes in the middle of its block",
		Mix:      "the newest estimate of every live neighbour",
		Equation: "x += c D in round(c) pieces, one per beat, c = s_i/m_i; x += sum_j w_ij (rep_j - x)",
		Source:   "this project (docs/lab/ALGORITHMS.md)",
		When:     "some peers are slow and hold unique data",
		WhenNot:  "a mix takes a slow peer half a beat or more: that peer then behaves as in quorum",
	},
	reads:         "local_steps quorum pulse",
	defaults:      pulseDefaults,
	adaptiveSteps: true,
	traits:        always(Covered | Replicas),
	build:         func(o Options) engine.Policy { return newPulse(o).policy(quorumWait(o)) },
	advise: func(o Options, w *warnings) {
		w.add(o.Pulse.NoMidBlock || o.Pulse.Jump || o.Pulse.MaxPieces == 1, "W008 pulse-in-part",
			"a part of pulse is disabled: this is for ablation studies, and is slower or loses slow peers' data")
		w.add(o.Codec.Kind == vec.Slim, "W015 slim-misses-target",
			"codec slim with recipe pulse: simulations with a straggler never reach their target; use codec int8")
	},
}

func pulseDefaults(o *Options) {
	p := *cmp.Or(o.Pulse, &PulseOptions{}) // a copy, since the caller owns the original
	setDefault(&p.MaxPieces, 8)
	o.Pulse = &p
}

const (
	maxBeatSteps = 64  // local steps in a block
	stepRounding = 0.3 // added before the steps per beat are rounded down
	firstPulse   = 1.3 // beats from the start of a block
	uplinkShare  = 0.8 // fraction of a beat that sending may take
	splitFrom    = 1.5 // slowness beyond which an update is added in pieces
)

// pacer holds what pulse and auto share: the beat, and the update that is added in pieces.
type pacer struct {
	policy.Plain
	fixedSteps int // option local_steps

	beat      protocol.Duration // of this block; 0: no step time is known yet
	nextPulse protocol.Time

	piece  engine.Point
	pieces int // remaining
}

func (p *pacer) NextTick() protocol.Time { return p.nextPulse }

// stepsPerBeat returns the number of local steps that fit the beat, unless the options fix it.
func (p *pacer) stepsPerBeat(m *engine.Machine) int {
	step := m.Timing().Step
	if p.fixedSteps > 0 || p.beat == 0 || step == 0 {
		return max(p.fixedSteps, 1)
	}
	return min(max(int(float64(p.beat)/float64(step)+stepRounding), 1), maxBeatSteps)
}

// uplinkBeat returns the shortest beat that the uplink can sustain.
func uplinkBeat(m *engine.Machine) protocol.Duration {
	return protocol.Duration(float64(m.Timing().Send) / uplinkShare)
}

// split divides gain times the block's update into pieces and adds the first.
func (p *pacer) split(m *engine.Machine, done protocol.Trained, gain float64, pieces int) {
	p.piece = m.Block().Update(done, float32(gain/float64(pieces)))
	p.pieces = pieces
	p.addPieces(m, 1)
}

// addPieces adds up to count pieces. A peer without neighbours drops them, since no mix would scale them down.
func (p *pacer) addPieces(m *engine.Machine, count int) {
	if m.Degree() == 0 {
		p.pieces = 0
	}
	count = min(count, p.pieces)
	if count > 0 {
		m.MoveTo(m.Point().AddScaled(float32(count), p.piece))
		p.pieces -= count
	}
}

// runPulse adds up to the given pieces, publishes, and mixes without waiting.
func (p *pacer) runPulse(m *engine.Machine, pieces int) {
	p.addPieces(m, pieces)
	m.TryPublish(0, true)
	m.MixMidBlock()
}

func (p *pacer) Save(_ *engine.Machine, s *protocol.State) {
	s.Pieces = p.pieces
	if p.pieces > 0 {
		s.SetVector("piece", p.piece.Params)
		s.PieceAdvance = p.piece.Position
	}
}

func (p *pacer) Load(_ *engine.Machine, s protocol.State) {
	if piece := s.Vectors["piece"]; piece != nil {
		p.piece = engine.Point{Params: piece, Position: s.PieceAdvance}
		p.pieces = s.Pieces
	}
}

type pulse struct {
	pacer
	options   PulseOptions
	suspended bool // mixing is too slow for pulses in this block
}

func newPulse(o Options) *pulse {
	return &pulse{pacer: pacer{fixedSteps: o.LocalSteps, nextPulse: protocol.Never}, options: *o.Pulse}
}

// policy damps old estimates, so that a peer whose pulses are suspended does not hold its neighbours back.
func (p *pulse) policy(wait *policy.Quorum) engine.Policy {
	wait.Timeout = func(m *engine.Machine) protocol.Time {
		if limit := p.beat / 4; limit > 0 {
			return m.WaitStart().Add(limit)
		}
		return protocol.Never
	}
	return engine.Policy{
		Rule: p, Wait: wait, Mix: policy.Latest{Damped: true}, Replace: true, SkipBusy: true, BypassLagging: true,
		MedianPace: true,
	}
}

func (p *pulse) Steps(m *engine.Machine) int {
	p.beat, p.nextPulse, p.suspended = 0, protocol.Never, false
	p.setBeat(m)
	return p.stepsPerBeat(m)
}

// setBeat fixes the beat of this block as soon as a step time is known.
func (p *pulse) setBeat(m *engine.Machine) {
	if p.beat > 0 || m.MedianStep() == 0 {
		return
	}
	m.SetMinBlock(uplinkBeat(m))
	p.beat = m.MedianBlock()
	p.suspended = p.mixTooSlow(m)
	if !p.suspended && !p.options.NoMidBlock {
		p.nextPulse = m.Block().Began.Add(p.beat.Times(firstPulse))
	}
}

func (p *pulse) mixTooSlow(m *engine.Machine) bool { return m.Timing().Mix >= max(p.beat/2, 1) }

func (p *pulse) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	p.setBeat(m)
	return p.Plain.Receive(m, from, message)
}

// Tick checks the cost of mixing again, because the first measurement may come in the middle of a block that pulses
// would otherwise never let finish.
func (p *pulse) Tick(m *engine.Machine) {
	if p.mixTooSlow(m) {
		p.nextPulse, p.suspended = protocol.Never, true
		return
	}
	p.nextPulse = p.nextPulse.Add(p.beat)
	if p.nextPulse <= m.Now() {
		p.nextPulse = m.Now().Add(p.beat)
	}
	p.runPulse(m, 1)
}

// Apply adds the remaining pieces, then the block's update or its first piece.
func (p *pulse) Apply(m *engine.Machine, done protocol.Trained) {
	p.nextPulse = protocol.Never
	p.setBeat(m)
	p.addPieces(m, p.pieces)
	p.piece = engine.Point{}
	switch c := policy.Slowness(m, float64(p.options.MaxPieces)); {
	case p.suspended: // one step of c times the size would be unstable
		m.Advance(done, 1)
	case c <= splitFrom || p.options.Jump:
		m.Advance(done, float32(c))
	default:
		p.split(m, done, c, int(c+0.5))
	}
}
