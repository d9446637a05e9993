package summing

// This file passes on the outputs of divided calls; see Offer.Calls.
//
// Each trainer computes its rows of a call of the model, and needs those of all others before it can go on. No sum
// depends on these messages: every trainer has the whole input, and computes the rows that do not arrive.

import (
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/audit"
)

const (
	// MaxOutput is the most bytes that a trainer passes on of one call.
	MaxOutput = 1 << 28
	// maxKept bounds the bytes of one peer's outputs that wait for this peer's trainer.
	maxKept = 2 * MaxOutput
	// outputOverhead counts towards maxKept for each output, and so bounds their number.
	outputOverhead = 1 << 10
)

// CallID names one exchange of outputs.
type CallID struct {
	Step uint64 `json:"step"` // in which it takes place
	Key  uint64 `json:"key"`  // which the trainers derive from the call
}

// Cut is one peer's part of each call in a step.
type Cut struct {
	Range
	Peer  ID   `json:"peer"`
	IsOwn bool `json:"own,omitempty"`
}

// Exchange passes the trainer's rows of a call to all peers, and asks for those of some. The answer is one Outputs.
type Exchange struct {
	CallID
	From []ID   `json:"from"`
	Data []byte `json:"-"` // empty if the trainer has no rows
}

// Valid reports whether all numbers are within their limits.
func (e Exchange) Valid() bool { return e.Step < protocol.MaxPosition && len(e.From) <= MaxPeers }

// Outputs has the data of each peer in Exchange.From, or nil for one whose rows the trainer must compute.
type Outputs [][]byte

// Output is the next piece of the data of a peer's Exchange.
type Output struct {
	CallID
	Size   int    // of all pieces
	Offset int    `json:",omitempty"`
	Data   []byte `json:"-"`
}

func (o Output) valid() bool {
	return len(o.Data) > 0 && o.Size <= MaxOutput && o.Offset >= 0 && o.Offset <= o.Size-len(o.Data)
}

// outputs is what one peer has sent, as far as this peer's trainer has yet to take it.
type outputs struct {
	complete map[CallID][]byte
	bytes    int    // in those
	latest   CallID // of which a piece has arrived
	partial  []byte // the pieces of latest, until it is complete
	lateIn   uint64 // 1 more than the last step in which the trainer has waited in vain
}

// exchange is an Exchange without an answer.
type exchange struct {
	Exchange
	since protocol.Time
}

// cutsOf returns Instruction.Cuts for the first division of a step.
func (m *Machine) cutsOf(tasks []Task) (cuts []Cut) {
	for _, t := range tasks {
		cuts = append(cuts, Cut{Range: t.Range, Peer: t.Peer, IsOwn: t.Peer == m.self.id})
	}
	return cuts
}

func isOutput(ev Event) (is bool) {
	switch e := ev.(type) {
	case Exchange:
		is = true
	case Received:
		_, is = e.Message.(Output)
	}
	return is
}

func (m *Machine) handleExchange(e Exchange) {
	for _, l := range m.group {
		if l != m.self && l.Offer.Calls && l.follows() {
			l.queueOutput(e)
		}
	}
	e.Data = nil
	m.trainer.exchange = &exchange{Exchange: e, since: m.now}
}

func (l *link) queueOutput(e Exchange) {
	offset := 0
	for piece := range slices.Chunk(e.Data, maxPayload) {
		l.queue = append(l.queue, Output{CallID: e.CallID, Size: len(e.Data), Offset: offset, Data: piece})
		offset += len(piece)
	}
}

// receive ignores an output for which there is no room, or of which a piece is missing.
func (o *outputs) receive(piece Output) {
	if piece.Offset == 0 {
		o.latest = piece.CallID
		o.partial = nil
	}
	isNext := piece.CallID == o.latest && piece.Offset == len(o.partial)
	if !isNext || o.bytes+piece.Size+outputOverhead > maxKept {
		return
	}
	if o.partial = append(o.partial, piece.Data...); len(o.partial) == piece.Size {
		o.take(piece.CallID)
		o.complete[piece.CallID] = o.partial
		o.bytes += piece.Size + outputOverhead
		o.partial = nil
	}
}

// take removes an output and returns it, or nil.
func (o *outputs) take(id CallID) []byte {
	data, isThere := o.complete[id]
	if isThere {
		delete(o.complete, id)
		o.bytes -= len(data) + outputOverhead
	}
	return data
}

// dropOutputs forgets those of the steps before one.
func (m *Machine) dropOutputs(step uint64) {
	for _, l := range m.links {
		for id := range maps.Keys(l.outputs.complete) {
			if id.Step < step {
				l.outputs.take(id)
			}
		}
	}
}

// answerExchange ends the trainer's wait once no further output is expected. That takes at most as long as the trainer
// would need for a whole batch, and minDelay. A peer that is so late is not awaited again in the same step.
func (m *Machine) answerExchange() {
	w := m.trainer.exchange
	if w == nil {
		return
	}
	missing := filter(m.group, func(l *link) bool { return slices.Contains(w.From, l.id) && m.expects(l, w.CallID) })
	if len(missing) > 0 && !m.passed(w.since.Add(m.self.Cost.Work+minDelay)) {
		return
	}
	for _, l := range missing {
		l.outputs.lateIn = w.Step + 1
	}
	answer := make(Outputs, len(w.From))
	for i, id := range w.From {
		if l := m.peer(id); l != nil && l.isProven() {
			answer[i] = l.outputs.take(w.CallID)
		}
	}
	m.trainer.exchange = nil
	m.trainer.timing.overhead -= m.now.Sub(w.since) // it shows the speed of the other peers
	m.emit(answer)
}

// expects reports whether an output has yet to arrive from a peer, and probably will. One whose latest output this
// trainer has not asked for is at another call.
func (m *Machine) expects(l *link, id CallID) bool {
	o := &l.outputs
	isElsewhere := o.latest.Step >= id.Step && o.complete[o.latest] != nil
	isWorking := l != m.self && l.Phase != Absent && !l.silent && o.lateIn != id.Step+1
	return isWorking && l.isProven() && o.complete[id] == nil && !isElsewhere
}

// isProven reports whether a peer's outputs may enter the loss of the others. An audit that outvotes the peer later in
// the step could not undo that. Other data spoil no output, because the trainers compare their inputs, and they must
// have the same outputs to compare their labels.
func (l *link) isProven() bool {
	hasOtherData := l.Standing.Fault.Subject == audit.Data
	isInDoubt := (l.Standing.IsNew() || l.Standing.IsDoubted()) && !hasOtherData || l.Standing.IsExcluded()
	return l.Offer.Audits == "" || !isInDoubt
}
