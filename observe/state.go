package observe

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/starling-ml/starling/consensus"
)

// State is the snapshot that /api/v1/state serves and the status command prints. The meter fills in what it derives
// from events. The driver adds addresses, names and links.
type State struct {
	V        int      `json:"v"`
	Run      string   `json:"run"`
	RunKey   string   `json:"run_key,omitempty"` // the key's fingerprint, never the key itself
	Peer     string   `json:"peer"`
	Name     string   `json:"name"`
	Time     Number   `json:"t"`
	Recipe   string   `json:"recipe"`
	Topology string   `json:"topology"`
	Version  string   `json:"version"`
	Listen   []string `json:"listen"`
	Entry    []string `json:"entry,omitempty"` // addresses of members through which a peer can join, best first
	Degree   int      `json:"degree"`          // neighbours in the current graph, linked or not

	Status     string            `json:"status"` // starting | joining | training | finished | stopped
	Round      uint64            `json:"round"`
	Step       uint64            `json:"step"`
	Loss       Number            `json:"loss"`
	StepTime   Number            `json:"step_s"` // computing time of one local step
	StepRate   Number            `json:"steps_per_s"`
	Waiting    Number            `json:"waiting_ratio"` // share of the last window
	Distance   Number            `json:"dist"`
	Eval       map[string]Number `json:"eval"`
	Figures    map[string]Number `json:"figures,omitempty"` // of the training script
	Shards     *Pass             `json:"shards,omitempty"`  // progress of the current pass over the pooled data
	Lost       int               `json:"lost"`
	Overloaded bool              `json:"overloaded"`

	Progress *Progress `json:"progress,omitempty"` // nil unless train.goal is sooner
	Scores   *Scores   `json:"scores,omitempty"`   // nil unless the peer trains on its own table

	SentBytes     uint64 `json:"sent_bytes"`
	ReceivedBytes uint64 `json:"recv_bytes"`

	CheckpointStep uint64 `json:"checkpoint_step"`
	Warning        string `json:"warning,omitempty"` // the latest active warning

	Peers []PeerState `json:"peers"`

	warnings []Warn // the active warnings, one for each ID, oldest first
}

// PeerState is one row of the table of peers, which lists this peer and every known member.
type PeerState struct {
	Peer      string   `json:"peer"`
	Name      string   `json:"name"`
	Status    string   `json:"status"` // joining | training | straggling | finished | silent | member (no summary)
	Neighbour bool     `json:"neighbour"`
	Self      bool     `json:"self"`
	Step      uint64   `json:"step"`
	StepTime  Number   `json:"step_s"`
	Path      string   `json:"path,omitempty"`
	RTT       Number   `json:"rtt_s"`
	SentBytes uint64   `json:"sent_bytes"`
	Age       Number   `json:"age_s"`
	Staleness int64    `json:"stale"`
	Weight    Number   `json:"w"`
	Influence Number   `json:"influence"`
	Addrs     []string `json:"addrs,omitempty"`
	// Sharing is set while the peer shares batches with this one.
	Sharing *Sharing `json:"sharing,omitempty"`
	Details

	mixed consensus.Time // when its estimate was last used
}

func newState(source Source) State {
	return State{
		V: 1, Run: source.Run, Peer: source.Peer, Name: source.Name, Status: "starting",
		Loss: Number(nan), Distance: Number(nan), Eval: map[string]Number{}, Listen: []string{},
		Peers: []PeerState{},
	}
}

func (s *State) add(now consensus.Time, body Body) {
	switch b := body.(type) {
	case RunStart:
		s.Recipe, s.Topology, s.Version, s.Step = b.Recipe, b.Topology, b.Version, b.Steps
		s.Status = "training"
	case RunEnd:
		s.Status = "stopped"
	case Step:
		if s.Step = b.Step; !math.IsNaN(float64(b.Loss)) {
			s.Loss = b.Loss
		}
		if b.Steps > 0 {
			s.StepTime = b.Compute / Number(b.Steps)
		}
	case Mix:
		s.addMix(now, b)
	case Window:
		s.StepRate, s.Waiting = Number(b.Steps)/b.Span, b.Wait/b.Span
	case Pass:
		s.Shards = &b
	case Eval:
		for name, value := range b.Metrics {
			s.Eval[name] = Number(value)
		}
	case Figures:
		if s.Figures == nil {
			s.Figures = map[string]Number{}
		}
		maps.Copy(s.Figures, b.Values)
	case Lost:
		s.Lost += b.Steps
	case Straggler:
		if !s.hasFinished(b.Peer) {
			s.Row(b.Peer).Status = map[bool]string{true: "straggling", false: "training"}[b.On]
		}
	case Link:
		if b.Up && s.hasFinished(b.Peer) {
			s.Row(b.Peer).Status = "member"
		}
	case Member:
		if b.Change != "join" {
			s.depart(b)
		}
	case Checkpoint:
		s.clearWarning(checkpointFailed)
		if b.Outcome == "ok" {
			s.CheckpointStep = b.Step
		} else {
			s.warn(Warn{ID: checkpointFailed, Text: b.Error})
		}
	case Warn:
		s.warn(b)
	}
}

// checkpointFailed is the ID of the warning about a failed checkpoint. It is not logged, because checkpoints have their
// own events.
const checkpointFailed = "W110"

func (s *State) warn(w Warn) {
	s.clearWarning(w.ID)
	s.warnings = append(s.warnings, w)
	s.Warning = w.Text
}

// clearWarning removes a warning. The latest remaining one becomes State.Warning.
func (s *State) clearWarning(id string) {
	s.warnings = slices.DeleteFunc(s.warnings, func(w Warn) bool { return w.ID == id })
	s.Warning = ""
	if last := len(s.warnings) - 1; last >= 0 {
		s.Warning = s.warnings[last].Text
	}
}

func (s *State) addMix(now consensus.Time, b Mix) {
	s.Round, s.Distance = b.Round, b.Distance
	for _, used := range b.Used {
		row := s.Row(used.Peer)
		row.Age, row.Staleness, row.Weight, row.mixed = used.Age, used.Staleness, used.Weight, now
	}
	for i := range s.Peers {
		s.Peers[i].Influence = 0
	}
	for peer, share := range b.Influence {
		s.Row(peer).Influence = share
	}
}

// Row returns the row of a peer, and adds it if it is missing.
func (s *State) Row(peer string) *PeerState {
	at, found := s.find(peer)
	if !found {
		s.Peers = slices.Insert(s.Peers, at, PeerState{Peer: peer, Name: peer, Status: "member"})
	}
	return &s.Peers[at]
}

func (s *State) find(peer string) (at int, found bool) {
	return sort.Find(len(s.Peers), func(i int) int { return cmp.Compare(peer, s.Peers[i].Peer) })
}

// at returns a copy that the meter will not modify, with ages as of now.
func (s *State) at(now consensus.Time) State {
	c := *s
	c.Time = Seconds(consensus.Duration(now))
	c.Eval, c.Figures = maps.Clone(s.Eval), maps.Clone(s.Figures)
	c.Peers, c.warnings = slices.Clone(s.Peers), nil
	for i := range c.Peers {
		if row := &c.Peers[i]; row.mixed > 0 {
			row.Age += Seconds(consensus.Duration(now - row.mixed))
		}
	}
	return c
}
