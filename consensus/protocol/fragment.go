package protocol

import "github.com/starling-ml/starling/vec"

// Fragment is a message of recipe trickle. An exchange of one fragment is an offer, an accept, an ask and an answer.
// A joining peer sends a fetch and receives a part.
//
// A driver answers the Send of a Fragment that has Data with Sent or SendFailed, as for an Estimate. Messages with
// Data keep their order, and so do those without.
type Fragment struct {
	Kind  FragmentKind
	Seq   uint64 // increases with every message of the sender that has Data; 0 in the others
	ID    uint64 // of the exchange, chosen by the peer that offers; in a status, the sender's latest; see FragmentFetch
	Index int    // of the fragment; in a status, the sender's distance in hops from a peer that has the model

	// These describe the sender.
	Phase    Phase
	Round    uint64 // blocks of the run's fastest peer, as far as the sender's model includes them
	Steps    uint64
	StepTime Duration
	Loss     float32

	Behind bool    // ask: the sender's fragment has missed much of the run's progress
	Share  float32 // fraction of the difference by which the asking peer moves: proposed in an ask, final in an answer
	Gain   float32 // ask: factor on the receiver's own progress, at least 1; 0: the receiver is not slower
	Data   []byte  // see package fragment

	// Position is that of the sender's values in an ask, an answer or a part; see Estimate.Position.
	// In a status with a Batch, it is the step of that.
	Position float64
	Batch    Contribution

	// Compact in a status says that the sender accepts compact asks and answers. A compact ask has narrow codes. The link
	// compresses a compact answer, and delivers it without this flag. A compact part is a patch.
	Compact bool
}

// FragmentKind is the type of a Fragment message. Its values are part of the wire format.
type FragmentKind uint8

// Values of FragmentKind.
const (
	FragmentStatus  FragmentKind = iota + 1 // describes the sender only
	FragmentOffer                           // the sender has encoded a fragment
	FragmentAccept                          // the sender has room for the ask, or began with the hash of a fetch
	FragmentDecline                         // the sender will not answer an offer or an ask
	FragmentCancel                          // the sender withdraws its offer or ask; with ID 0, a part was lost
	FragmentFetch                           // requests a part; ID hashes the sender's initial parameters
	FragmentAsk                             // a fragment in 4 bits a value, or in 3
	FragmentAnswer                          // the difference in 4 bits a value
	FragmentPart                            // a fragment in float32
	FragmentMissing                         // requests the groups of a patch that did not decode
)

// HasData reports whether messages of this kind carry Data.
func (k FragmentKind) HasData() bool { return k >= FragmentAsk && k <= FragmentMissing }

// Phase says what the sender of a Fragment does. Its values are part of the wire format.
type Phase uint8

// Values of Phase.
const (
	PhaseJoining   Phase = iota + 1 // it does not have the run's model yet
	PhaseTraining                   // it exchanges between its blocks
	PhaseFinishing                  // it has stopped training and exchanges at once
)

// MaxFragments bounds the fragments of a model, and so the messages of each kind that are outstanding on a link.
const MaxFragments = 256

// Access is an effect that requests work on the parameters. The driver runs the tasks with a fragment.Store and answers
// with Accessed. It passes MixTook after the Mixed that follows. At most one Access is outstanding.
type Access struct {
	Number uint64
	Tasks  []Task
	// Overlaps says that a block is in flight, which happens only after Device.Readable. The tasks then only read: each
	// leaves its move to an OpMove. Otherwise no block begins until the driver has answered.
	Overlaps bool

	Anchoring Anchoring // as in Train
}

// Task is one operation on one fragment.
type Task struct {
	Op    Op
	Index int
	Data  []byte  // of a received message; the driver may reuse it once the task has run
	Share float32 // fraction of the difference by which the fragment moves
	Gain  float32 // OpAnswer: as in Fragment
	Class int     // OpEncode: below ScaleClasses; neighbours of one class are about equally far away
	// Limit is the length beyond which a difference is clipped. For OpWrite, a positive Limit refuses a part whose
	// magnitude exceeds that multiple of the local one.
	Limit  float64
	Robust bool // a difference beyond Limit counts the less the longer it is

	// Compact selects narrow codes for OpEncode and OpAnswer, and patches for OpRead and OpWrite.
	Compact bool
	Within  []vec.Range // OpRound: the parameters that may change

	// Trained is, for OpAnswer and OpApply, the sum of Trained.Advance over all blocks so far.
	Trained float64
	// Room, unless 0, bounds what the gain of an OpAnswer adds to the position.
	Room float64
	// Expect, if set, makes an OpWrite change either the whole fragment or nothing.
	Expect *Expected

	// Nearest makes OpAnswer round each difference to the nearest step, instead of dropping those below one step.
	// The peers then end about as far apart, but neither stays closer to its own values.
	Nearest bool
}

// Expected describes the result of an OpWrite. Other values are FaultMalformed.
type Expected struct {
	Hash  uint64 // as from OpHash
	Patch []byte // an earlier patch whose missing groups the task's data supply, or nil
}

// ScaleClasses is the number of values of Task.Class.
const ScaleClasses = 3

// Op is the operation of a Task.
type Op uint8

