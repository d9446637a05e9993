package live

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"runtime"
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
	unshown   bool             // the board lacks those scores

	ordering sync.Mutex // admits one order at a time
	mu       sync.Mutex
	peers    []peer        // by vertex
	now      time.Duration // of the last sample
}

// peer is what the actions have made of a peer.
type peer struct {
	last            observe.PeerState // its latest row
	stopped, paused bool
	factor          float64 // on its step times; 0 or 1: none
}

func newMonitor(board *dashboard.Board, p *testnet.Plan, t *task.Task, realTime bool) *monitor {
	virtual := p.Runtime == testnet.VirtualTime
	m := &monitor{
		board: board, plan: new(*p), orders: make(chan testnet.Action), ended: make(chan struct{}),
		scorer: &scorer{task: t}, wallClock: realTime || !virtual, peers: make([]peer, len(p.Members)),
	}
	for v, late := range p.Late() {
		m.peers[v].stopped = late
	}
	m.plan.Monitor, m.plan.Orders = m, m.orders
	if p.Orders != nil {
		go m.forward(p.Orders)
	}
	actions := []string{"slow", "kill", "restart", "pause", "resume"}
	if p.Runtime == testnet.Processes && runtime.GOOS == "windows" { // it cannot suspend a process
		actions = actions[:3]
	}
	run := dashboard.Run{
		Name: p.Name, Label: p.Label, Recipe: p.Recipe, Topology: cmp.Or(p.Kind, "file"), Virtual: virtual,
		Actions: actions,
	}
	if !m.wallClock {
		run.Note = "Simulations run in parallel at full speed, and this page shows only some. " +
			"To watch each one, add --real-time to the command."
	}
	board.Begin(run)
	return m
}

// end is called when the runtime has returned.
func (m *monitor) end() {
	close(m.ended)
	m.scorer.stop()
	if m.unshown && m.latest.Peers != nil {
		m.latest.Time = max(m.latest.Time, m.latest.ModelTime)
		m.latest.Scored = false
		m.board.Update(m.latest)
	}
	m.board.End("the run has ended")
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
func (m *monitor) Poll(ctx context.Context, now consensus.Time, read func(estimates bool) []plan.PeerSample) {
	if m.wallClock && m.plan.Runtime == testnet.VirtualTime {
		m.awaitWallClock(ctx, now)
	}
	watched := m.board.Watched()
	recent := consensus.Duration(now-m.polled) < consensus.Second
	if !watched && (!m.wallClock || recent && m.plan.Runtime == testnet.Processes) {
		return
	}
	m.polled = now
	score := watched && m.wallClock && m.scorer.due()
	samples := read(score)
	m.latest = m.sample(now, samples)
	if score {
		m.scorer.start(samples)
	}
	m.board.Update(m.latest)
	m.unshown = false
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

// sample adds what the peers cannot tell: their names, their scores and the actions on them.
func (m *monitor) sample(now consensus.Time, samples []plan.PeerSample) dashboard.Sample {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.latest
	s.Time, s.Peers, s.Slowed = testnet.Seconds(now), nil, map[string]float64{}
	var scored map[int]map[string]observe.Number
	scored, s.Scored = m.scorer.latest()
	m.now = time.Duration(now)
	for v := range samples {
		p, row := &m.peers[v], samples[v].Row
		switch {
		case p.paused && !p.stopped:
			row.Status, row.Step, row.Links = observe.Paused, p.last.Step, p.last.Links
		case (p.stopped || row.Status == "") && p.last.Peer == "":
			continue // it has not joined yet
		case !p.stopped && row.Status == "":
			row = p.last
		case p.stopped || row.Status == plan.Stopped:
			row = observe.PeerState{Peer: row.Peer, Status: observe.Gone, Step: p.last.Step}
			if !p.stopped { // any other failure of a peer ends the run
				row.Warnings = []observe.Warn{{ID: "W104", Text: "training diverged, and the peer has stopped"}}
			}
		case row.Values != nil:
			maps.Copy(row.Values, scored[v])
		}
		row.Name, row.Self = m.plan.PeerName(v), false
		if p.last = row; p.factor != 0 && p.factor != 1 {
			s.Slowed[row.Peer] = p.factor
		}
		s.Peers = append(s.Peers, row)
	}
	return s
}

// Evaluated implements plan.Monitor.
func (m *monitor) Evaluated(e testnet.Moment) {
	m.latest.Model, m.latest.ModelTime = scores(m.scorer.task, e.Loss, e.Accuracy, e.RMSE), e.At
	m.unshown = true
}

// Applied implements plan.Monitor.
func (m *monitor) Applied(now consensus.Time, a testnet.Action) {
	m.record(a)
	text := string(a.Do)
	switch {
	case a.Do == testnet.Slow:
		text += fmt.Sprintf(" %gx", a.Factor)
	case a.Do == testnet.Attack:
		text += " " + string(a.Kind)
	case a.Do == testnet.Partition && a.Side == 0:
		text += " ends"
	case a.Do == testnet.Partition:
		text += fmt.Sprintf(", side %d", a.Side)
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
	case testnet.Kill, testnet.Leave, testnet.Finish:
		p.stopped, p.paused = true, false
	case testnet.Restart, testnet.Join:
		p.stopped = false
	case testnet.Attack, testnet.Partition, testnet.Relink:
	}
}
