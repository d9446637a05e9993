package recipe

import (
	"slices"
	"strconv"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

// adpsgdRecipe is AD-PSGD (Lian et al. 2018, 1710.06952): after each block, a peer averages with one random neighbour.
//
// The paper's average is atomic, which can deadlock unless the graph is bipartite. Here it is two opposite moves. The
// initiator sends its estimate s. The partner moves by (s-r)/2 and answers with its previous estimate r, and the
// initiator then moves by (r-s)/2. The moves cancel whatever either has trained meanwhile, so neither waits.
//
// While its own request is open, half of a peer's estimate is committed, and it averages only the other half.
// Otherwise two simultaneous requests would swap estimates, and a peer with many requests would overshoot.
//
// Updates are scaled by the peer's slowness, up to rate_cap, so that fast peers do not bias the optimum.
var adpsgdRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "adpsgd", Title: "asynchronous pairwise averaging",
		Wait:     "never; one exchange is in flight at a time",
		Mix:      "one random live neighbour per block: both move by half of the difference",
		Equation: "x += c D, c = clip(s_i/m_i, 1/rate_cap, rate_cap); x_i += (r-s)/2, x_j += (s-r)/2",
		Source:   "AD-PSGD, 1710.06952; the factor c is this project's",
		When:     "all peers have similar data and links are slow: one message each way per block",
		WhenNot:  "a slow peer has unique data: it is mixed rarely, and its larger steps are less stable",
		Options:  []Option{{Name: "rate_cap", Default: "4; 2 for more than 4 local steps"}, exchangeTimeout},
	},
	reads: "local_steps rate_cap timeout timeout_factor",
	defaults: func(o *Options) {
		if o.LocalSteps > longBlock/2 {
			setDefault(&o.RateCap, 2)
		}
		setDefault(&o.RateCap, 4)
		setDefault(&o.TimeoutFactor, 20)
	},
	traits: always(Pairwise | FreeRunning),
	constraint: constraint{
		name: "pairwise averaging", excludes: Lossy,
		explanation: "the two moves cancel only if both estimates arrive exactly; use recipe quorum or choco, or codec dense",
	},
	build: func(o Options) engine.Policy {
		a := &adpsgd{weight: requestWeight, rateCap: o.RateCap}
		return engine.Policy{Rule: a, Wait: policy.NoWait, Mix: a, Link: a, SkipBusy: true, MedianPace: true}
	},
	advise: func(o Options, w *warnings) {
		w.add(o.RateCap > 2 && o.LocalSteps > longBlock/2, "W014 long-jumps",
			"rate_cap %v with %d local steps: a slow peer moves by %v steps at once, which may diverge; leave rate_cap out",
			o.RateCap, o.LocalSteps, o.RateCap*float64(o.LocalSteps))
	},
}

var exchangeTimeout = Option{Name: "timeout", Meaning: "time after which an unanswered exchange is abandoned"}

// requestWeight is the Weight of an estimate that requests an average. The estimate sent on a new link has none.
const requestWeight = 0.5

type adpsgd struct {
	policy.Plain
	weight  float64 // of the partner's estimate if neither peer has another request open
	rateCap float64

	request *request          // open; may be nil
	partner *engine.Neighbour // set during Publish
	move    *move             // set during a mix with a partner
}

type request struct {
	protocol.ExchangeState
	params []float32
}

// move is one half of an exchange: x += weight (theirs - mine).
type move struct {
	partner *engine.Neighbour
	theirs  protocol.Estimate
	mine    []float32
	weight  float64
}

func (a *adpsgd) Apply(m *engine.Machine, done protocol.Trained) {
	m.Advance(done, float32(policy.Slowness(m, a.rateCap)))
}

// Publish sends a request unless one is open.
func (a *adpsgd) Publish(m *engine.Machine, steps int) {
	if a.request != nil && m.Now() < m.TimeoutFrom(a.request.Began) {
		m.SkipPublish(steps, false)
		return
	}
	a.request, a.partner = nil, drawPartner(m, m.Seq()+1)
	m.Publish(steps, false)
	a.partner = nil
}

