package summing

import (
	"cmp"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/stepcost"
)

// Message is sent from one peer to another. It is one of Status, Chunk, Filler, Ask, Answer, Copy and Output.
type Message interface{ valid() bool }

// Limits of a message.
const (
	MaxPeers   = 64      // that share a batch
	MaxSize    = 1 << 31 // values in a gradient
	maxTasks   = 1024
	maxAsked   = 4096 // indexes in an Ask
	maxProbe   = 128  // numbers in each list of a Probe
	maxText    = 400
	maxTime    = 1e6 * protocol.Second
	maxChunk   = 1 << 16 // values
	maxPayload = 4 * maxChunk
)

// ID is a hash of a peer's name.
type ID uint64

// Head identifies the state of a trainer between two steps.
type Head struct {
	Step  uint64 `json:"step"`  // the position on the run's clock
	Depth uint64 `json:"depth"` // the steps that the optimizer's state has been through
	// Chain is a hash of a first state and of all sums since. It is 0 while the trainer takes whole batches.
	Chain uint64 `json:"chain"`
}

// beats is the order of states on which all releases agree; see Machine.prevails. The position does not come first,
// because a joining peer may have the latest parameters with a new optimizer.
func (h Head) beats(other Head) bool {
	if h.Chain == 0 {
		return h.Depth > other.Depth
	}
	return cmp.Or(
		cmp.Compare(other.Depth, h.Depth),
		cmp.Compare(h.Step, other.Step),
		cmp.Compare(h.Chain, other.Chain),
	) < 0
}

// rivals reports whether two states differ although they are equally far.
func (h Head) rivals(other Head) bool {
	return h.Step == other.Step && h.Depth == other.Depth && h.Chain != other.Chain && h.Chain != 0 && other.Chain != 0
}

func (h Head) valid() bool { return max(h.Step, h.Depth) <= protocol.MaxPosition }

// Offer describes the full batch of a trainer.
type Offer struct {
	gradient.Shape // of the vector that it submits

	MicroBatches int    `json:"micro_batches"`
	Rows         int    `json:"rows,omitempty"`    // in all of them; 0: unknown
	Splits       bool   `json:"splits,omitempty"`  // it can train some of the rows of a micro-batch
	Total        uint64 `json:"total,omitempty"`   // the position at which its loop ends
	Eager        bool   `json:"eager,omitempty"`   // its loop needs a task in every step
	Repeats      bool   `json:"repeats,omitempty"` // it can take several tasks in a step
	NoGain       bool   `json:"no_gain,omitempty"` // whole batches would save no time
	// Calls says that its script sees the whole batch, and that it divides the calls of the model; see Exchange.
	Calls bool `json:"calls,omitempty"`
	// Processor is the same at trainers that compute on the CPU of one machine, and 0 at any other.
	Processor uint64 `json:"processor,omitempty"`
	// These describe a loop that is given only its rows of a batch, and cannot get the others later.
	TimesWhole bool  `json:"times_whole,omitempty"` // it needs no task of a whole batch to time one; see Submit.Whole
	Ahead      uint8 `json:"ahead,omitempty"`       // the steps by which it reads a batch before it trains that
	Keeps      bool  `json:"keeps,omitempty"`       // it may train a batch again at any time

	MinBits gradient.Bits `json:"min_bits,omitempty"` // the narrowest code that its optimizers bear; 0: gradient.Levels

	Audits   Auditing `json:"audits,omitempty"`
	Process  uint64   `json:"process,omitempty"`  // a random number that changes when the script starts again
	Scales   bool     `json:"scales,omitempty"`   // it has a loss scale, which it divides out of its gradients
	Declares bool     `json:"declares,omitempty"` // no trial has confirmed Splits
}

// Parts returns the length of the Range that is the whole batch: its rows if they are known, or else its micro-batches.
func (o Offer) Parts() int { return cmp.Or(o.Rows, o.MicroBatches) }

func (o Offer) timesWhole() bool { return o.TimesWhole || o.Calls }

func (o Offer) layout() protocol.Layout {
	return protocol.Layout{MicroBatches: o.MicroBatches, Rows: o.Rows, Splits: o.Splits}
}

func (o Offer) valid() bool {
	hasVector := o.Valid() && int64(o.Size) <= MaxSize && (o.MinBits == 0 || o.MinBits.Valid())
	hasAudits := slices.Contains([]Auditing{"", RepeatsPiece, TrainsWhole, KeepsWhole}, o.Audits)
	return hasVector && hasAudits && o.layout().Valid() && o.MicroBatches > 0 && o.Rows%o.MicroBatches == 0
}

