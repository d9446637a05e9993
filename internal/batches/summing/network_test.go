package summing

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/stepcost"
	"github.com/starling-ml/starling/internal/floats"
)

const (
	testParts = 6
	testSteps = 30
	partTime  = protocol.Second / 10
)

// network runs machines whose messages are encoded, with trainers whose model counts the parts that it has applied.
type network struct {
	t      *testing.T
	random *rand.Rand
	now    protocol.Time
	agenda []action
	peers  []*testPeer
	pipes  map[[2]*testPeer]*pipe // by sender and receiver
	sized  bool                   // the parts are rows of unequal length
	early  func(bytes int) int    // how many of a gradient leave half-way through its task

	ballast     []byte            // follows the counts in each state
	pieceTime   protocol.Duration // of minPiece bytes of a state; 0: as for any message
	giveTime    protocol.Duration // in which a trainer gives its state
	damage      func(*Copy)       // changes the next piece
	closesLinks bool              // the machines may
	copied      int               // bytes of states
	notices     []Notice

	awaited     *trigger
	repetitions int // of a status that has not changed
}

type action struct {
	at protocol.Time
	do func()
}

type trigger struct {
	holds func() bool
	do    func()
}

type pipe struct {
	arrival protocol.Time
	status  Status // the last one
}

type testPeer struct {
	*Machine
	name    protocol.Peer
	offer   Offer
	head    Head
	counts  []float32         // by step and part
	offset  float32           // on its probe, until it loads a state
	delay   protocol.Duration // of its next task
	broken  bool              // its gradients are NaN
	moments bool              // see Begin
	origin  uint64            // of its first state
	dead    bool
	frozen  bool
	held    []func() // what waits for the end of its freeze
	actions map[Action]int
	wake    protocol.Time

	loading    protocol.Duration // before its first step
	evaluation protocol.Duration // after its next step
	everyStep  protocol.Duration // likewise, after each
	hasFailed  bool              // its trainer, while it gives its state
	pieces     []byte            // of a state, before Load
	restartsAt uint64            // after that step, once; 0: never
	isSeeded   bool              // it then begins with the same state as at first

	auditing

	divided   uint32        // see Submit.Division
	tasks     []Instruction // that it has been given
	onOutputs func(Outputs)

	call     protocol.Duration // the fixed time of a forward pass
	copying  protocol.Duration // that each task takes besides its work
	retracts bool              // it first sends a wrong gradient
	rate     float64           // of its uplink, in bytes per second; 0: no limit
	free     protocol.Time     // when that has sent all
	sent     int
	stepped  []protocol.Time // when it took each step
	bits     []gradient.Bits // of its sums
}

func newNetwork(t *testing.T, seed uint64, peers int, repeats bool) *network {
	t.Helper()
	n := &network{t: t, random: rand.New(rand.NewPCG(seed, 0)), pipes: map[[2]*testPeer]*pipe{}}
	n.early = n.random.IntN
	for i := range peers {
		name := protocol.Peer(fmt.Sprint("p", i))
		n.peers = append(n.peers, &testPeer{
			Machine: New(Config{Self: name, Forced: true}), name: name, actions: map[Action]int{}, wake: protocol.Never,
			offer:  Offer{Shape: shapeOf(2 * minChunk), MicroBatches: testParts, Repeats: repeats, Eager: !repeats},
			counts: make([]float32, testSteps*testParts), origin: 1,
		})
	}
	for i, p := range n.peers {
		n.step(p, n.viewOf(p))
		for _, q := range n.peers[:i] {
			n.link(p, q)
		}
		n.after(0, func() { n.load(p) })
	}
	return n
}

// load starts a peer's trainer.
func (n *network) load(p *testPeer) {
	if p.loading == 0 {
		n.begin(p, p.origin)
	} else {
		n.after(p.loading, func() { n.begin(p, p.origin) })
	}
}

func shapeOf(coded int) gradient.Shape { return gradient.Shape{Size: coded + testParts, Coded: coded} }

// withRows gives each step three micro-batches of two rows.
func (n *network) withRows() {
	n.sized = true
	for _, p := range n.peers {
		p.offer.MicroBatches, p.offer.Rows, p.offer.Splits = testParts/2, testParts, true
	}
}

const meanTokens = 10 // of a row, which then takes partTime

