package observe

import (
	"math"
	"sync"

	"github.com/starling-ml/starling/consensus"
)

var nan = math.NaN()

// MeterConfig configures a Meter. All fields except Source are optional.
type MeterConfig struct {
	Source  Source
	Sink    Sink     // the event log
	Metrics *Metrics // Prometheus
	// Window is the length of a window; 0: one second.
	Window consensus.Duration
}

// Meter receives all events of a peer, and updates the event log, the metrics and the State. It takes the time from its
// callers, so it works with any clock. It is safe for concurrent use.
type Meter struct {
	config MeterConfig

	mu       sync.Mutex
	window   tally
	state    State
	activity activity
	sharing  map[string]Sharing
	warnings map[string]*warning
	sent     uint64 // totals
	received uint64
}

// NewMeter returns a meter at time 0.
func NewMeter(config MeterConfig) *Meter {
	if config.Window <= 0 {
		config.Window = consensus.Second
	}
	return &Meter{
		config:   config,
		state:    newState(config.Source),
		warnings: map[string]*warning{},
	}
}

// Effect records an effect of the core. took is the duration of the Step call that returned it.
func (m *Meter) Effect(now consensus.Time, effect consensus.Effect, took consensus.Duration) {
	if body := FromEffect(effect, took); body != nil {
		m.Emit(now, body)
	}
}

// Emit records an event that is not an effect of the core.
func (m *Meter) Emit(now consensus.Time, body Body) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tick(now)
	m.emit(now, body)
}

// Traffic sets the total numbers of bytes sent and received.
func (m *Meter) Traffic(sent, received uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sent, m.received = sent, received
	m.state.SentBytes, m.state.ReceivedBytes = sent, received
	if m.config.Metrics != nil {
		m.config.Metrics.traffic(sent, received)
	}
}

// Tick closes the current window if it has expired. Emit also does so; a driver calls Tick when there are no events.
func (m *Meter) Tick(now consensus.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tick(now)
}

// Flush closes the current window even if it has not expired, so that the windows cover the whole run.
func (m *Meter) Flush(now consensus.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now > m.window.start {
		m.emit(now, m.window.close(now, m.sent, m.received))
	}
}

func (m *Meter) tick(now consensus.Time) {
	if consensus.Duration(now-m.window.start) >= m.config.Window {
		m.emit(now, m.window.close(now, m.sent, m.received))
	}
}

func (m *Meter) emit(now consensus.Time, body Body) {
	m.window.add(body)
	m.state.add(now, body)
	m.activity.add(now, body)
	if m.config.Metrics != nil {
		m.config.Metrics.add(body)
	}
	if m.config.Sink != nil {
		m.config.Sink.Emit(now, body)
	}
}

// UpdatePeer calls change with the row of a peer, so that a driver can add what it knows about that peer.
func (m *Meter) UpdatePeer(peer string, change func(row *PeerState)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(m.state.Row(peer))
}

// State returns a snapshot of the state at now.
func (m *Meter) State(now consensus.Time) State {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.at(now)
}

// Own returns the row of the meter's own peer.
func (m *Meter) Own(now consensus.Time) PeerState {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &m.state
	return PeerState{
		Peer: s.Peer, Name: s.Name, Status: s.Status, Self: true, Step: s.Step, StepTime: s.StepTime,
		Details: m.activity.details(now, s),
	}
}