// Valid reports whether all numbers are within their limits.
func (b Begin) Valid() bool {
	return b.Offer.valid() && max(b.Step, b.Clock, b.Depth) < protocol.MaxPosition && b.Probe.valid() &&
		b.Sizes.Valid(b.Offer.Parts())
}

// Probe holds what trainers compare before a step.
type Probe struct {
	Weights   []float32 `json:"weights"`   // a sample of the parameters
	Tolerance float64   `json:"tolerance"` // the distance that rounding explains, as a share of the sample's length
	// Data holds sums over the first samples of a pass, or 0 for a random value. It is comparable if Pass is equal.
	Data []float32 `json:"data"`
	Pass uint64    `json:"pass"`
}

func (p *Probe) valid() bool { return p == nil || max(len(p.Weights), len(p.Data)) <= maxProbe }

// Range is a part of a batch; see Offer.Parts and Plan.Order.
type Range struct {
	First int `json:"first"`
	Count int `json:"count"`
}

func (r Range) end() int { return r.First + r.Count }

func (r Range) within(parts int) bool {
	return r.First >= 0 && r.First < parts && r.Count > 0 && r.Count <= parts-r.First
}

// Task is a part of a batch at one peer.
type Task struct {
	Peer ID
	Range
}

// Plan is the leader's decision about the sum that follows its head.
type Plan struct {
	Unit     int           // the parts in the smallest task
	Order    []int         `json:",omitempty"` // of the parts, to which the ranges refer; empty for that of the batch
	Tasks    []Task        // those of backups overlap others
	Cuts     []Task        `json:",omitempty"` // the first division, if the trainers may have Offer.Calls
	Terms    []Task        // whose gradients are added, in this order; empty while that is undecided
	Members  []ID          // who is sent the sum
	Editions []uint64      // of the members' gradients
	Exempt   []ID          `json:",omitempty"` // those that sum no slice although they have a term
	Helpers  []ID          `json:",omitempty"` // those that sum one although they have no term
	Bits     gradient.Bits // of the sum, and of the gradients that have yet to begin
	Solo     Solo          `json:",omitzero"`  // only in an Entry
	Closing  bool          `json:",omitempty"` // a Solo is about to follow; see Instruction.Closing
	Audit    Scope         `json:",omitempty"`
}

func (p *Plan) equal(other *Plan) bool {
	return other != nil && p.Unit == other.Unit && slices.Equal(p.Tasks, other.Tasks) &&
		slices.Equal(p.Terms, other.Terms) && slices.Equal(p.Members, other.Members) && p.Bits == other.Bits &&
		slices.Equal(p.Order, other.Order) && slices.Equal(p.Editions, other.Editions) &&
		slices.Equal(p.Exempt, other.Exempt) && slices.Equal(p.Helpers, other.Helpers) && p.Audit == other.Audit &&
		slices.Equal(p.Cuts, other.Cuts)
}

func (p *Plan) within(parts int) bool {
	if p == nil {
		return true
	}
	outside := func(t Task) bool { return !t.within(parts) }
	isOrder := len(p.Order) == 0 ||
		len(p.Order) == parts && slices.Equal(slices.Sorted(slices.Values(p.Order)), stepcost.Rows(nil, 0, parts))
	return p.Unit > 0 && p.Unit <= parts && len(p.Members) <= MaxPeers && max(len(p.Tasks), len(p.Terms)) <= maxTasks &&
		!slices.ContainsFunc(p.Tasks, outside) && !slices.ContainsFunc(p.Terms, outside) && isOrder &&
		len(p.Order) <= stepcost.MaxSizedRows && len(p.Editions) == len(p.Members) &&
		len(p.Exempt)+len(p.Helpers) <= MaxPeers && p.Bits.Valid() && p.Solo.valid() && p.Audit >= NoAudit &&
		p.Audit <= AuditAll && len(p.Cuts) <= MaxPeers && !slices.ContainsFunc(p.Cuts, outside)
}

// Entry describes a sum in the log.
type Entry struct {
	Parent   Head
	Plan     Plan // without Order and Tasks
	Checksum uint32
	Review   Review `json:",omitzero"`
}

func (e *Entry) valid() bool {
	return e == nil || e.Parent.valid() && e.Plan.within(protocol.MaxRows) && e.Review.valid()
}

// Phase is what a trainer is doing.
type Phase int

// Values of Phase.
const (
	Absent  Phase = iota // there is none, or its peer has stopped training
	Between              // it runs its optimizer, evaluates, or trains a whole batch
	Waiting              // for an instruction
	Working              // on a task
)

// Result is a gradient that a peer holds.
type Result struct {
	Range
	Work   protocol.Duration // see Submit
	Took   protocol.Duration // from the instruction on
	Faulty bool              `json:",omitempty"`
	// Outlier says that it is far longer than the trainer's usual ones.
	Outlier bool `json:",omitempty"`
}

