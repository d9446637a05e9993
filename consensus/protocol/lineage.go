package protocol

// This file has the values by which peers compare where their models come from. See package lineage.

// Lineage is the message that describes the history of the sender's model. Two neighbours exchange it before any other.
type Lineage struct {
	ID      uint64 // identifies the first weights; 0: the sender has no model yet
	Opening bool   // the receiver decides by this report whether the two mix; later ones only update it

	Length    uint64  // steps of training in the model, along its longest chain of steps and mixes
	Steps     uint64  // the sender's own count at that time, as in its estimates
	Tolerance uint64  // the lead in Length beyond which the sender takes the receiver's model
	Rate      float64 // the fastest growth of Length so far, per second; 0: not measured
	Position  float64 // of the sender's model, if the run has a clock

	Established bool   // the lineage has so much training that no peer gives it up for another
	Solitary    bool   // the sender has trained most of Length since it last mixed
	Untracked   bool   // a part of the history lies with agents that kept no lineage
	Signs       uint64 // Untracked: the signs of 64 parameters when the lineage was assigned; 0: unknown
	Final       bool   // this is the sender's final model; with Opening, it has stopped at the run's total
}

// LineageState is the checkpointed history of a model. The JSON names are part of the checkpoint format.
type LineageState struct {
	ID          uint64   `json:"id,string"`
	Length      uint64   `json:"length"`
	Alone       uint64   `json:"alone"` // steps since the last mix
	Time        Duration `json:"time"`  // that this peer has spent on its steps
	Established bool     `json:"established"`
	Untracked   bool     `json:"untracked,omitempty"`
	Signs       uint64   `json:"signs,string,omitempty"`
}

// Verdict is the result of comparing two models, from the view of one peer.
type Verdict string

// Values of Verdict. The other peer reaches the same one, except that Take and Give change places.
const (
	Mix       Verdict = "mix"       // the two average their models
	Take      Verdict = "take"      // this peer gives up its model for the neighbour's
	Give      Verdict = "give"      // the neighbour gives up its model for this peer's
	Unrelated Verdict = "unrelated" // both keep their models, and do not average them
)

// Met observes a comparison after which a link stays unused. With Take, the peer has stopped training, and FetchState
// follows. The driver keeps a checkpoint of the old model, which it must capture before any Access overwrites it.
type Met struct {
	Peer        Peer
	Verdict     Verdict
	Own, Theirs Lineage
}

// Stranded reports that a peer has a part of the run's model and has long waited for a donor of the rest. The driver
// ends the peer, whose parameters are of no use.
type Stranded struct{}

func (Lineage) message() {}
func (Met) effect()      {}
func (Stranded) effect() {}

// String returns the canonical line.
func (l Lineage) String() string { return newLine("lineage").lineage(l).String() }

func (l *line) lineage(r Lineage) *line {
	return l.uint("lineage", r.ID).flag("opening", r.Opening).uint("length", r.Length).uint("own-steps", r.Steps).
		uint("tolerance", r.Tolerance).float64("growth", r.Rate).float64("position", r.Position).
		flag("established", r.Established).flag("solitary", r.Solitary).flag("untracked", r.Untracked).
		uint("signs", r.Signs).flag("final", r.Final)
}

func (f *fields) lineage() Lineage {
	return Lineage{
		ID: f.uint("lineage"), Opening: f.flag("opening"), Length: f.uint("length"), Steps: f.uint("own-steps"),
		Tolerance: f.uint("tolerance"), Rate: f.float64("growth"), Position: f.float64("position"),
		Established: f.flag("established"), Solitary: f.flag("solitary"), Untracked: f.flag("untracked"),
		Signs: f.uint("signs"), Final: f.flag("final"),
	}
}

// String returns the canonical line.
func (e Met) String() string {
	return newLine("met").peer("peer", e.Peer).put("verdict", string(e.Verdict)).uint("own", e.Own.Length).
		uint("theirs", e.Theirs.Length).String()
}

// String returns the canonical line.
func (Stranded) String() string { return "stranded" }
