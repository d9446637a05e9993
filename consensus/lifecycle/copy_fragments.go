package lifecycle

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

// fragmentCopier copies a final model in parts, as a joining peer of recipe trickle does. A copy that is interrupted
// leaves fragments of two final averages, which differ little.
//
// If that would be slow, the source rounds its model to the steps of its exchanges. Its neighbours' models are close to
// it, so a patch then gives them the same bits in an eighth of the bytes.
type fragmentCopier struct {
	layout fragment.Layout
	store  *fragment.Store // for ending.model; nil in place

	rounds  bool // the model has yet to be rounded before this peer serves it as the source
	rounded bool // by this peer or by the source of its copy

	asked   []bool // by fragment: requested from agreement.wants and not received
	next    int    // fragment to request
	written int
	largest int // bytes of a part that has arrived

	queue  []part // not begun
	open   []part // of the Access in flight
	number uint64 // of that Access
}

// part is a fragment to read for a neighbour, or to write.
type part struct {
	peer consensus.Peer
	hash uint64
	task protocol.Task
}

const (
	// copyWindow is the size of the parts that one peer requests ahead.
	copyWindow = 8 << 20
	// firstAccess keeps the numbers of the copier's accesses apart from the recipe's.
	firstAccess = 1 << 62
	// maxPartGrowth bounds the magnitude of a part, relative to this peer's values.
	maxPartGrowth = 1e4
	// slowCopy is the time for a copy in float32, in seconds, from which the source rounds its model.
	slowCopy = 2
	// minRounded is the size of the smallest tensor that is rounded. Biases and statistics are smaller, and their values
	// may differ too much in magnitude to share a step.
	minRounded = 1 << 14
)

func newFragmentCopier(m *Machine, e *ending) *fragmentCopier {
	size := len(e.model) + m.config.InPlace
	c := &fragmentCopier{layout: fragment.NewLayout(size), number: firstAccess, rounds: m.recipe.CopyTime() > slowCopy}
	if c.asked = make([]bool, c.layout.Count); e.model != nil {
		e.model, c.store = vec.Clone(e.model), m.recipe.Store()
	}
	return c
}

// hash depends only on the peer, because two peers never end with the same bits.
func (*fragmentCopier) hash(m *Machine, _ *ending) uint64 {
	return seed.Derive(0, string(m.config.Self))
}

// window returns the number of parts to request ahead. Until one has arrived, it expects them in float32.
func (c *fragmentCopier) window() int { return max(copyWindow/cmp.Or(c.largest, 4*c.layout.Size), 2) }

// request also withdraws this peer's offer, because its model is about to change.
func (c *fragmentCopier) request(a *agreement) {
	clear(c.asked)
	a.source, a.hash, c.next, c.written, c.queue = "", 0, 0, 0, nil
	c.rounds, c.rounded, c.largest = false, false, 0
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
			return c.receive(a, e.From, f)
		}
	}
	return false
}

func (c *fragmentCopier) receive(a *agreement, from consensus.Peer, f consensus.Fragment) bool {
	queued := slices.ContainsFunc(c.queue, func(q part) bool { return q.peer == from && q.task.Index == f.Index })
	serves := a.source != "" && f.ID == a.hash && !queued
	task := protocol.Task{Op: protocol.OpRead, Index: f.Index}
	switch {
	case f.Kind == protocol.FragmentFetch && serves:
		task.Compact = c.rounds || c.rounded
	case f.Kind == protocol.FragmentMissing && serves && len(f.Data) == c.layout.MaxLength(f):
		task.Compact, task.Data = true, f.Data
	case f.Kind == protocol.FragmentPart && from == a.wants && f.ID == a.wanted.hash && c.asked[f.Index] && f.Data != nil:
		task.Op, task.Data, task.Compact, task.Limit = protocol.OpWrite, f.Data, f.Compact, maxPartGrowth
		c.asked[f.Index], c.rounded, c.largest = false, f.Compact, max(c.largest, len(f.Data))
	default:
		return false
	}
	c.queue = append(c.queue, part{from, f.ID, task})
	return true
}

func (c *fragmentCopier) advance(m *Machine, a *agreement) bool {
	for len(c.open) == 0 && len(c.queue) > 0 {
		if c.rounds {
			c.open, c.rounds, c.rounded = c.rounding(m), false, true
		} else {
			c.open, c.queue = c.queue, nil
		}
		c.access(m, a)
	}
	for ; a.wants != "" && c.next < min(c.written+c.window(), c.layout.Count); c.next++ {
		c.asked[c.next] = true
		c.send(m, a.wants, consensus.Fragment{Kind: protocol.FragmentFetch, ID: a.wanted.hash, Index: c.next})
	}
	return len(c.open) > 0
}

// rounding returns the tasks that round the model.
func (c *fragmentCopier) rounding(m *Machine) []part {
	large := slices.DeleteFunc(slices.Clone(m.config.Tensors), func(t vec.Range) bool { return t.Hi-t.Lo < minRounded })
	parts := make([]part, c.layout.Count)
	for i := range parts {
		lo, hi := c.layout.Range(i)
		within := slices.DeleteFunc(slices.Clone(large), func(t vec.Range) bool { return t.Hi <= lo || t.Lo >= hi })
		parts[i].task = protocol.Task{Op: protocol.OpRound, Index: i, Within: within}
	}
	return parts
}

// access runs the tasks of the open parts, or asks the driver to.
func (c *fragmentCopier) access(m *Machine, a *agreement) {
	c.number++
	access := consensus.Access{Number: c.number}
	for _, p := range c.open {
		access.Tasks = append(access.Tasks, p.task)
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
		out := outcomes[i]
		reply := consensus.Fragment{ID: p.hash, Index: p.task.Index, Data: out.Data}
		switch {
		case p.peer == "":
		case out.Fault != 0:
			m.ending.hurried = true
		case p.task.Op == protocol.OpRead:
			reply.Kind, reply.Compact = protocol.FragmentPart, p.task.Compact
			c.send(m, p.peer, reply)
		case out.Data != nil:
			reply.Kind, c.asked[reply.Index] = protocol.FragmentMissing, true
			c.send(m, p.peer, reply)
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