// Speed is what a trainer has measured. It is zero before its first task.
type Speed struct {
	Cost      protocol.Cost
	CallShare float64           // see stepcost.Trainer
	Overlap   float64           // likewise
	Whole     protocol.Duration // like Cost.Work, but known to hold for whole micro-batches; 0: not yet
	Coding    protocol.Duration `json:",omitempty"` // see stepcost.Trainer
	Own       protocol.Duration `json:",omitempty"` // the part of Cost.Fixed that one machine has too; 0: unknown
}

// Rate is what a peer receives from another in a second.
type Rate struct {
	From  ID
	Bytes uint64
}

// Contact lets the two ends of a link notice that one of them has stopped.
type Contact struct {
	Within protocol.Duration `json:",omitempty"` // the sender promises its next message within this time; 0: it does not
	Ping   uint64            `json:",omitempty"` // rises when it needs to know that the receiver's status is current
	Pong   uint64            `json:",omitempty"` // the receiver's last Ping
	Pauses uint64            `json:",omitempty"` // the number of times that it has been stopped
	Waking bool              `json:",omitempty"` // some peer has yet to answer its Ping since the last of those
}

// version is the Status.Version of this package. Release 0.5.0 has 0. It knows neither Solo, Chunk.Used,
// Status.Hold nor audits, and neither checks nor continues a Copy.
const version = 1

// Status is all that the other peers know of a peer. What it points to never changes, so that it can be compared.
type Status struct {
	Version   int           `json:",omitempty"` // of the protocol
	Links     *[]ID         // that are up and in its view
	Obstacle  string        `json:",omitempty"` // why no peer may share batches
	MinBits   gradient.Bits `json:",omitempty"` // see Config
	WantsSolo string        `json:",omitempty"` // why it asks the leader for a Solo
	Speaks    bool          `json:",omitempty"` // see View
	Training  bool          `json:",omitempty"` // likewise; false at release 0.5.0
	Rates     *[]Rate       `json:",omitempty"`
	Contact   Contact       `json:",omitzero"` // the only field that differs between its links

	Head Head    // of its log
	Last *Entry  `json:",omitempty"` // that has led to Head
	Full bool    `json:",omitempty"` // it appends no sum until its trainer has applied one
	Plan *Plan   `json:",omitempty"` // set if it leads
	Want Request `json:",omitzero"`
	Hold uint64  `json:",omitempty"` // the step from which the leader divides no batch, because a peer takes its state

	// The remaining fields describe its trainer.
	Offer Offer `json:",omitzero"`
	Phase Phase
	At    Head // its state, which is Head or precedes it
	Speed
	Usage   Usage
	Sizes   *stepcost.Sizes `json:",omitempty"` // from its last Begin
	Faulty  bool            `json:",omitempty"` // its last result was
	Probe   *Probe          `json:",omitempty"` // from its last Begin
	Probed  uint64          // At.Chain at that time
	Doing   Range           `json:",omitzero"`
	Results *[]Result       `json:",omitempty"` // in the step at At
	Spent   bool            `json:",omitempty"` // it takes no further task in that step
	Order   uint64          `json:",omitempty"` // a hash of the Plan.Order to which Doing and Results refer
	// Edition changes when it withdraws a gradient of which it may have sent chunks.
	Edition uint64 `json:",omitempty"`

	Standing  audit.Standing    `json:",omitzero"`
	Sample    *audit.Sample     `json:",omitempty"` // of a step whose sum it has not applied
	Sampled   uint64            `json:",omitempty"` // At.Chain in that step
	AuditTook protocol.Duration `json:",omitempty"` // from the instruction to that sample
}

func (s Status) valid() bool {
	inTime := func(d protocol.Duration) bool { return d >= 0 && d <= maxTime }
	parts := s.Offer.Parts()
	malformed := func(r Result) bool { return !r.within(parts) || !inTime(r.Work) || !inTime(r.Took) }
	hasOffer := s.Offer.valid() || s.Offer == Offer{} && s.Phase == Absent
	hasShares := s.CallShare >= 0 && s.CallShare <= stepcost.MaxCallShare && s.Overlap >= 0 && s.Overlap <= 1
	hasCosts := hasShares && s.Sizes.Valid(parts) && s.Usage.valid() &&
		len(items(s.Rates)) <= MaxPeers && (s.MinBits == 0 || s.MinBits.Valid()) && inTime(s.Contact.Within)
	hasTimes := inTime(s.Cost.Fixed) && inTime(s.Cost.Work) && inTime(s.Whole) && inTime(s.Coding) && inTime(s.Own)
	hasTexts := isText(s.Obstacle) && isText(s.WantsSolo)
	hasAudits := s.Standing.Valid() && s.Sample.Valid() && inTime(s.AuditTook)
	return hasOffer && hasCosts && hasTimes && hasTexts && hasAudits && s.Phase >= Absent && s.Phase <= Working &&
		len(items(s.Links)) <= MaxPeers && s.Head.valid() && s.Last.valid() && s.Plan.within(parts) && s.Probe.valid() &&
		(s.Phase != Working || s.Doing.within(parts)) && s.Want.Has.Bytes >= 0 &&
		len(items(s.Results)) <= maxTasks && !slices.ContainsFunc(items(s.Results), malformed)
}