func (n *network) sizes(step uint64) *stepcost.Sizes {
	if !n.sized {
		return nil
	}
	s, random := &stepcost.Sizes{}, rand.New(rand.NewPCG(step, 1))
	for range testParts / 2 {
		a, b := 3+random.IntN(15), 3+random.IntN(15)
		s.Trimmed = append(s.Trimmed, a, b)
		s.Padded = append(s.Padded, max(a, b), max(a, b))
	}
	return s
}

func (n *network) viewOf(p *testPeer) View {
	v := View{Training: true}
	for _, q := range filter(n.peers, func(q *testPeer) bool { return q != p }) {
		v.Peers = append(v.Peers, q.name)
	}
	return v
}

func (n *network) after(wait protocol.Duration, do func()) {
	at := n.now.Add(wait)
	i := sort.Search(len(n.agenda), func(i int) bool { return n.agenda[i].at > at })
	n.agenda = slices.Insert(n.agenda, i, action{at, do})
}

func (n *network) upTo(limit protocol.Duration) protocol.Duration {
	return limit.Times(n.random.Float64())
}

// run returns when nothing is left to do, or after an hour, because peers that are stuck repeat their statuses.
func (n *network) run() {
	for len(n.agenda) > 0 && n.now < protocol.Time(3600*protocol.Second) {
		next := n.agenda[0]
		n.agenda = n.agenda[1:]
		n.now = next.at
		next.do()
		if w := n.awaited; w != nil && w.holds() {
			n.awaited = nil
			w.do()
		}
	}
}

// when runs do after the first action after which a condition holds. It replaces any earlier condition.
func (n *network) when(holds func() bool, do func()) { n.awaited = &trigger{holds, do} }

func (n *network) link(p, q *testPeer) {
	if !p.dead && !q.dead {
		n.pipes[[2]*testPeer{p, q}], n.pipes[[2]*testPeer{q, p}] = &pipe{}, &pipe{}
		n.step(p, Linked{Peer: q.name})
		n.step(q, Linked{Peer: p.name})
	}
}

// cut loses the messages under way. Each end notices that at a time of its own.
func (n *network) cut(p, q *testPeer) {
	for _, ends := range [][2]*testPeer{{p, q}, {q, p}} {
		delete(n.pipes, ends)
		n.after(n.upTo(partTime), func() {
			if n.pipes[ends] == nil {
				n.step(ends[0], Unlinked{Peer: ends[1].name})
			}
		})
	}
}

// forget takes some peers out of a peer's view for a while. They open new links at once, and send their statuses.
func (n *network) forget(p *testPeer, length protocol.Duration, others ...*testPeer) {
	whole, view, closedLinks := p.view, p.view, n.closesLinks
	for _, q := range others {
		view.Peers = filter(view.Peers, func(name protocol.Peer) bool { return name != q.name })
	}
	n.closesLinks = true
	n.stepNow(p, view)
	n.closesLinks = closedLinks
	for _, q := range others {
		n.link(p, q)
	}
	n.after(length, func() { n.step(p, whole) })
}

func (n *network) kill(p *testPeer) {
	p.dead = true
	for _, q := range n.peers {
		n.cut(p, q)
	}
}

// freeze stops a peer's agent and trainer. Its links stay up.
func (n *network) freeze(p *testPeer, length protocol.Duration) {
	if p.frozen {
		return
	}
	p.frozen = true
	n.after(length, p.thaw)
}

// drawFaults schedules random faults that begin within some time. The first peer survives them.
func (n *network) drawFaults(count int, within, longest protocol.Duration) {
	for range count {
		pair := n.random.Perm(len(n.peers))
		p, q, length := n.peers[pair[0]], n.peers[pair[1]], n.upTo(n.upTo(longest))
		fault := []func(){
			func() { n.cut(p, q); n.after(length, func() { n.link(p, q) }) },
			func() { n.cut(p, q); n.link(p, q) },
			func() { p.delay = length },
			func() { n.freeze(p, length) },
			func() { n.kill(n.peers[max(pair[0], 1)]) },
			func() {
				if keepsOne := len(p.view.Peers) > 1; keepsOne && len(p.view.Peers) == len(n.peers)-1 && !p.frozen {
					n.forget(p, length, q)
				}
			},
		}[n.random.IntN(6)]
		n.after(n.upTo(within), fault)
	}
}

func (p *testPeer) thaw() {
	held := p.held
	p.frozen, p.held = false, nil
	for _, do := range held {
		do()
	}
}

func (p *testPeer) whenAwake(do func()) {
	if p.frozen {
		p.held = append(p.held, do)
	} else {
		do()
	}
}

