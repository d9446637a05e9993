package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// parts runs tasks on the fragments of a final model, whatever the recipe and wherever the parameters are.
//
// If a copy in float32 would be slow, a peer of recipe trickle rounds its model to the steps of its exchanges. Its
// neighbours' models are close to it, so a patch then gives them the same bits in an eighth of the bytes.
type parts struct {
	layout fragment.Layout
	store  *fragment.Store // nil in place, where the driver runs the tasks
	model  []float32       // never modified; nil in place
	draft  []float32       // a copy of model with the changes since keepDraft; nil: there are none

	maxGrowth float64 // protocol.Task.Limit of a write

	rounds  bool // the model has yet to be rounded
	rounded bool // by this peer or by the source of its copy

	queue  []partTask // not begun
	open   []partTask // of the Access in flight
	number uint64     // of that Access
}

// partTask is a task, and what follows from its outcome.
type partTask struct {
	protocol.Task
	then func(protocol.Outcome)
}

const (
	// firstAccess keeps the numbers of these accesses apart from the recipe's.
	firstAccess = 1 << 62
	// slowCopy is the time for a copy in float32, in seconds, from which a peer rounds its model.
	slowCopy = 2
	// minRounded is the size of the smallest tensor that is rounded. Biases and statistics are smaller, and their values
	// may differ too much in magnitude to share a step.
	minRounded = 1 << 14
)

func newParts(m *Machine, e *ending) *parts {
	p := &parts{
		layout: m.layout(), store: m.recipe.Store(), model: e.model, number: firstAccess,
		rounds: m.recipe.CopyTime() > slowCopy, maxGrowth: health.MaxPartGrowth,
	}
	if !m.fragmented {
		p.store = fragment.NewStore(p.layout.Params)
	}
	return p
}

func (p *parts) inPlace() bool { return p.store == nil }

// busy reports whether a task has yet to complete.
func (p *parts) busy() bool { return len(p.open)+len(p.queue) > 0 }

func (p *parts) add(t protocol.Task, then func(protocol.Outcome)) {
	p.queue = append(p.queue, partTask{t, then})
}

// run carries out the queued tasks, or asks the driver to.
func (p *parts) run(m *Machine) {
	for len(p.open) == 0 && len(p.queue) > 0 {
		p.open, p.queue = p.queue, nil
		p.number++
		access := consensus.Access{Number: p.number}
		for _, t := range p.open {
			access.Tasks = append(access.Tasks, t.Task)
		}
		if p.inPlace() {
			m.emit(access)
			return
		}
		done, _ := p.store.Run(p.target(access), access) // a vector has no errors
		p.handleAccessed(done)
	}
}

// target returns the vector on which tasks run. It copies the model before the first task that changes it.
func (p *parts) target(access consensus.Access) fragment.Vector {
	changes := func(t protocol.Task) bool { return t.Op == protocol.OpWrite || t.Op == protocol.OpRound }
	if p.draft == nil && slices.ContainsFunc(access.Tasks, changes) {
		p.draft = vec.Clone(p.model)
	}
	if p.draft != nil {
		return p.draft
	}
	return p.model
}

// handleAccessed reports whether the event answers the Access in flight.
func (p *parts) handleAccessed(done consensus.Accessed) bool {
	if done.Number != p.number || len(done.Outcomes) != len(p.open) {
		return false
	}
	tasks := p.open
	p.open = nil
	for i, t := range tasks {
		t.then(done.Outcomes[i])
	}
	return true
}

// keepDraft makes the changes so far part of the model, and returns that.
func (p *parts) keepDraft() []float32 {
	if p.draft != nil {
		p.model, p.draft = p.draft, nil
	}
	p.rounds = false
	return p.model
}

func (p *parts) discardDraft() { p.draft = nil }

// forAll queues a task for every fragment, and calls then after the last.
func (p *parts) forAll(task func(index int) protocol.Task, then func([]protocol.Outcome)) {
	var outcomes []protocol.Outcome
	for i := range p.layout.Count {
		p.add(task(i), func(out protocol.Outcome) {
			outcomes = append(outcomes, out)
			if len(outcomes) == p.layout.Count {
				then(outcomes)
			}
		})
	}
}

// seal rounds the model if that is due, and passes the hashes of its fragments to then.
func (p *parts) seal(m *Machine, then func(hashes []uint64)) {
	if p.rounds {
		round := func(index int) protocol.Task { return p.roundTask(index, m.config.Tensors) }
		p.forAll(round, func([]protocol.Outcome) {
			m.ending.model = p.keepDraft()
			p.rounded = true
			p.seal(m, then) // in another Access, so that it reads the values as the trainer has stored them
		})
		return
	}
	hash := func(index int) protocol.Task { return protocol.Task{Op: protocol.OpHash, Index: index} }
	p.forAll(hash, func(outcomes []protocol.Outcome) {
		var hashes []uint64
		for _, out := range outcomes {
			hashes = append(hashes, out.Hash)
		}
		then(hashes)
	})
}

func (p *parts) roundTask(index int, tensors []vec.Range) protocol.Task {
	lo, hi := p.layout.Range(index)
	task := protocol.Task{Op: protocol.OpRound, Index: index}
	for _, t := range tensors {
		if t.Hi-t.Lo >= minRounded && t.Lo < hi && t.Hi > lo {
			task.Within = append(task.Within, t)
		}
	}
	return task
}
