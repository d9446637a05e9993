package exchange

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
)

const (
	ms     = protocol.Second / 1000
	second = protocol.Second
)

// network drives machines in place, as the agent does: other events arrive between Access and Accessed.
type network struct {
	t       *testing.T
	now     protocol.Time
	timers  []timer // by time
	peers   []*peer
	latency protocol.Duration
	// lose reports whether a message is lost. It may also change the message.
	lose func(from, to *peer, f *protocol.Fragment) bool
}

type timer struct {
	at protocol.Time
	do func()
}

type peer struct {
	*Machine
	net    *network
	setup  Config
	store  *fragment.Store
	x      []float32
	twin   *Vector // if not nil, it gets the same events, and turns take no time
	wakeAt protocol.Time

	step, taskTime protocol.Duration
	drift          float32 // added to every parameter by a block
	rate           float64 // of the uplink in bytes per second; 0: unlimited
	linkFree       protocol.Time
	busy           bool // every task during a block fails
	readable       bool // during its blocks
	released       bool // it does not say that it accepts compact messages
	deaf           bool // never reads a message with data

	log          []protocol.Effect // without Send
	paused       protocol.Duration
	sent, unread int // bytes
}

func graphOf(t *testing.T, kind string, n int) *topology.Graph {
	t.Helper()
	if kind != "hypercube" {
		g, err := topology.Generate(topology.Spec{Graph: kind, N: n})
		if err != nil {
			t.Fatal(err)
		}
		return g
	}
	g := topology.New(n)
	for u := range n {
		for bit := 1; bit < n; bit *= 2 {
			if u&bit != 0 {
				continue
			}
			if err := g.Add(u, u|bit, 1); err != nil {
				t.Fatal(err)
			}
		}
	}
	return g
}

// newNetwork returns peers whose parameters are 1 plus independent noise. The options run before a peer starts.
func newNetwork(t *testing.T, kind string, n int, options ...func(int, *peer)) *network {
	t.Helper()
	w, members := &network{t: t, latency: ms}, protocol.Rewired{Graph: graphOf(t, kind, n)}
	for i := range n {
		members.Members = append(members.Members, protocol.Peer(fmt.Sprintf("p%02d", i)))
	}
	for i, name := range members.Members {
		p := &peer{net: w, step: 100*ms + protocol.Duration(i)*ms/7, taskTime: ms / 20, setup: Config{
			Self: name, Membership: members, Connected: members.Members, Params: 2000, Seed: 1, LocalSteps: 1, RateCap: 8,
		}}
		for _, option := range options {
			option(i, p)
		}
		p.Machine, p.store = New(p.setup), fragment.NewStore(p.setup.Params)
		for r := rand.New(rand.NewPCG(1, uint64(i))); len(p.x) < p.setup.Params; {
			p.x = append(p.x, 1+float32(0.01*r.NormFloat64()))
		}
		w.peers = append(w.peers, p)
		p.after(0, protocol.Wake{})
	}
	return w
}

func joining(_ int, p *peer)  { p.setup.Join = true }
func learning(_ int, p *peer) { p.drift = 1e-3 }

func (w *network) after(d protocol.Duration, do func()) {
	at := w.now.Add(d)
	i := sort.Search(len(w.timers), func(i int) bool { return w.timers[i].at > at })
	w.timers = slices.Insert(w.timers, i, timer{at, do})
}

func (w *network) run(d protocol.Duration) {
	end := w.now.Add(d)
	for len(w.timers) > 0 && w.timers[0].at <= end {
		next := w.timers[0]
		w.now, w.timers = next.at, w.timers[1:]
		next.do()
	}
	w.now = end
}

func (w *network) until(limit protocol.Duration, what string, done func() bool) {
	w.t.Helper()
	for end := w.now.Add(limit); !done(); w.run(ms / 40) {
		if w.now > end {
			w.t.Fatalf("no %s within %v", what, limit)
		}
	}
}

func (p *peer) after(d protocol.Duration, ev protocol.Event) { p.net.after(d, func() { p.handle(ev) }) }

func (p *peer) handle(ev protocol.Event) []protocol.Effect {
	if p.stopped {
		return nil
	}
	if _, accessed := ev.(protocol.Accessed); p.twin != nil && !accessed {
		p.twin.Step(p.net.now, ev)
	}
	effects := slices.Clone(p.Step(p.net.now, ev))
	if p.started && !p.stopped && p.phase == protocol.PhaseTraining && p.inFlight == p.turn.open() &&
		!(p.inFlight && p.turn.overlapped) {
		p.net.t.Fatalf("after %v, %s must have either a block or a turn in flight", ev, p.setup.Self)
	}
	for _, e := range effects {
		p.carryOut(e)
	}
	if at := p.Wake(); p.stopped {
		p.net.after(p.net.latency, func() { p.link(false) })
	} else if at != p.wakeAt {
		p.wakeAt = at
		p.after(at.Sub(p.net.now), protocol.Wake{})
	}
	return effects
}

