package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

// fragmentCopier copies a final model in parts, as a joining peer of recipe trickle does. A copy that is interrupted
// leaves fragments of two final averages, which differ little.
type fragmentCopier struct {
	layout fragment.Layout
	store  *fragment.Store // for ending.model; nil in place

	asked   []bool // by fragment: requested from agreement.wants and not received
	next    int    // fragment to request
	written int

	queue  []part // not begun
	open   []part // of the Access in flight
	number uint64 // of that Access
}

// part is a fragment to read for a neighbour or, with data, to write.
type part struct {
	peer  consensus.Peer
	hash  uint64
	index int
	data  []byte
}

const (
	// copyWindow is the size of the parts that one peer requests ahead.
	copyWindow = 8 << 20
	// firstAccess keeps the numbers of the copier's accesses apart from the recipe's.
	firstAccess = 1 << 62
	// maxPartGrowth bounds the magnitude of a part, relative to this peer's values.
	maxPartGrowth = 1e4
)

func newFragmentCopier(m *Machine, e *ending) *fragmentCopier {
	size := len(e.model) + m.config.InPlace
	c := &fragmentCopier{layout: fragment.NewLayout(size), number: firstAccess}
	if c.asked = make([]bool, c.layout.Count); e.model != nil {
		e.model, c.store = vec.Clone(e.model), fragment.NewStore(size)
	}
	return c
}

// hash depends only on the peer, because two peers never end with the same bits.
func (*fragmentCopier) hash(m *Machine, _ *ending) uint64 {
	return seed.Derive(0, string(m.config.Self))
}

func (c *fragmentCopier) window() int { return max(copyWindow/(4*c.layout.Size), 2) }

// request also withdraws this peer's offer, because its model is about to change.
func (c *fragmentCopier) request(a *agreement) {
	clear(c.asked)
	a.source, a.hash, c.next, c.written, c.queue = "", 0, 0, 0, nil
	for i := range c.open {
		c.open[i].peer = "" // its outcome no longer counts
	}
}

func (c *fragmentCopier) handle(m *Machine, a *agreement, ev consensus.Event) bool {
	switch e := ev.(type) {
	case consensus.Accessed:
		if e.Number == c.number && len(e.Outcomes) == len(c.open) {
			c.complete(m, a, e.Outcomes)
		}
		return e.Number == c.number
	case consensus.Received:
		if f, ok := e.Message.(consensus.Fragment); ok && f.Index >= 0 && f.Index < c.layout.Count {
			return c.receive(a, part{e.From, f.ID, f.Index, f.Data}, f.Kind)
		}
	}
	return false
}

func (c *fragmentCopier) receive(a *agreement, p part, kind protocol.FragmentKind) bool {
	queued := slices.ContainsFunc(c.queue, func(q part) bool { return q.peer == p.peer && q.index == p.index })
	wanted := p.peer == a.wants && p.hash == a.wanted.hash
	switch {
	case kind == protocol.FragmentFetch && a.source != "" && p.hash == a.hash && !queued:
		p.data = nil
	case kind == protocol.FragmentPart && wanted && c.asked[p.index] && p.data != nil:
		c.asked[p.index] = false
	default:
		return false
	}
	c.queue = append(c.queue, p)
	return true
}

func (c *fragmentCopier) advance(m *Machine, a *agreement) bool {
	if len(c.open) == 0 && len(c.queue) > 0 {
		c.access(m, a)
	}
	for ; a.wants != "" && c.next < min(c.written+c.window(), c.layout.Count); c.next++ {
		c.asked[c.next] = true
		c.send(m, a.wants, consensus.Fragment{Kind: protocol.FragmentFetch, ID: a.wanted.hash, Index: c.next})
	}
	return len(c.open) > 0
}

// access reads and writes the queued parts, or asks the driver to.
func (c *fragmentCopier) access(m *Machine, a *agreement) {
	c.open, c.queue, c.number = c.queue, nil, c.number+1
	access := consensus.Access{Number: c.number}
	for _, p := range c.open {
		task := protocol.Task{Op: protocol.OpRead, Index: p.index}
		if p.data != nil {
			task.Op, task.Data, task.Limit = protocol.OpWrite, p.data, maxPartGrowth
		}
		access.Tasks = append(access.Tasks, task)
	}
	if c.store == nil {
		m.emit(access)
		return
	}
	done, _ := c.store.Run(fragment.Vector(m.ending.model), access) // a vector has no errors
	c.complete(m, a, done.Outcomes)
}

// complete handles the outcomes of the open parts. A fault ends the agreement, because the copy cannot succeed.
func (c *fragmentCopier) complete(m *Machine, a *agreement, outcomes []protocol.Outcome) {
	for i, p := range c.open {
		switch out := outcomes[i]; {
		case p.peer == "":
		case out.Fault != 0:
			m.ending.hurried = true
		case p.data == nil:
			c.send(m, p.peer, consensus.Fragment{Kind: protocol.FragmentPart, ID: p.hash, Index: p.index, Data: out.Data})
		default:
			c.written, a.progress = c.written+1, m.now
		}
	}
	if c.open = nil; a.wants != "" && c.written == c.layout.Count {
		a.adopt(m, a.wanted)
	}
}

func (*fragmentCopier) send(m *Machine, to consensus.Peer, f consensus.Fragment) {
	f.Phase, f.Round, f.Steps = protocol.PhaseFinishing, m.Round(), m.Steps()
	if f.Kind.HasData() {
		m.lastSeq++
		f.Seq = m.lastSeq
	}
	m.emit(consensus.Send{To: to, Message: f})
}