func (n *network) step(p *testPeer, ev Event) { p.whenAwake(func() { n.stepNow(p, ev) }) }

func (n *network) stepNow(p *testPeer, ev Event) {
	if p.dead {
		return
	}
	for _, effect := range p.Step(n.now, ev) {
		switch e := effect.(type) {
		case Send:
			n.send(p, n.peers[e.To[1]-'0'], e.Message)
		case Outputs:
			n.after(0, func() { p.onOutputs(e) })
		case Instruction:
			if e.Action == Train {
				p.tasks = append(p.tasks, e)
			}
			n.after(0, func() { p.whenAwake(func() { n.obey(p, e) }) })
		case Disconnect:
			if n.cut(p, n.peers[e.Peer[1]-'0']); !n.closesLinks {
				n.t.Errorf("%s has closed its link to %s", p.name, e.Peer)
			}
		case Notice:
			n.notices = append(n.notices, e)
		}
	}
	if pieces, offset, _ := p.TakePieces(); pieces != nil {
		n.after(0, func() { p.whenAwake(func() { p.pieces = append(p.pieces[:offset], slices.Concat(pieces...)...) }) })
	}
	if at := p.Wake(); at < p.wake {
		p.wake = at
		n.after(at.Sub(n.now), func() {
			if p.wake == at {
				p.wake = protocol.Never
				n.step(p, Wake{})
			}
		})
	}
}

func newBytes(size int) []byte { return make([]byte, size) }

func (n *network) send(p, q *testPeer, m Message) {
	var encoded bytes.Buffer
	_ = Write(&encoded, m) // Read fails too
	decoded, err := Read(&encoded, newBytes)
	if err != nil {
		n.t.Fatalf("%+v: %v", m, err)
	}
	ends := [2]*testPeer{p, q}
	if l := n.pipes[ends]; l != nil {
		if status, ok := m.(Status); ok {
			if status == l.status {
				n.repetitions++
			}
			l.status = status
		} else if !slices.Contains(items(l.status.Links), q.self.id) {
			n.t.Errorf("%s ignores the %T of %s, which comes before a status that lists their link", q.name, m, p.name)
		}
		if c, ok := decoded.(Copy); ok && n.pieceTime > 0 {
			decoded = n.sendPiece(l, c)
		} else {
			l.arrival = max(l.arrival, n.arrival(p, PayloadSize(m)))
		}
		arrive := func() {
			if n.pipes[ends] != l {
				return
			}
			if n.step(q, Received{From: p.name, Message: decoded}); IsBulk(m) {
				n.step(p, Sent{To: q.name})
			}
		}
		n.after(l.arrival.Sub(n.now), func() { p.whenAwake(arrive) }) // a freeze also stops what it has yet to write
	}
}

func (n *network) sendPiece(l *pipe, c Copy) Copy {
	l.arrival = max(l.arrival, n.now).Add(n.pieceTime.Times(float64(len(c.Data)) / minPiece))
	n.copied += len(c.Data)
	if n.damage != nil {
		n.damage(&c)
		n.damage = nil
	}
	return c
}

func (n *network) arrival(from *testPeer, size int) protocol.Time {
	from.sent += size
	if from.rate == 0 {
		return n.now.Add(n.upTo(partTime / 4))
	}
	from.free = max(from.free, n.now).Add(protocol.Second.Times(float64(size) / from.rate))
	return from.free
}

func (n *network) begin(p *testPeer, origin uint64) {
	if p.head.Step == testSteps {
		n.step(p, Detach{})
		return
	}
	probe := &Probe{Weights: []float32{1 + p.offset}, Tolerance: float32Tolerance}
	n.step(p, Begin{
		Offer: p.offer, Step: p.head.Step, Depth: p.head.Depth, Probe: probe, Origin: origin, Sizes: n.sizes(p.head.Step),
		Copies: p.copying, Moments: p.moments,
	})
}