// Values of Op.
const (
	OpEncode Op = iota + 1 // returns the data of an ask
	OpAnswer               // takes the data of an ask, moves the fragment, and returns the data of an answer
	OpApply                // takes the data of an answer and moves the fragment
	OpRead                 // returns the data of a part; for a patch, takes the data of FragmentMissing, if any
	OpWrite                // takes the data of a part and overwrites the fragment; may return that of FragmentMissing
	OpCheck                // only checks the fragment for divergence
	OpHash                 // returns a checksum of the fragment
	OpMove                 // moves the fragment as its task in an Access with Overlaps has determined
	OpRound                // rounds the fragment to the steps of its codes, so that a patch can carry it
)

// Accessed is the event that answers Access, with one outcome per task.
type Accessed struct {
	Number   uint64
	Outcomes []Outcome
}

// Outcome is the result of a Task. A task with a Fault has not changed the parameters.
type Outcome struct {
	Data     []byte
	Fault    Fault
	At       int     // FaultDiverged: index of the worst parameter in the model
	Share    float32 // the fraction that was applied, after clipping
	Rest     float32 // OpAnswer: the fraction by which the asking peer must move
	Hash     uint64  // OpHash
	Decoded  float64 // fraction of the blocks that were averaged
	Enlarged float64 // OpAnswer: what the gain has added to the position of those blocks, on average
	Distance float64 // Euclidean, between the two peers' fragments before the exchange
	Norm     float64 // Euclidean length of the local fragment, from a sample
}

// Fault is the reason why a Task was not carried out.
type Fault uint8

// Values of Fault.
const (
	FaultMalformed Fault = iota + 1 // the data have the wrong length or a value that is not finite
	FaultExploded                   // the neighbour's values are far larger than the local ones
	FaultDiverged                   // a local value is not finite or has grown out of bounds
	FaultBusy                       // the task cannot run during a block
)

// Refetch is the event that the trainer has lost its parameters. It abandons the Train or Access in flight. The
// machine fetches the model from its neighbours, or else continues with whatever the trainer now holds.
type Refetch struct {
	Position float64 // of the parameters that the trainer now holds, in a run with a clock
	// Whole says that the trainer has the optimizer's state that belongs to them, and shares its batches. The machine then
	// fetches nothing: the trainer either takes the whole state of another, or trains the lost steps again.
	Whole bool
}

// Finish is the event that training has ended. It abandons the block in flight. A machine of recipe trickle exchanges
// every fragment a last time and then stops; see consensus.Machine.Finishing. A machine of package lifecycle takes the
// final average of any recipe, and then emits Ended.
type Finish struct {
	// Drifts tells a machine of recipe trickle that the peers' updates mostly cancel. Package lifecycle sets it.
	Drifts bool
	// Agrees tells it that the peers go on to agree on one model, so a brief average suffices. Package lifecycle sets it.
	Agrees bool
}

// Fetched observes the progress of a joining peer, which has Done of Of fragments.
type Fetched struct {
	From     Peer // the latest donor; with Last, one that began with the same parameters and so sent none
	Done, Of int
	Last     bool // training begins, even if fragments are missing
}

func (Fragment) message() {}
func (Access) effect()    {}
func (Fetched) effect()   {}
func (Accessed) event()   {}
func (Refetch) event()    {}
func (Finish) event()     {}

// String returns the canonical line.
func (f Fragment) String() string {
	return newLine("fragment").int("kind", int64(f.Kind)).uint("seq", f.Seq).uint("id", f.ID).
		int("index", int64(f.Index)).int("phase", int64(f.Phase)).uint("round", f.Round).uint("steps", f.Steps).
		int("step-time", int64(f.StepTime)).float32("loss", f.Loss).flag("behind", f.Behind).
		float32("share", f.Share).float32("gain", f.Gain).bytes("data", f.Data).flag("compact", f.Compact).
		float64("position", f.Position).contribution(f.Batch).String()
}

// String returns the canonical line.
func (a Access) String() string {
	return newLine("access").uint("number", a.Number).int("tasks", int64(len(a.Tasks))).
		flag("overlaps", a.Overlaps).String()
}

// String returns a line that omits the outcomes and cannot be parsed.
func (a Accessed) String() string { return newLine("accessed").uint("number", a.Number).String() }

func (f Fetched) String() string {
	return newLine("fetched").peer("from", f.From).int("done", int64(f.Done)).int("of", int64(f.Of)).
		flag("last", f.Last).String()
}

func (e Refetch) String() string {
	return newLine("refetch").float64("position", e.Position).flag("whole", e.Whole).String()
}

func (Finish) String() string { return "finish" }

func (f *fields) fragment(round uint64) Fragment {
	return Fragment{
		Kind: FragmentKind(f.uint("kind")), Seq: f.uint("seq"), ID: f.uint("id"), Index: int(f.int("index")),
		Phase: Phase(f.uint("phase")), Round: round, Steps: f.uint("steps"), StepTime: Duration(f.int("step-time")),
		Loss: f.float32("loss"), Behind: f.flag("behind"), Share: f.float32("share"), Gain: f.float32("gain"),
		Data: f.bytes("data"), Compact: f.flag("compact"), Position: f.float64("position"), Batch: f.contribution(),
	}
}
