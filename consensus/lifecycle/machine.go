// Package lifecycle runs a peer from joining a run to its final model. A [Machine] wraps the consensus.Machine of a
// recipe and, like it, is a pure function of state, time and event. Package node and package testnet/sim drive it.
//
//	Joining <--> Training <--> Outlasting
//	                |              |
//	                +--> Finishing <+
//	                         |
//	                       Ended --> Training, after Restart
//
// A joining peer emits FetchState, and Connect once it has the answer (join.go). A training peer tracks how far its
// neighbours are (neighbours.go). If they leave first, it outlasts them, and package retention anchors its training. At
// a limit it emits Halt. The driver then sends Finish, or Leaving to end without a final average, and keeps delivering
// events until the effect Ended (ending.go).
//
// With Config.Lineage, two neighbours compare their models before they use a link (meeting.go). A peer that gives up
// its model for the other's joins again.
//
// The first block may wait for other peers (start.go). With Config.Clock the run is one job (job.go), whose position
// travels with the model (position.go), and whose peers agree on one final model before they end (agreement.go).
// A peer that shares batches and falls short of the total fetches that model before it stops (prefetch.go).
package lifecycle

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lineage"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/retention"
	"github.com/starling-ml/starling/vec"
)

// Config configures a Machine.
type Config struct {
	consensus.Config
	Limits Limits
	// Tensors lists the ranges of the parameter vector that hold tensors other than counters. Without them, training is
	// never anchored.
	Tensors []vec.Range
	// Body lists the Tensors whose updates peers compare for the gain. Empty means all.
	Body []vec.Range
	// OwnInitial says that every peer initialises its model independently, as training scripts do.
	OwnInitial bool
	// Large keeps the vectors that measure drift out of checkpoints, unless training is anchored.
	Large bool
	// Clock makes the run one job; see package job. Limits.Steps then applies to the run's clock. Recipe coded
	// refuses it, because its peers already share one model and one count of steps.
	Clock bool
	// MinPeers holds the first step until this many peers are ready.
	MinPeers int
	// Lineage is the identity of the initial parameters; see package lineage. With OwnInitial it must be unique, and
	// otherwise the same at all peers. It also becomes the lineage of a checkpoint that has none. 0 means that the peer
	// compares no models, and averages with every neighbour.
	Lineage uint64
	// Signs holds the signs of 64 parameters of such a checkpoint, at positions that all peers agree on; 0: unknown.
	Signs uint64
	// Buffers says that the model may have tensors beside its parameters, and that the driver handles FetchBuffers.
	Buffers bool
	// Overlap says that the trainer begins its next step before the mix, which rules out shared batches.
	Overlap bool
}

// resolve returns the configuration that a machine keeps.
func (c Config) resolve() Config {
	c.Options.Clocked, c.Samples = c.Clock, maps.Clone(c.Samples)
	if c.Roster == nil {
		c.Roster = consensus.NewRoster(c.Members, c.Slow)
	}
	return c
}

func (c Config) check() error {
	if c.Clock && c.Options.Coded() {
		return fmt.Errorf("peer %q: recipe coded counts the steps of one model, and has no clock: leave out Clock", c.Self)
	}
	size := len(c.Params) + c.InPlace
	for _, t := range slices.Concat(c.Tensors, c.Body) {
		if t.Lo < 0 || t.Lo > t.Hi || t.Hi > size {
			return fmt.Errorf("peer %q: tensor [%d, %d) is not within the %d parameters: give the ranges of this model",
				c.Self, t.Lo, t.Hi, size)
		}
	}
	return nil
}

// Machine is one peer. It is not safe for concurrent use.
type Machine struct {
	config     Config // with the current members and their Roster, and without parameters
	fragmented bool   // the recipe is trickle
	family     family
	recipe     *consensus.Machine
	guard      *retention.Guard

	now     consensus.Time
	effects []consensus.Effect // of the current Step

	join       *join     // nil unless the peer has yet to emit Connect
	fetch      *fetch    // nil unless it fetches fragments of another model
	meetings   *meetings // nil without Config.Lineage
	undecided  bool      // the peer has sent new opening reports during this Step
	start      firstStep
	job        *clocked // nil without Config.Clock
	neighbours neighbours
	lastSeq    uint64          // of the bulk messages sent
	accessing  bool            // an Access is in flight
	lastAccess uint64          // its number
	block      consensus.Train // in flight; Steps is 0 if there is none
	blockBegan consensus.Time
	lastBlock  uint64  // the highest number that the recipe has used
	lost       bool    // see ModelLost
	halted     bool    // Halt was emitted
	ending     *ending // nil before Finish or Leaving
}

// New returns a machine that starts at the first Wake. With Config.Join, it first fetches the state of the run.
func New(c Config) (*Machine, error) {
	c = c.resolve()
	recipe, err := consensus.New(c.Config)
	if err = cmp.Or(err, c.check()); err != nil {
		return nil, err
	}
	m := wrap(c, recipe, lineage.Found(c.Lineage))
	if c.Join {
		m.beginJoin(consensus.Lineage{})
	}
	return m, nil
}

