package observe

import "encoding/json"

// RunStart is the first line of every log.
type RunStart struct {
	ConfigHash string `json:"config_hash"`
	Version    string `json:"version"`
	Seed       uint64 `json:"seed"`
	Recipe     string `json:"recipe"`
	Topology   string `json:"topology"`
	Host       string `json:"host,omitempty"`
	Steps      uint64 `json:"steps"` // the initial step; above 0 after resuming
}

// RunEnd is the last line of a log after an orderly shutdown.
type RunEnd struct {
	Reason string `json:"reason"`
	Steps  uint64 `json:"steps"`
	Exit   int    `json:"exit"`
}

// Step is one finished block of local steps.
type Step struct {
	Step    uint64 `json:"step"` // local steps in total, this block included
	Steps   int    `json:"steps"`
	Loss    Number `json:"loss"`
	Compute Number `json:"compute_s"`
}

// Publish records that an estimate was sent to the live neighbours.
type Publish struct {
	Round uint64 `json:"round"`
	Seq   uint64 `json:"pub"` // number of the publish; "seq" is the number of the line
	Steps int    `json:"steps"`
	Bytes int64  `json:"bytes"` // of one copy
	Whole int64  `json:"-"`     // of one copy without a codec
	Codec string `json:"codec"`
	To    int    `json:"to"`
	Mid   bool   `json:"mid_block,omitempty"`
}

// Used is one neighbour's contribution to a mix.
type Used struct {
	Peer      string `json:"p"`
	Round     uint64 `json:"round"`
	Seq       uint64 `json:"pub"`
	Age       Number `json:"age_s"`
	Staleness int64  `json:"stale"`
	Weight    Number `json:"w"`
	Fresh     bool   `json:"fresh"`
}

// Mix is one averaging with neighbours.
type Mix struct {
	Round     uint64            `json:"round"`
	Used      []Used            `json:"used"`
	Missing   []string          `json:"missing"`
	Waited    Number            `json:"waited_s"`
	WaitedFor string            `json:"waited_for,omitempty"`
	Took      Number            `json:"mix_s"`
	Distance  Number            `json:"dist"`
	Mid       bool              `json:"mid_block,omitempty"`
	Influence map[string]Number `json:"influence,omitempty"`
}

// Lost records local steps that entered no average.
type Lost struct {
	Round  uint64 `json:"round"`
	Steps  int    `json:"steps"`
	Reason string `json:"reason"`
}

// Shard records that this peer leased a shard of the pooled data, or stopped working on it.
type Shard struct {
	Pass   uint64 `json:"pass"`
	Shard  int    `json:"shard"`
	Sample int    `json:"sample"` // the position in the shard
	End    string `json:"-"`      // done, dropped (another peer was faster), or empty for a new lease
}

// Pass records how many shards of the pooled data all peers have finished in a pass.
type Pass struct {
	Number uint64 `json:"pass"`
	Done   int    `json:"done"`
	Of     int    `json:"of"`
}

// Eval is a measurement on held-out samples. Its metrics (eval/loss, eval/accuracy, eval/recall/7) are
// fields of the line itself.
type Eval struct {
	Step    uint64
	On      string // own: the peer's estimate; mean: the average over peers
	Metrics map[string]float64
}

// MarshalJSON writes the metrics as fields beside step and on.
func (e Eval) MarshalJSON() ([]byte, error) {
	fields := map[string]any{"step": e.Step, "on": e.On}
	for name, value := range e.Metrics {
		fields[name] = Number(value)
	}
	return json.Marshal(fields)
}

// Figures are the named values that a training script reports.
type Figures struct {
	Step   uint64            `json:"step"`
	Values map[string]Number `json:"values"`
}

// Straggler records that a peer became a straggler, or recovered.
type Straggler struct {
	Peer  string `json:"p"`
	Ratio Number `json:"ratio"` // its step time over the local median
	On    bool   `json:"-"`
}

// Member is a change of membership: join, leave (an orderly departure) or evict (a timeout).
type Member struct {
	Change string `json:"-"`
	Peer   string `json:"p"`
	Reason string `json:"reason,omitempty"`
}

// Link records that the link to a neighbour came up or went down.
type Link struct {
	Up     bool   `json:"up"`
	Peer   string `json:"p"`
	Path   string `json:"path,omitempty"` // direct | relayed
	Reason string `json:"reason,omitempty"`
}

// FrameReject records packets that were invalid or exceeded a rate limit.
type FrameReject struct {
	Peer   string `json:"p"`
	Reason string `json:"reason"`
	Detail string `json:"detail,omitempty"` // of the last one
	Count  int    `json:"count"`
}

// Checkpoint records one attempt to save a checkpoint.
type Checkpoint struct {
	Step    uint64 `json:"step"`
	Bytes   int64  `json:"bytes"`
	Took    Number `json:"took_s"`
	Outcome string `json:"outcome"` // ok | failed
	Error   string `json:"error,omitempty"`
}

// StateFetch records how a joining peer obtained its first estimate.
type StateFetch struct {
	Outcome string   `json:"outcome"`          // fetched | new (no peer had one) | failed
	Origin  string   `json:"origin,omitempty"` // the peer that published the estimate
	Round   uint64   `json:"round,omitempty"`
	Step    uint64   `json:"step,omitempty"`
	Bytes   int64    `json:"bytes,omitempty"`
	Took    Number   `json:"took_s"`
	Donors  []string `json:"donors,omitempty"` // the peers that sent ranges, by decreasing amount
	Error   string   `json:"error,omitempty"`
}

// StateServe records that this peer sent all or part of a state to a joining peer.
type StateServe struct {
	Peer  string `json:"p"`
	Step  uint64 `json:"step"`
	Bytes int64  `json:"bytes"`
	Took  Number `json:"took_s"`
}

// Warn is a warning. Count is the number of its occurrences since it was last logged.
type Warn struct {
	ID    string `json:"id"`
	Text  string `json:"text"`
	Count int    `json:"count"`
}

// Perturb records the start or the end of a fault in a testnet's schedule.
type Perturb struct {
	End     bool     `json:"-"`
	ID      string   `json:"id"`
	Do      string   `json:"do"`
	Targets []string `json:"targets"`
	Args    string   `json:"args,omitempty"`
	Line    int      `json:"line,omitempty"` // of the manifest
}