func (p *peer) carryOut(effect protocol.Effect) {
	switch e := effect.(type) {
	case protocol.Send:
		p.transmit(p.net.peers[slices.Index(p.setup.Membership.Members, e.To)], e.Message.(protocol.Fragment))
		return
	case protocol.Train:
		p.net.after(p.step, func() { p.train(e.Block) })
	case protocol.Access:
		done := protocol.Accessed{Number: e.Number}
		if e.Overlaps && p.busy {
			done.Outcomes = slices.Repeat([]protocol.Outcome{{Fault: protocol.FaultBusy}}, len(e.Tasks))
		} else {
			done, _ = p.store.Run(fragment.Vector(p.x), e)
		}
		if p.twin != nil {
			p.handle(done)
			break
		}
		took := p.taskTime * protocol.Duration(len(e.Tasks))
		if e.Overlaps {
			p.after(took, done)
			break
		}
		p.paused += took
		p.after(took, done)
		p.after(took, protocol.MixTook{Duration: took})
	}
	p.log = append(p.log, effect)
}

func (p *peer) train(block uint64) {
	done := protocol.Trained{Block: block, Steps: 1, Loss: 1, Device: protocol.Device{Readable: p.readable}}
	if p.setup.Clocked {
		done.Advance = 1
	}
	if p.inFlight && p.block == block {
		shift(p.x, p.drift)
	}
	if p.twin != nil {
		done.Params = slices.Clone(p.twin.Params())
		shift(done.Params, p.drift)
	}
	p.handle(done)
}

func (p *peer) transmit(to *peer, f protocol.Fragment) {
	w, delay := p.net, p.net.latency
	f.Compact = f.Compact && (f.Kind != protocol.FragmentStatus || !p.released)
	lost := w.lose != nil && w.lose(p, to, &f)
	if f.Kind.HasData() {
		if p.sent += len(f.Data); to.deaf {
			p.unread += len(f.Data)
			return
		}
		if p.rate > 0 {
			p.linkFree = max(p.linkFree, w.now).Add(second.Times(float64(len(f.Data)) / p.rate))
			delay += p.linkFree.Sub(w.now)
		}
		if lost {
			p.after(delay, protocol.SendFailed{To: to.setup.Self, Seq: f.Seq})
		} else {
			p.after(delay, protocol.Sent{To: to.setup.Self, Seq: f.Seq})
		}
	}
	if !lost {
		to.after(delay, protocol.Received{From: p.setup.Self, Message: f})
	}
}

// link brings all links of p up or down.
func (p *peer) link(up bool) {
	for _, q := range p.net.peers {
		if up {
			p.handle(protocol.Joined{Peer: q.setup.Self})
			q.handle(protocol.Joined{Peer: p.setup.Self})
		} else {
			p.handle(protocol.Left{Peer: q.setup.Self})
			q.handle(protocol.Left{Peer: p.setup.Self})
		}
	}
}

// pause makes the next block of p take d, and runs until that block has begun.
func (p *peer) pause(d protocol.Duration) {
	usual, block := p.step, p.block
	p.step = d
	p.net.until(2*usual, "next block", func() bool { return p.block > block })
	p.step = usual
}

func losing(kind protocol.FragmentKind) func(_, _ *peer, f *protocol.Fragment) bool {
	return func(_, _ *peer, f *protocol.Fragment) bool { return f.Kind == kind }
}

func only[E protocol.Effect](effects []protocol.Effect) (all []E) {
	for _, effect := range effects {
		if e, ok := effect.(E); ok {
			all = append(all, e)
		}
	}
	return all
}

func shift(x []float32, by float32) {
	for i := range x {
		x[i] += by
	}
}

// progress returns the number of blocks of learning that the parameters contain.
func (p *peer) progress() (blocks float64) {
	for _, v := range p.x {
		blocks += float64(v-1) / 1e-3 / float64(len(p.x))
	}
	return blocks
}

func (w *network) mean() []float64 {
	mean := make([]float64, len(w.peers[0].x))
	for _, p := range w.peers {
		for i, v := range p.x {
			mean[i] += float64(v) / float64(len(w.peers))
		}
	}
	return mean
}

// variance returns the variance between the peers, relative to that of the initial noise.
func (w *network) variance() (sum float64) {
	mean := w.mean()
	for _, p := range w.peers {
		for i, v := range p.x {
			sum += (float64(v) - mean[i]) * (float64(v) - mean[i])
		}
	}
	return sum / 1e-4 / float64(len(mean)*(len(w.peers)-1))
}

func within(t *testing.T, what string, got, low, high float64) {
	t.Helper()
	if t.Logf("%s: %.4g", what, got); !(got >= low && got <= high) {
		t.Errorf("%s is %.4g, want %.4g to %.4g", what, got, low, high)
	}
}