// Restore returns a machine that resumes from s at the first Wake. See consensus.Restore.
func Restore(c Config, s consensus.State) (*Machine, error) {
	c = c.resolve()
	c.Join = false
	if c.placed() {
		s = placeState(s)
	}
	recipe, err := consensus.Restore(c.Config, s)
	if err = cmp.Or(err, c.check()); err != nil {
		return nil, err
	}
	m := wrap(c, recipe, lineage.Restore(s, c.Lineage, c.Signs))
	m.guard.Restore(s, len(c.Params))
	if m.start.begun = s.Steps > 0; m.job != nil {
		m.job.Restore(s)
		m.restoreEnding(s.Ending)
		together := s.Job != nil && s.Job.Together
		m.start.begun = m.job.Status().Averaged || together // steps that it took alone may have been a trial
	}
	if m.meetings != nil {
		m.setHistory(m.meetings.history, m.ModelPosition())
	}
	return m, nil
}

func wrap(c Config, recipe *consensus.Machine, history *lineage.History) *Machine {
	o := recipe.Options()
	m := &Machine{
		config: c, fragmented: o.Fragmented(), family: familyOf(o), recipe: recipe, neighbours: newNeighbours(c.Connected),
	}
	if m.start.over = !c.Clock && c.MinPeers <= 1; c.Clock {
		m.job = newClocked(c, o)
		m.job.Rewire(len(c.Members), m.degree())
	}
	m.config.Params, m.config.Connected = nil, nil
	if m.guard = m.newGuard(); c.Lineage != 0 {
		m.meetings = newMeetings(history, c.Connected)
		m.meetings.heldBack = consensus.NoGain(o) != ""
	}
	return m
}

func (m *Machine) newGuard() *retention.Guard {
	c, o := &m.config, m.recipe.Options()
	return retention.New(retention.Config{
		Tensors: c.Tensors, MinPartners: o.Least(), Attackers: o.Attackers, InPlace: c.InPlace > 0,
		// With pooled data, the remaining peers take over the samples of one that leaves.
		Disabled: c.Tensors == nil || o.Pooled(),
	})
}

// Step applies an event and returns the effects in order. The slice is valid until the next Step, and now must not
// decrease.
func (m *Machine) Step(now consensus.Time, ev consensus.Event) []consensus.Effect {
	if now < m.now {
		panic(fmt.Sprintf("lifecycle: time went back from %d to %d", m.now, now))
	}
	clear(m.effects)
	m.now, m.effects = now, m.effects[:0]
	if m.job != nil {
		m.tickJob()
	}
	if e, ok := ev.(consensus.Joined); ok {
		m.noteSamples(e)
	}
	if m.meetings == nil || !m.meet(ev) {
		m.handle(ev)
	}
	if m.undecided {
		m.undecided = false
		m.decideAll()
	}
	if m.job != nil {
		m.followStop()
	}
	if m.ending == nil {
		m.continueStart()
		m.expireFinals()
	} else {
		m.ending.advance(m)
	}
	if limit := m.LimitReached(now); limit != "" && !m.halted {
		m.halted = true
		m.emit(consensus.Halt{Limit: limit})
	}
	if m.job != nil {
		m.report()
	}
	if m.meetings != nil {
		m.update()
	}
	return m.effects
}

// handle passes an event to the clock, and then to the rest of the machine.
func (m *Machine) handle(ev consensus.Event) {
	if m.job == nil || !m.observeEvent(ev) {
		m.dispatch(m.believed(ev))
	}
}

func (m *Machine) dispatch(ev consensus.Event) {
	switch e := ev.(type) {
	case consensus.Wake:
		m.handleWake()
	case consensus.StateFetched:
		m.handleStateFetched(e)
	case consensus.BuffersFetched:
		m.handleBuffersFetched(e)
	case consensus.Rewired:
		m.handleRewired(e)
	case consensus.Joined:
		if !m.NeedsLinks() { // the participants of a final average are fixed when the peer begins to end
			m.neighbours.add(e.Peer)
		}
		if !m.endsTogether() { // the two models may be far apart; see opening
			m.forward(ev)
		}
	case consensus.Left:
		m.handleLeft(e)
		m.forward(ev)
	case consensus.Accessed:
		m.accessing = m.accessing && e.Number != m.lastAccess // the recipe may have abandoned an earlier one
		m.forward(ev)
	case consensus.Received:
		if m.hear(e.From, e.Message) {
			if m.config.Options.Coded() { // a peer that is behind takes the final model
				m.forward(ev)
			}
			ev = consensus.Left{Peer: e.From}
		}
		m.forward(ev)
	case consensus.Trained:
		m.lost = m.lost && e.Steps == 0
		if done, changed := m.observeBlock(e); changed {
			ev = done // allocates, so only if it differs
		}
		m.forward(ev)
	case consensus.Sent:
		m.ending.settle(e.To, e.Seq)
		m.forward(ev)
	case consensus.SendFailed:
		m.ending.fail(e.To, e.Seq)
		m.forward(ev)
	case consensus.Finish:
		m.handleFinish()
	case protocol.EndLoop:
		m.handleEndLoop(e)
	case consensus.Leaving:
		m.handleLeaving(e)
	case consensus.Refetch:
		m.handleRefetch(e)
	case consensus.Restart:
		m.handleRestart()
	default:
		m.forward(ev)
	}
}

