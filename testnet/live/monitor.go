package live

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/observe/dashboard"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/train/task"
)

// monitor connects one run to the board. It implements plan.Monitor.
type monitor struct {
	board  *dashboard.Board
	plan   *testnet.Plan // a copy with this monitor's hooks
	orders chan testnet.Action
	ended  chan struct{}
	scorer *scorer

	wallClock bool      // the run is no faster than real time
	start     time.Time // of a simulation in real time
	polled    consensus.Time
	latest    dashboard.Sample // of the last poll, with the newest scores of the average model

	ordering sync.Mutex // admits one order at a time
	mu       sync.Mutex
	peers    []peer // by vertex
}

// peer is what the actions have made of a peer.
type peer struct {
	last            observe.PeerState // its latest row
	stopped, paused bool
	missed          int     // consecutive polls without an answer
	factor          float64 // on its step times; 0 or 1: none
}

func newMonitor(board *dashboard.Board, p *testnet.Plan, t *task.Task, realTime bool) *monitor {
	virtual := p.Runtime == testnet.VirtualTime
	m := &monitor{
		board: board, plan: new(*p), orders: make(chan testnet.Action), ended: make(chan struct{}),
		scorer: newScorer(t, len(p.Members)), wallClock: realTime || !virtual, peers: make([]peer, len(p.Members)),
	}
	for v, late := range p.Late() {
		m.peers[v].stopped = late
	}
	m.plan.Monitor, m.plan.Orders = m, m.orders
	m.plan.Watch = func(moment testnet.Moment) {
		m.latest.Model, m.latest.ModelTime = scores(t, moment.Loss, moment.Accuracy, moment.RMSE), moment.At
		if p.Watch != nil {
			p.Watch(moment)
		}
	}
	if p.Orders != nil {
		go m.forward(p.Orders)
	}
	actions := []string{"slow", "kill", "restart", "pause", "resume"}
	if p.Runtime == testnet.Processes && runtime.GOOS == "windows" { // it cannot suspend a process
		actions = actions[:3]
	}
	board.Begin(dashboard.Run{
		Name: p.Name, Label: p.Label, Recipe: p.Recipe, Topology: cmp.Or(p.Kind, "file"), Virtual: virtual,
		Actions: actions,
	})
	return m
}

// end is called when the runtime has returned.
func (m *monitor) end() {
	close(m.ended)
	m.scorer.wait()
	if m.latest.ModelTime > m.latest.Time && m.latest.Peers != nil { // the result
		m.latest.Time = m.latest.ModelTime
		m.board.Update(m.latest)
	}
	m.board.End()
}

// Interval implements plan.Monitor.
func (m *monitor) Interval() time.Duration {
	if !m.wallClock {
		return m.plan.Stop.EvalEvery()
	}
	return min(max(m.plan.Stop.Time/100, 250*time.Millisecond), time.Second)
}

// Poll implements plan.Monitor. Without an open page it skips simulations that run at full speed, and reads processes
// once a second.
func (m *monitor) Poll(ctx context.Context, now consensus.Time, read func() []plan.PeerSample) {
	if m.wallClock && m.plan.Runtime == testnet.VirtualTime {
		m.awaitWallClock(ctx, now)
	}
	watched := m.board.Watched()
	recent := consensus.Duration(now-m.polled) < consensus.Second
	if !watched && (!m.wallClock || recent && m.plan.Runtime == testnet.Processes) {
		return
	}
	m.polled = now
	samples := read()
	if watched && m.wallClock {
		m.scorer.start(samples)
	}
	m.latest = m.sample(now, samples, watched)
	m.board.Update(m.latest)
}

func (m *monitor) awaitWallClock(ctx context.Context, now consensus.Time) {
	if m.start.IsZero() {
		m.start = time.Now()
	}
	select {
	case <-time.After(time.Until(m.start.Add(time.Duration(now)))):
	case <-ctx.Done():
	}
}

// maxMissed is the number of polls that a busy process may miss before it counts as gone.
const maxMissed = 3

