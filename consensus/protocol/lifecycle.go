package protocol

// This file has the events and effects that only a machine of package lifecycle uses.

// StateFetched answers FetchState. To a machine of recipe trickle that is fetching, it says that no donor will come.
type StateFetched struct {
	Snapshot  Snapshot // without Params if there is none, or if the transfer failed
	Stateless []Peer   // the members that were found, if all of them answered that they have no state yet
	Donors    []Peer   // that have sent Snapshot; see FetchBuffers
}

// Restart is the event that a peer which has ended trains again, from its final model.
type Restart struct{}

// EndLoop replaces Finish in a run in which one peer decides when training ends. If the trainer has left its loop
// before the total, that peer ends the run with its model, and any other waits for the run's final model.
type EndLoop struct {
	Decides bool
	Params  []float32 // that the trainer has ended with, such as its best ones; nil in place
}

// FetchState requests the state of the run from its other members. The peer has no links meanwhile, because its
// neighbours would wait for it during the whole transfer. The driver answers with StateFetched once it has found the
// members, even if none of them offers a state. If the peer has links, the driver first closes them, and discards what
// they have not delivered. It selects the donors with lineage.Choose.
type FetchState struct {
	Lineage  uint64 // that the state must have; 0: any
	Length   uint64 // that a donor of that lineage has reported; those far behind it are of no use
	Majority bool   // take the lineage of most donors, whatever the others claim
}

// Connect requests that a joining peer open its links.
type Connect struct{}

// Halt reports that the peer has reached a limit and begins no further block. The driver cuts the block in flight
// short, delivers its Trained, and then sends Finish.
type Halt struct{ Limit Limit }

// Limit names a condition that ends training.
type Limit string

// Values of Limit.
const (
	StepLimit Limit = "steps"
	TimeLimit Limit = "time"
)

// Alone observes that the last neighbour with which the peer has mixed is gone.
type Alone struct {
	// Keep requests a checkpoint of the shared model that is never pruned. Only a model that is trained in place needs
	// one: its drift may be unknown, and its anchor is in no checkpoint.
	Keep bool
}

// Averaging observes the start of a final average that exchanges fragments, which may take minutes.
type Averaging struct{ Neighbours int }

// Averaged observes the result of a final average of whole models.
type Averaged struct {
	Finished int // neighbours whose models are in it
	Training int // neighbours that are still training
}

// Ended reports that the final model is ready. The driver may close the links once they have delivered what was sent.
type Ended struct {
	Unacknowledged int // neighbours that did not acknowledge the handover in time
}

func (StateFetched) event() {}
func (EndLoop) event()      {}
func (Restart) event()      {}

func (FetchState) effect() {}
func (Connect) effect()    {}
func (Halt) effect()       {}
func (Alone) effect()      {}
func (Averaging) effect()  {}
func (Averaged) effect()   {}
func (Ended) effect()      {}

// String returns the canonical line.
func (e StateFetched) String() string {
	s := e.Snapshot
	return newLine("state-fetched").peer("origin", s.Origin).uint("seq", s.Seq).uint("round", s.Round).
		uint("steps", s.Steps).vectorOrNone("params", s.Params).lineage(s.Lineage).peers("stateless", e.Stateless).
		peers("donors", e.Donors).String()
}

func (f *fields) stateFetched() StateFetched {
	return StateFetched{
		Snapshot: Snapshot{
			Origin: f.peer("origin"), Seq: f.uint("seq"), Round: f.uint("round"), Steps: f.uint("steps"),
			Params: f.vector("params"), Lineage: f.lineage(),
		},
		Stateless: f.peers("stateless"), Donors: f.peers("donors"),
	}
}

// String returns the canonical line.
func (Restart) String() string { return "restart" }

// String returns the canonical line.
func (e EndLoop) String() string {
	return newLine("end-loop").flag("decides", e.Decides).vectorOrNone("params", e.Params).String()
}

// String returns the canonical line.
func (e FetchState) String() string {
	return newLine("fetch-state").uint("lineage", e.Lineage).uint("length", e.Length).flag("majority", e.Majority).String()
}

// String returns the canonical line.
func (Connect) String() string { return "connect" }

// String returns the canonical line.
func (e Halt) String() string { return newLine("halt").put("limit", string(e.Limit)).String() }

// String returns the canonical line.
func (e Alone) String() string { return newLine("alone").flag("keep", e.Keep).String() }

// String returns the canonical line.
func (e Averaging) String() string {
	return newLine("averaging").int("neighbours", int64(e.Neighbours)).String()
}

// String returns the canonical line.
func (e Averaged) String() string {
	return newLine("averaged").int("finished", int64(e.Finished)).int("training", int64(e.Training)).String()
}

// String returns the canonical line.
func (e Ended) String() string {
	return newLine("ended").int("unacknowledged", int64(e.Unacknowledged)).String()
}