// Wake returns the time at which the driver must next deliver a Wake event. Only Step changes it.
func (m *Machine) Wake() consensus.Time {
	next := m.recipe.Wake()
	switch {
	case m.ending != nil:
		next = min(next, m.ending.deadline)
	case m.join != nil:
		next = m.join.fetchAt
	default:
		next = min(next, m.start.wake())
	}
	if limit := m.config.Limits.Time; limit > 0 && !m.halted {
		next = min(next, limit)
	}
	if m.job != nil && m.job.lastSumsBy > m.now && !m.halted {
		next = min(next, m.job.lastSumsBy)
	}
	if m.job != nil && m.job.prefetch != nil {
		next = min(next, m.job.prefetch.retryAt)
	}
	return max(next, m.now)
}

func (m *Machine) handleWake() {
	if m.join != nil {
		m.maybeFetch()
	} else {
		m.forward(consensus.Wake{})
	}
}

// forward passes an event to the recipe's machine, and its effects on to the driver.
func (m *Machine) forward(ev consensus.Event) {
	effects := m.recipe.Step(m.now, ev)
	m.place()
	reached := m.halted || m.LimitReached(m.now) != ""
	for _, effect := range effects {
		switch e := effect.(type) {
		case consensus.Train:
			if m.lastBlock = e.Block; reached {
				continue
			}
			if !m.start.over {
				m.start.hold(e, m.now)
				continue
			}
			if m.beginBlock(e); m.job != nil || m.block.Steps != e.Steps || m.block.Anchoring != e.Anchoring {
				effect = m.block // allocates, so only if it differs
			}
		case consensus.CancelTrain:
			m.block, m.start.held = consensus.Train{}, nil
		case consensus.Save:
			if reached || !m.start.over { // the final checkpoint follows, or nothing has changed
				continue
			}
		case consensus.Access:
			e.Anchoring, m.accessing, m.lastAccess = m.guard.Anchoring(), true, e.Number
			effect = e
		default:
			m.note(effect)
			effect = m.addressed(m.withPartners(effect))
		}
		m.emit(effect)
	}
}

// note records an effect of the recipe that passes unchanged.
func (m *Machine) note(effect consensus.Effect) {
	switch e := effect.(type) {
	case consensus.Send:
		seq, _ := consensus.Bulk(e.Message)
		m.lastSeq = max(m.lastSeq, seq)
		m.ending.expect(e)
	case consensus.Mixed:
		m.noteContributors(e.Used)
		m.guard.Mixed(m.neighbours.training(e.Used), m.recipe.Params())
		if m.job != nil && m.start.over {
			m.job.Mixed(e.Used)
		}
		if m.meetings != nil {
			m.recordMix(e.Used)
		}
	case consensus.Diverged:
		if m.guard.Diverged(); m.job != nil {
			m.job.Diverged()
			m.job.diverged = true
		}
	case consensus.Fetched:
		m.noteFetched(e)
	}
}

// beginBlock records a block, and shortens it to fit the step limit. Recipe coded can use only whole blocks.
func (m *Machine) beginBlock(block consensus.Train) {
	if m.job != nil {
		m.clockBlock(&block)
	} else if limit := m.config.Limits.Steps; limit > 0 && !m.config.Options.Coded() {
		block.Steps = int(min(uint64(block.Steps), limit-m.Steps()))
	}
	block.Anchoring = m.guard.Anchoring()
	m.block, m.blockBegan = block, m.now
}

// observeBlock lets the clock count a block, and the guard measure or constrain it, before the recipe applies it. It
// returns the event for the recipe, and whether that differs.
func (m *Machine) observeBlock(done consensus.Trained) (_ consensus.Trained, changed bool) {
	if m.block.Steps == 0 || done.Block != m.block.Block || len(done.Params) != len(m.block.Params) {
		return done, false
	}
	if m.job != nil {
		m.countBlock(done)
		done.Stability = m.job.Stability()
		done.Limited = m.job.Limited()
		done.Resonates = m.job.Resonates()
		done.Similarity, changed = m.job.Likeness(), true
		if m.placed() {
			done.Advance = m.job.Worth(done.Steps)
		}
		if m.fragmented {
			done.ExchangeWorth = m.job.ExchangeWorth()
		}
	}
	if x := m.guard.Trained(m.block, done); m.guard.Anchored() {
		done.Params, changed = x, true
	}
	if done.Block == m.start.delayed {
		done.Untimed, changed = true, true
	}
	if m.meetings != nil {
		m.recordBlock(done)
	}
	m.block = consensus.Train{}
	return done, changed
}

// recipeConfig returns the configuration for a new machine of the recipe, which replaces the current one.
func (m *Machine) recipeConfig() consensus.Config {
	c := m.config.Config
	c.Params, c.Held = m.recipe.Params(), !m.start.over
	return c
}

func (m *Machine) emit(e consensus.Effect) { m.effects = append(m.effects, e) }
