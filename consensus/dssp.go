package consensus

// dsspRecipe bounds how far a peer runs ahead of its slowest neighbour. The bound is chosen at run time as in
// DSSP (Zhao et al. 2019, 1908.11848): gap_min blocks are always allowed, gap_max are never exceeded, and between
// them a peer waits where waiting is short. DSSP has a server; here every peer compares itself with its own
// neighbours, as in Hop (Luo et al. 2019, 1902.01064).
//
// The paper's worker then waits until the gap is back at gap_min. Here that would idle a peer for several slow blocks
// while its neighbours mix its stale estimate, so it waits for one estimate, with a timeout.
//
// Hop's tokens are counters: the round in an estimate says how many tokens its sender has given so far. A lost
// message takes none of them away, and a newer estimate may replace one that is still queued.
//
// A bound alone brings everybody to the speed of a peer that is always slow. As in Hop that peer skips: at the
// end of a long block it joins the round of the fastest neighbour, at most max_skip rounds further on.
var dsspRecipe = composed{
	RecipeInfo: RecipeInfo{
		Name: "dssp", Title: "a bound on running ahead",
		Wait: "never up to gap_min blocks ahead of the slowest neighbour, always beyond gap_max, and between them " +
			"briefly if that neighbour's estimate is due; a peer that is behind skips rounds",
		Mix: "the newest estimate of every live neighbour",
		Equation: "wait up to I_i/4 if |t_j - I_j| < I_i/4; j: the slowest neighbour, t_j: age of its estimate, " +
			"I: block times; x += sum_j w_ij (rep_j - x)",
		Source: "DSSP, 1908.11848; tokens and skipping of Hop, 1902.01064",
		When:   "slowness comes and goes, and no estimate in a mix may be older than a few blocks",
		WhenNot: "a peer is always slower than gap_max blocks: the others wait for it. It matches the best fixed bound " +
			"(9.8 s against 9.9 s, testnet/networks/dssp.yaml) but does not beat it: waiting makes no slow " +
			"neighbour's estimate newer",
		Options: []Option{
			optSteps, optBudget, optNormalise, optGapMin, optGapMax, optMaxSkip, optTimeout, optTimeoutFactor,
			optReplicaWeights, optMomentum,
		},
	},
	build: buildDSSP, defaults: defaultDSSP, pieces: piecesDSSP,
}

// dssp is the rule and the wait of a peer that may run ahead.
type dssp struct {
	plain
	awaited *neighbour // the slowest neighbour when the wait began, if its estimate is due; else nil
	seq     uint64     // of its estimate at that time
	until   Time       // when that estimate is no longer waited for
}

// completed returns how many blocks a neighbour has finished or skipped, as far as this peer knows.
func (n *neighbour) completed() uint64 {
	if n.replica.Seq == 0 {
		return n.replica.Round // of the peer that greeted it
	}
	return n.replica.Round + 1
}

// slowest returns the live neighbour that is farthest behind, of several the one with the longest blocks.
func (m *Machine) slowest() *neighbour {
	var slowest *neighbour
	for _, n := range m.view.neighbours {
		switch {
		case !n.live:
		case slowest == nil, n.completed() < slowest.completed(),
			n.completed() == slowest.completed() && n.blockTime() > slowest.blockTime():
			slowest = n
		}
	}
	return slowest
}

// blockTime returns how long the blocks of a neighbour are; 0 if it has not said that yet.
func (n *neighbour) blockTime() Duration { return n.stepTime * Duration(max(n.replica.Work, 1)) }

// gap returns by how many blocks this peer would be ahead of a neighbour in its next block.
func (m *Machine) gap(n *neighbour) int { return int(int64(m.round+1) - int64(n.completed())) }

// dueShare is the fraction of its own block that a peer waits for an estimate that is due.
const dueShare = 0.25

// begin decides whether to wait for the next estimate of the slowest neighbour before gap_max forces it.
func (d *dssp) begin(m *Machine) {
	d.awaited = nil
	n := m.slowest()
	if n == nil || n.blockTime() == 0 {
		return
	}
	window := Time(dueShare * float64(m.pace.step*Duration(m.block.done)))
	if due := n.replica.arrived + Time(n.blockTime()); due > m.now-window && due < m.now+window {
		d.awaited, d.seq, d.until = n, n.replica.Seq, m.now+window
	}
}

// awaits reports whether the estimate chosen by begin is still worth waiting for.
func (d *dssp) awaits(m *Machine) bool {
	return d.awaited != nil && d.awaited.live && d.awaited.replica.Seq == d.seq && m.now < d.until
}

func (d *dssp) open(m *Machine) bool {
	n := m.slowest()
	return n == nil || m.gap(n) <= m.options.GapMin || m.gap(n) <= m.options.GapMax && !d.awaits(m) || m.overdue()
}

func (d *dssp) wake(m *Machine) Time {
	if d.awaits(m) {
		return min(d.until, m.overdueAt())
	}
	return m.overdueAt()
}

// apply skips the rounds that this peer is behind.
func (d *dssp) apply(m *Machine, done Trained) {
	m.enter(m.skipTo(m.missed(done.Steps)))
	d.plain.apply(m, done)
}

// long is the length of a block, in blocks of the fastest neighbour, from which on a peer may skip.
const long = 1.5

// missed returns how many rounds may be skipped for a block of so many steps: those of the fastest neighbour in
// that time. A peer that is behind because it waited must not skip, or the blocks that it could still be ahead of
// the slow are gone.
func (m *Machine) missed(steps int) int {
	step := m.pace.step
	for _, n := range m.view.neighbours {
		if n.live && n.stepTime > 0 {
			step = min(step, n.stepTime)
		}
	}
	took, fastest := float64(m.now-m.block.began), float64(step*Duration(steps))
	if fastest == 0 || took < long*fastest {
		return 0
	}
	return min(int(min(took/fastest, mostSteps))+1, m.options.MaxSkip)
}

// skipTo returns the round in which this peer's block counts when it may skip some. A skip is no reason to be too
// far ahead of another slow neighbour. A peer that is further behind than the bound lets anybody be was away: it
// joins at once.
func (m *Machine) skipTo(most int) uint64 {
	front := m.round
	for _, n := range m.view.neighbours {
		if n.live && n.replica.Seq > 0 {
			front = max(front, n.replica.Round)
		}
	}
	if front > m.round+uint64(m.options.GapMax) {
		return front
	}
	front = min(front, m.round+uint64(most))
	if n := m.slowest(); n != nil {
		front = min(front, n.completed()+uint64(m.options.GapMax))
	}
	return front
}

// greet counts a neighbour as level that has not said yet where it is.
func (d *dssp) greet(m *Machine, n *neighbour) {
	if n.replica.Seq == 0 {
		n.replica.Round = m.round
	}
}

func buildDSSP(m *Machine) {
	m.replace = true
	d := &dssp{}
	m.rule, m.wait = d, d
	m.mix = &latest{damped: m.options.Weights == InverseAge}
}

func defaultDSSP(o *Options) {
	defaultReplicas(o)
	setDefault(&o.GapMin, 1)
	setDefault(&o.GapMax, max(8, o.GapMin))
	setDefault(&o.MaxSkip, o.GapMax)
}

func piecesDSSP(o Options) []socketPiece {
	return append(extras(o), socketPiece{
		name: "a bound on running ahead", gives: replicas | covered | wholeUpdates | freeRunning,
	})
}
