package gossip

import (
	"math"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// The flood limit lets a neighbour send at most maxRateRatio times as fast as this peer does. Beyond that only its
// newest estimates are useful, and its outbox keeps those. The limit delays reads; it drops nothing.
// It does not count the bytes of requested data.
const (
	maxRateRatio = 100.0
	// minAllowedRate, in units per second, applies when this peer sends little, as during evaluation.
	minAllowedRate = 2000.0
	// rateHalfLife is the half-life of the measured peak rate.
	rateHalfLife = time.Minute
	// rateWindow is the measurement interval. It is short so that an equally fast neighbour is not delayed at
	// start-up.
	rateWindow = 100 * time.Millisecond
)

// units returns the cost of a packet: one, plus one per 64 KiB.
func units(bytes int) int { return 1 + bytes>>16 }

// peakRate is the decaying maximum of this peer's send rate on any link.
type peakRate struct {
	mu    sync.Mutex
	value float64 // units per second
	at    time.Time
}

// observe records the send rate of one link.
func (p *peakRate) observe(perSecond float64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.value, p.at = max(p.valueAt(now), perSecond), now
}

func (p *peakRate) valueAt(now time.Time) float64 {
	return p.value * math.Exp2(-now.Sub(p.at).Seconds()/rateHalfLife.Seconds())
}

// allowed returns how many units per second a neighbour may send.
func (p *peakRate) allowed(now time.Time) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(minAllowedRate, maxRateRatio*p.valueAt(now))
}

// meter measures the send rate of a stream, or limits its receive rate.
type meter struct {
	peak *peakRate

	sent  int // units since start
	start time.Time

	limiter *rate.Limiter
}

func newMeter(p *peakRate) *meter {
	return &meter{peak: p, start: time.Now(), limiter: rate.NewLimiter(minAllowedRate, minAllowedRate)}
}

// send counts a sent packet and updates the peak once per rateWindow.
func (m *meter) send(bytes int, now time.Time) {
	m.sent += units(bytes)
	if passed := now.Sub(m.start); passed >= rateWindow {
		m.peak.observe(float64(m.sent)/passed.Seconds(), now)
		m.sent, m.start = 0, now
	}
}

// receive counts a received packet and returns the delay before the next read.
func (m *meter) receive(bytes int, now time.Time) time.Duration {
	allowed := m.peak.allowed(now)
	m.limiter.SetLimitAt(now, rate.Limit(allowed))
	m.limiter.SetBurstAt(now, int(allowed))
	return m.limiter.ReserveN(now, min(units(bytes), int(allowed))).DelayFrom(now)
}

// throttle delays the next read if the neighbour exceeds the flood limit.
func (s *session) throttle(m *meter, bytes int) {
	if wait := m.receive(bytes, time.Now()); wait > 0 {
		s.link.mesh.admission.ReportRate(s.link.id, "sends more than a hundred times as fast as this peer: reads are delayed")
		s.sleep(wait)
	}
}

// requests counts, by kind, the fragments with data that this peer has requested on a link and not yet received.
type requests struct {
	mu   sync.Mutex
	open [protocol.FragmentMissing + 1]int
}

// requestedBy maps the kind of a request to the kind of its reply.
var requestedBy = map[protocol.FragmentKind]protocol.FragmentKind{
	protocol.FragmentAccept:  protocol.FragmentAsk,
	protocol.FragmentAsk:     protocol.FragmentAnswer,
	protocol.FragmentFetch:   protocol.FragmentPart,
	protocol.FragmentMissing: protocol.FragmentPart,
}

// add records a sent message if it is a request. The count is capped, because some requests get no reply.
func (r *requests) add(sent consensus.Message) {
	f, _ := sent.(consensus.Fragment)
	if reply, ok := requestedBy[f.Kind]; ok {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.open[reply] = min(r.open[reply]+1, protocol.MaxFragments)
	}
}

// take closes a request that a received message answers, and reports whether there was one.
func (r *requests) take(received consensus.Message) bool {
	f, _ := received.(consensus.Fragment)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open[f.Kind] == 0 {
		return false
	}
	r.open[f.Kind]--
	return true
}