// isText reports whether a terminal can show a text as it is.
func isText(text string) bool {
	return len(text) <= maxText && !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' })
}

// isBackup reports whether the trainer has finished a task in its step, and works on that of a late peer.
func (s *Status) isBackup() bool { return s.Phase == Working && s.Results != nil }

// minBits returns the narrowest code that both the peer and its trainer allow.
func (s *Status) minBits() gradient.Bits {
	if s.Phase == Absent {
		return s.MinBits
	}
	return max(s.MinBits, cmp.Or(s.Offer.MinBits, gradient.Levels))
}

// wholeStep returns the time of a step of the script alone, or 0.
func (s *Status) wholeStep() protocol.Duration {
	if s.Cost.Work == 0 {
		return 0
	}
	return cmp.Or(s.Own, s.Cost.Fixed) + cmp.Or(s.Whole, s.Cost.Work)
}

func (s *Status) trainer() stepcost.Trainer {
	share := cmp.Or(s.CallShare, stepcost.UsualCallShare)
	return stepcost.Trainer{
		Cost: s.Cost, MicroBatches: s.Offer.MicroBatches, CallShare: share, Overlap: s.Overlap, Coding: s.Coding,
	}
}

func items[T any](list *[]T) []T {
	if list == nil {
		return nil
	}
	return *list
}

// Request asks a donor for the state of its trainer, at a step or later.
type Request struct {
	Donor  ID
	Step   uint64
	Serial uint64 // tells the requests of a peer apart
	Has    Prefix `json:",omitzero"` // from an interrupted transfer
}

// Prefix describes the beginning of a state.
type Prefix struct {
	Head  Head
	Size  int64 // of the whole state
	Bytes int64
}

// Key names a chunk.
type Key struct {
	Step   uint64
	Vector uint64 // identifies a task's gradient or a plan's sum
	Index  int
}

// Chunk is a part of a gradient or of a sum.
type Chunk struct {
	Key
	Values gradient.Vector
	More   bool `json:",omitempty"` // the next bulk message is queued already
	Used   bool `json:",omitempty"` // the sender of a sum has dropped the receiver's chunks for it
}

func (c Chunk) valid() bool { return c.Index >= 0 && c.Values.Bits.Valid() && len(c.Values.Data) > 0 }

// Filler only measures a link.
type Filler struct {
	More bool   `json:",omitempty"` // as in a Chunk
	Data []byte `json:"-"`
}

func (f Filler) valid() bool { return len(f.Data) > 0 }

// Ask requests the sum that follows a head.
type Ask struct {
	Parent Head
	Only   []int `json:",omitempty"` // the indexes of the chunks that the sender lacks, in rising order; empty: all
}

func (a Ask) valid() bool { return len(a.Only) <= maxAsked && slices.IsSorted(a.Only) }

// Answer precedes the chunks of that sum. It has no Entry if the sender's log lacks it.
type Answer struct {
	Parent Head
	Entry  *Entry
}

func (a Answer) valid() bool { return a.Entry == nil || a.Entry.valid() && a.Entry.Parent == a.Parent }

// Copy is the next piece of a trainer's state. One at offset 0 replaces the earlier ones.
type Copy struct {
	Serial   uint64 // of the Request
	Head     Head
	Size     int64  `json:",omitempty"` // of the whole state
	Offset   int64  `json:",omitempty"`
	Last     bool   `json:",omitempty"`
	Checksum uint32 `json:",omitempty"` // of the whole state, in the last piece
	Data     []byte `json:"-"`
}

func (c Copy) valid() bool { return c.Head.valid() && c.Head.Chain != 0 }

// IsBulk reports whether the driver answers a message with Sent.
func IsBulk(m Message) bool { return PayloadSize(m) > 0 }

// PayloadSize returns the bytes of a gradient, state or output in a message.
func PayloadSize(m Message) int { return len(Payload(m)) }

// Payload returns those bytes.
func Payload(m Message) []byte {
	switch m := m.(type) {
	case Chunk:
		return m.Values.Data
	case Filler:
		return m.Data
	case Copy:
		return m.Data
	case Output:
		return m.Data
	}
	return nil
}