// sample adds what the peers cannot tell: their names, their scores and the actions on them.
func (m *monitor) sample(now consensus.Time, samples []plan.PeerSample, scored bool) dashboard.Sample {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.latest
	s.Time, s.Peers, s.Slowed = testnet.Seconds(now), nil, map[string]float64{}
	for v := range samples {
		p, row := &m.peers[v], samples[v].Row
		if p.missed++; row.Status != "" {
			p.missed = 0
		}
		switch {
		case p.paused && !p.stopped:
			row.Status, row.Step, row.Links = observe.Paused, p.last.Step, p.last.Links
		case p.stopped && p.last.Peer == "":
			continue // it has not joined yet
		case p.missed > 0 && p.missed <= maxMissed && !p.stopped && p.last.Peer != "":
			row = p.last
		case p.missed > 0 || p.stopped:
			row = observe.PeerState{Peer: row.Peer, Status: observe.Gone, Step: p.last.Step}
		case scored && row.Values != nil:
			maps.Copy(row.Values, m.scorer.latest(v))
		}
		row.Name, row.Self = m.plan.PeerName(v), false
		if p.last = row; p.factor != 0 && p.factor != 1 {
			s.Slowed[row.Peer] = p.factor
		}
		s.Peers = append(s.Peers, row)
	}
	return s
}

// Applied implements plan.Monitor.
func (m *monitor) Applied(now consensus.Time, a testnet.Action) {
	m.record(a)
	text := string(a.Do)
	if a.Do == testnet.Slow {
		text += fmt.Sprintf(" %gx", a.Factor)
	} else if a.Do == testnet.Attack {
		text += " " + string(a.Kind)
	}
	m.board.Event(testnet.Seconds(now), "perturb.begin", m.plan.PeerName(a.Peer), text)
}

// record notes the effect of an action on its peer.
func (m *monitor) record(a testnet.Action) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch p := &m.peers[a.Peer]; a.Do {
	case testnet.Slow:
		p.factor = a.Factor
	case testnet.Pause, testnet.Resume:
		p.paused = a.Do == testnet.Pause && !p.stopped
	case testnet.Kill, testnet.Leave:
		p.stopped, p.paused = true, false
	case testnet.Restart, testnet.Join:
		p.stopped = false
	case testnet.Attack, testnet.Partition, testnet.Relink:
	}
}

// maxFactor is the most by which a page may slow a peer.
const maxFactor = 1000

// order checks an order of a page and waits until the runtime has taken it.
func (m *monitor) order(o dashboard.Order) error {
	m.mu.Lock()
	vertex := slices.IndexFunc(m.peers, func(p peer) bool { return p.last.Peer == o.Peer && o.Peer != "" })
	m.mu.Unlock()
	a := testnet.Action{Do: testnet.Deed(o.Do), Peer: vertex, Factor: o.Factor}
	switch {
	case vertex < 0:
		return fmt.Errorf("cannot %s peer %.64q: it is not in this run", o.Do, o.Peer)
	case a.Do == testnet.Slow && !(a.Factor >= 1 && a.Factor <= maxFactor):
		return fmt.Errorf("cannot slow a peer by a factor of %g: use 1 to %d", a.Factor, maxFactor)
	}
	return m.submit(a)
}

// forward submits the orders of the plan's own channel, such as those of the demo's keys.
func (m *monitor) forward(orders <-chan testnet.Action) {
	for {
		select {
		case a := <-orders:
			_ = m.submit(a) // a refused key has no effect
		case <-m.ended:
			return
		}
	}
}

func (m *monitor) submit(a testnet.Action) error {
	m.ordering.Lock()
	defer m.ordering.Unlock()
	if a.Do == testnet.Kill && !m.othersRun(a.Peer) {
		return fmt.Errorf("cannot kill %s: the run needs one peer to evaluate; restart another first",
			m.plan.PeerName(a.Peer))
	}
	select {
	case m.orders <- a:
		m.record(a) // before the next order is checked
		return nil
	case <-m.ended:
		return errEnded
	}
}

// othersRun reports whether an honest peer other than the given one is running.
func (m *monitor) othersRun(vertex int) bool {
	attackers := m.plan.Attackers()
	m.mu.Lock()
	defer m.mu.Unlock()
	for v := range m.peers {
		if v != vertex && !m.peers[v].stopped && !attackers[v] {
			return true
		}
	}
	return false
}