func (n *network) obey(p *testPeer, i Instruction) {
	switch p.actions[i.Action]++; i.Action {
	case Train:
		n.audit(p, i, func() { n.train(p, i) })
		return
	case Stop:
		p.stopped = i.Why
		return
	case Apply:
		p.record = *i.Record
		sum := make([]float32, p.offer.Size)
		copy(floats.Bytes(sum), p.recode(slices.Concat(i.Sum...), i.Bits, gradient.Exact))
		p.bits = append(p.bits, i.Bits)
		counts := sum[len(sum)-testParts:]
		isRounded := func(coded, count float32) bool { return float32(math.Round(float64(coded))) == count }
		if !p.broken && !slices.EqualFunc(sum[:testParts], counts, isRounded) {
			n.t.Errorf("the chunks of step %d at %s are of different sums", p.head.Step, p.name)
		}
		copy(p.counts[p.head.Step*testParts:], counts)
	case Load:
		state := append(p.pieces[:i.Offset], slices.Concat(i.State...)...)
		if counted, _ := binary.Decode(state, binary.LittleEndian, p.counts); !bytes.Equal(state[counted:], n.ballast) {
			n.t.Errorf("%s has loaded a damaged state", p.name)
		}
		p.offset = 0
	case Alone:
		if i.Steps > 0 {
			n.trainAlone(p)
		}
		return
	case Describe:
		n.begin(p, 1)
		return
	default:
		return
	}
	p.stepped = append(p.stepped, n.now)
	if p.head = i.Head; i.Give {
		state := bytes.NewReader(slices.Concat(floats.Bytes(p.counts), n.ballast))
		n.give(p, EmptyGive(state.Len()), state)
	} else {
		n.endStep(p)
	}
}

// give passes a state in a few portions.
func (n *network) give(p *testPeer, g Give, state *bytes.Reader) {
	const portions = 5
	_ = g.Extend(state, int(g.Bytes())/portions+1) // a buffer does not fail
	switch n.step(p, g); {
	case p.hasFailed:
	case g.IsComplete():
		n.endStep(p)
	default:
		n.after(n.giveTime/portions, func() { n.give(p, g, state) })
	}
}

func (n *network) endStep(p *testPeer) {
	if p.restartsAt > 0 && p.head.Step >= p.restartsAt {
		p.restartsAt = 0
		n.restart(p)
		return
	}
	n.after(p.evaluation+p.everyStep+n.upTo(partTime/10), func() { n.begin(p, 0) })
	p.evaluation = 0
}

func (p *testPeer) recode(data []byte, from, to gradient.Bits) []byte {
	return new(gradient.Adder).Add(p.offer.Shape, []gradient.Vector{{Bits: from, Data: data}}, to).Data
}

func (n *network) work(p *testPeer, i Instruction) (work protocol.Duration) {
	if i.Calls == nil {
		return (partTime + n.upTo(partTime/4)).Times(float64(i.Task.Count))
	}
	sizes := n.sizes(p.head.Step)
	for _, rows := range i.Calls {
		width := sizes.Padded[rows[0]]
		if i.Trims {
			width = max(sizes.Trimmed[rows[0]], sizes.Trimmed[rows[len(rows)-1]])
		}
		work += p.call + partTime.Times(float64(width*len(rows))/meanTokens)
	}
	return work
}

// train sends a part of the gradient half-way through the task.
func (n *network) train(p *testPeer, i Instruction) {
	value := float32(1)
	if p.broken {
		value = float32(math.NaN())
	}
	values, parts := make([]float32, p.offer.Size), slices.Concat(i.Calls...)
	if i.Calls == nil {
		parts = stepcost.Rows(nil, i.Task.First, i.Task.Count)
	}
	for _, part := range parts {
		values[part] = value
		values[p.offer.Coded+part] = value
	}
	p.miscalculate(values)
	data := p.recode(floats.Bytes(values), gradient.Exact, i.Bits)
	early := n.early(len(data))
	submit := Submit{Data: data[early:], Work: n.work(p, i), Faulty: p.broken, Repeats: p.offer.Repeats}
	submit.Division = p.divided
	submit.Batch = p.batch
	if p.retracts {
		n.step(p, Part{Data: make([]byte, len(data)-1)})
	}
	n.after(submit.Work/2, func() { n.step(p, Part{Data: data[:early], Again: p.retracts}) })
	n.after(submit.Work+p.copying+p.delay, func() { n.step(p, submit) })
	p.delay = 0
	if p.isUntimed {
		submit.Work = 0
	}
}

// requireMissed checks that all peers that live have ended, with no part twice and at most some missing.
func (n *network) requireMissed(limit int) {
	n.t.Helper()
	for _, p := range n.peers {
		missed := len(filter(p.counts, func(c float32) bool { return c != 1 }))
		if !p.dead && (p.head.Step != testSteps || missed > limit || !(slices.Max(p.counts) <= 1)) {
			n.t.Errorf("%s ends at step %d without %d parts: %+v", p.name, p.head.Step, missed, p.self.Status)
		}
	}
}
