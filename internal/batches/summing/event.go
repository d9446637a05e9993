package summing

import (
	"io"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/stepcost"
)

// Event is an input of a Machine.
type Event interface{ event() }

// Wake reports that the time of Machine.Wake has come.
type Wake struct{}

// View is what the peer knows about the run. The first three fields are those of lifecycle.Sharing.
type View struct {
	Peers    []protocol.Peer
	Training bool
	Obstacle string
	Speaks   bool   // the run needs the files of this peer's script
	Total    uint64 // the position at which the run ends; 0: unknown
}

// UnderAttack is the obstacle of a peer that a testnet has made an attacker.
const UnderAttack = "an attack on estimates needs peers that average them"

// Equal reports whether two views are the same.
func (v View) Equal(other View) bool {
	return v.Training == other.Training && v.Obstacle == other.Obstacle && v.Speaks == other.Speaks &&
		v.Total == other.Total && slices.Equal(v.Peers, other.Peers)
}

// Linked reports a new link, which replaces any earlier one to that peer.
type Linked struct{ Peer protocol.Peer }

// Unlinked reports that a link is down.
type Unlinked struct{ Peer protocol.Peer }

// Received delivers a message that Read has accepted.
type Received struct {
	From    protocol.Peer
	Message Message
}

// Sent reports that the link has written a message for which IsBulk holds.
type Sent struct{ To protocol.Peer }

// Begin says that the trainer is about to train a batch. The machine answers with one Instruction.
type Begin struct {
	Offer Offer  `json:"offer"`
	Step  uint64 `json:"step"`  // the position of the batch on the run's clock
	Clock uint64 `json:"clock"` // the position to which the trainer will skip in any case, if that is later
	Depth uint64 `json:"depth"` // see Head
	// Moments says that its optimizer has a state. At depth 0 that is of unknown origin, but better than none.
	Moments bool `json:"moments"`
	// Probe may be nil unless the last instruction was Describe.
	Probe *Probe `json:"probe"`
	// Origin is 0 if the trainer's state has changed only as instructed. Otherwise it is a hash of that state.
	Origin uint64 `json:"origin"`
	// Sizes is nil unless the trainer has read the batch, and its rows have lengths.
	Sizes *stepcost.Sizes `json:"sizes"`
	// Copies is the time in which it has coded and copied vectors since its last Begin.
	Copies protocol.Duration `json:"copies"`
	// Own is the time that its last step has taken besides its tasks, without all that sharing adds. It may be 0.
	Own protocol.Duration `json:"own"`
	// Record is that of the trainer's state. If it is nil, the machine continues its own.
	Record *audit.Record `json:"record"`
}

// Sample delivers the result of an audit before Submit. There is no answer.
type Sample struct{ audit.Sample }

// Part delivers the next bytes of a task's vector before Submit. There is no answer.
type Part struct {
	Data  []byte `json:"-"`
	Again bool   `json:"again"` // the earlier parts are void, because the gradient has changed
}

// Submit completes the instruction Train. The machine answers with another.
type Submit struct {
	Data     []byte            `json:"-"`        // the rest of the vector; not empty
	Work     protocol.Duration `json:"work"`     // of the forward and backward passes; 0: unknown
	Faulty   bool              `json:"faulty"`   // a value is not finite, and another peer should try the task
	Repeats  bool              `json:"repeats"`  // the trainer can take a further task in this step
	Whole    bool              `json:"whole"`    // its Work is that of all rows, whose gradient it has scaled
	Division uint32            `json:"division"` // see audit.Sample
	Passes   int               `json:"passes"`   // the batches that the loop has accumulated in the step; 0: unknown
	Reading  protocol.Duration `json:"reading"`  // of layers that are not on its device, during Work
	// Lone is the Work that the whole step would have been, if the trainer has Offer.Calls.
	Lone  protocol.Duration `json:"lone"`
	Batch []float32         `json:"batch"` // see audit.Sample.Data
}

// Give delivers the state after a step whose instruction has asked for it. There is no answer. A driver may deliver a
// large state several times as it grows, so that its transfer begins at once.
type Give struct {
	state    []byte // its capacity is the size of the whole
	checksum uint32 // of its length
}

// NewGive returns a complete Give.
func NewGive(state []byte) Give {
	return Give{state: slices.Clip(state), checksum: extendChecksum(0, state)}
}

// EmptyGive returns a Give with room for a state.
func EmptyGive(size int) Give { return Give{state: make([]byte, 0, size)} }