// drawPartner returns a uniformly random live neighbour for publish seq, or nil.
func drawPartner(m *engine.Machine, seq uint64) *engine.Neighbour {
	live := slices.Collect(m.Live())
	if len(live) == 0 {
		return nil
	}
	return live[seed.Derive(m.Seed(), "adpsgd", string(m.Self()), strconv.FormatUint(seq, 10))%uint64(len(live))]
}

// Encode sends a publish to the partner alone. Outside Publish, it sends the last estimate on a new link.
func (a *adpsgd) Encode(m *engine.Machine, n *engine.Neighbour) (protocol.Estimate, bool) {
	e := m.Last()
	if n != a.partner {
		return e, a.partner == nil
	}
	a.request = &request{protocol.ExchangeState{To: n.Name, Seq: e.Seq, Began: m.Now()}, e.Params}
	e.Weight = requestWeight
	return e, true
}

func (*adpsgd) Decode(_ *engine.Machine, _ *engine.Neighbour, e protocol.Estimate) (protocol.Estimate, string) {
	return e, ""
}

func (a *adpsgd) requested(n *engine.Neighbour) bool {
	return a.request != nil && a.request.To == n.Name
}

func (a *adpsgd) Resolve(_ *engine.Machine, n *engine.Neighbour, seq uint64, arrived bool) {
	if !arrived && a.requested(n) && a.request.Seq == seq {
		a.request = nil
	}
}

func (a *adpsgd) LinkDown(_ *engine.Machine, n *engine.Neighbour) {
	if a.requested(n) {
		a.request = nil
	}
}

func (a *adpsgd) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	switch e, ok := message.(protocol.Estimate); {
	case !ok:
		return protocol.ReasonNotSpoken
	case e.Answer != 0:
		if !a.requested(from) || a.request.Seq != e.Answer {
			return protocol.ReasonNoExchange
		}
		a.run(m, move{from, e, a.request.params, min(e.Weight, a.weight)})
		a.request = nil
	case e.Seq <= from.Used:
		return protocol.ReasonOldEstimate
	case e.Weight > 0:
		a.answer(m, from, e)
	}
	return ""
}

// answer serves a request. A joining peer echoes the requester's estimate, so that neither moves.
func (a *adpsgd) answer(m *engine.Machine, from *engine.Neighbour, e protocol.Estimate) {
	reply := m.NextEstimate()
	reply.Answer, reply.Weight = e.Seq, a.weight
	if a.request != nil {
		free := 1 - a.weight
		reply.Params = vec.MoveBy(m.Params(), float32(a.weight/free), a.request.params, m.Params())
		reply.Weight *= free
	}
	if m.Joining() {
		reply.Params = e.Params
	}
	m.SendEstimate(from, reply)
	from.Used = e.Seq
	if !m.Joining() {
		a.run(m, move{from, e, reply.Params, reply.Weight})
	}
}

func (a *adpsgd) run(m *engine.Machine, mv move) {
	a.move = &mv
	m.MixMidBlock()
	a.move = nil
}

func (a *adpsgd) Gather(m *engine.Machine, mix *engine.Mix) {
	if a.move != nil {
		mix.Base = a.move.mine
		mix.Add(a.move.partner, &a.move.theirs, m.Now(), a.move.weight)
	}
}

func (a *adpsgd) Save(_ *engine.Machine, s *protocol.State) {
	if a.request != nil {
		saved := a.request.ExchangeState
		s.Exchange, s.Vectors["exchange"] = &saved, a.request.params
	}
}

func (a *adpsgd) Load(_ *engine.Machine, s protocol.State) {
	if params := s.Vectors["exchange"]; s.Exchange != nil && params != nil {
		a.request = &request{*s.Exchange, params}
	}
}

func (a *adpsgd) ShiftClock(_ *engine.Machine, by protocol.Time) {
	if a.request != nil {
		a.request.Began += by
	}
}
