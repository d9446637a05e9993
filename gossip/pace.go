package gossip

import (
	"math"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// What a neighbour may send follows from the pace of the run, for which this peer's own sending stands: a
// neighbour that sends surplus times as much is of use for its newest estimates alone, which an outbox that
// waits keeps anyway. Nobody is refused for it; the rest is read later.
const (
	maxRateRatio = 100.0
	// leastPace, in units a second, is always allowed: a peer that evaluates, or waits, sends nothing itself.
	minAllowedRate = 2000.0
	// rateHalfLife is the time in which a pace that is not kept up is forgotten by half.
	rateHalfLife = time.Minute
	// rateWindow is short enough that a neighbour as fast as this peer is not held up when both begin.
	rateWindow = 100 * time.Millisecond
)

// units is what a packet counts: one, and one for every chunk of it.
func units(bytes int) int { return 1 + bytes>>16 }

// peakRate measures what this peer sends to its busiest neighbour in a second.
type peakRate struct {
	mu    sync.Mutex
	value float64 // units a second
	at    time.Time
}

// observe takes the rate of one link.
func (p *peakRate) observe(perSecond float64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.value, p.at = max(p.valueAt(now), perSecond), now
}

func (p *peakRate) valueAt(now time.Time) float64 {
	return p.value * math.Exp2(-now.Sub(p.at).Seconds()/rateHalfLife.Seconds())
}

// allowed is how many units a neighbour may send in a second.
func (p *peakRate) allowed(now time.Time) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(minAllowedRate, maxRateRatio*p.valueAt(now))
}

// meter is one direction of one session: it measures what is sent, or holds up what comes.
type meter struct {
	peak *peakRate

	sent  int // units since began
	start time.Time

	limiter *rate.Limiter
}

func newMeter(p *peakRate) *meter {
	return &meter{peak: p, start: time.Now(), limiter: rate.NewLimiter(minAllowedRate, minAllowedRate)}
}

// send counts a packet, and notes the rate once in a while.
func (m *meter) send(bytes int, now time.Time) {
	m.sent += units(bytes)
	if passed := now.Sub(m.start); passed >= rateWindow {
		m.peak.observe(float64(m.sent)/passed.Seconds(), now)
		m.sent, m.start = 0, now
	}
}

// receive returns how long reading has to wait after a packet.
func (m *meter) receive(bytes int, now time.Time) time.Duration {
	allowed := m.peak.allowed(now)
	m.limiter.SetLimitAt(now, rate.Limit(allowed))
	m.limiter.SetBurstAt(now, int(allowed))
	return m.limiter.ReserveN(now, min(units(bytes), int(allowed))).DelayFrom(now)
}

// throttle waits before the next packet of a neighbour that sends more than the run needs.
func (s *session) throttle(m *meter, bytes int) {
	now := time.Now()
	wait := m.receive(bytes, now)
	if wait <= 0 {
		return
	}
	s.link.mesh.admission.ReportRate(s.link.id, "sends more than a hundred times as fast as this peer: the rest is read later")
	transport.Sleep(s.link.ctx, wait, s.done)
}