// Extend reads up to some further bytes of the state. Earlier copies of the Give stay valid.
func (g *Give) Extend(r io.Reader, bytes int) error {
	room := g.state[len(g.state):min(len(g.state)+bytes, cap(g.state))]
	if _, err := io.ReadFull(r, room); err != nil {
		return err
	}
	g.state = g.state[:len(g.state)+len(room)]
	g.checksum = extendChecksum(g.checksum, room)
	return nil
}

// IsComplete reports whether it has all of its state.
func (g Give) IsComplete() bool { return len(g.state) == cap(g.state) }

// Bytes returns the size of the whole state.
func (g Give) Bytes() int64 { return int64(cap(g.state)) }

// Detach reports that the trainer is gone, or shares no further batch.
type Detach struct{}

// Hurry reports that the agent is stopping, and waits only briefly for the end of its trainer's step.
type Hurry struct{}

// Effect is an output of a Machine.
type Effect interface{ effect() }

// Send passes a message to a link. A few bulk messages at most await Sent.
type Send struct {
	To      protocol.Peer
	Message Message
}

// Disconnect closes a link, which the machine has already forgotten.
type Disconnect struct{ Peer protocol.Peer }

// Notice tells the user about the transfer of a state, or why a step waits.
type Notice struct {
	Text      string
	IsWarning bool // the state has not passed as it should
}

// Action is the kind of an Instruction.
type Action string

// Values of Action. All but the first two end the trainer's conversation about a step.
const (
	Describe Action = "describe" // repeat Begin with a Probe
	Train    Action = "train"    // submit the gradient of Task
	Apply    Action = "apply"    // take the step with Sum
	Load     Action = "load"     // replace the state by State, and continue at Head
	Alone    Action = "alone"    // train the script's batch, by itself
	Whole    Action = "whole"    // train a batch in this peer's own order or, after a Submit, use that gradient
	Stop     Action = "stop"     // end with an error, because of the audits
)

// Overflow tells a trainer what its loss scale, or that of another, has done to a step.
type Overflow string

// Values of Overflow. There is none if all that matters is in the sum.
const (
	OwnOverflow    Overflow = "own"    // other peers have trained its task, so it must lower its scale by itself
	OthersOverflow Overflow = "others" // the sum is not finite, so it must skip the step like the peers that have a scale
)

// Instruction answers the trainer.
type Instruction struct {
	Action  Action `json:"action"`
	Task    Range  `json:"task,omitzero"`
	Head    Head   `json:"head,omitzero"`      // after the step
	Give    bool   `json:"give,omitempty"`     // another peer needs the state after the step
	Spare   bool   `json:"spare,omitempty"`    // the plan does not count on the task
	Closing bool   `json:"closing,omitempty"`  // it must keep whole the batches that it reads for later steps
	Steps   uint64 `json:"steps,omitempty"`    // Alone: it may train that many before it begins again
	OwnData bool   `json:"own_data,omitempty"` // Whole: the same index may mean another sample at other peers

	Audit    Scope         `json:"audit,omitempty"`    // Train: deliver a Sample, as Offer.Audits says
	Record   *audit.Record `json:"record,omitempty"`   // Apply: that of the state after the step
	Overflow Overflow      `json:"overflow,omitempty"` // Apply
	Why      string        `json:"why,omitempty"`      // Stop

	Offset int64 `json:"offset,omitempty"` // Load: the bytes before State, which the driver has got from TakePieces

	Bits gradient.Bits `json:"bits,omitempty"` // of the vector to submit, or of Sum
	// Calls replaces Task if it is set, and has the rows of each forward pass. With Trims, those drop their padding.
	Calls [][]int `json:"calls,omitempty"`
	Trims bool    `json:"trims,omitempty"`
	// Cuts says who computes which rows, if the trainer has Offer.Calls. It is empty if that is unknown.
	Cuts []Cut `json:"cuts,omitempty"`

	Shape gradient.Shape `json:"-"` // of that vector
	Sum   [][]byte       `json:"-"` // in consecutive chunks
	State [][]byte       `json:"-"` // in consecutive pieces, to which the machine no longer refers
}

func (Wake) event()     {}
func (View) event()     {}
func (Linked) event()   {}
func (Unlinked) event() {}
func (Received) event() {}
func (Sent) event()     {}
func (Begin) event()    {}
func (Sample) event()   {}
func (Part) event()     {}
func (Submit) event()   {}
func (Exchange) event() {}
func (Give) event()     {}
func (Detach) event()   {}
func (Hurry) event()    {}

func (Send) effect()        {}
func (Disconnect) effect()  {}
func (Notice) effect()      {}
func (Instruction) effect() {}
func (Outputs) effect()     {}
