package dashboard

import (
	"math"
	"slices"
	"strconv"

	"github.com/starling-ml/starling/observe"
)

// row is a peer on the page.
type row struct {
	observe.MeshRow
	label string // its name, with its short ID if another peer has the same name
}

// maxDeparted is the number of departed peers that stay on the page.
const maxDeparted = 32

// nextRows returns the rows for a sample's peers, followed by those of departed peers. It also returns the IDs of the
// departed peers that no longer fit.
func nextRows(before []row, peers []observe.PeerState) (rows []row, forgotten []string) {
	listed := make(map[string]bool, len(peers))
	for _, r := range observe.MeshRows(peers) {
		rows, listed[r.Peer] = append(rows, row{MeshRow: r}), true
	}
	for _, r := range before { // the newest departures come first
		switch {
		case listed[r.Peer]:
		case len(rows) >= len(peers)+maxDeparted:
			forgotten = append(forgotten, r.Peer)
		default:
			last := &observe.PeerState{Peer: r.Peer, Name: r.Name, Step: r.Step}
			state := observe.Gone
			if r.State == observe.Finished {
				state = r.State
			}
			rows = append(rows, row{MeshRow: observe.MeshRow{PeerState: last, State: state}})
		}
	}
	names := make(map[string]int, len(rows))
	for _, r := range rows {
		names[r.Name]++
	}
	for i := range rows {
		r := &rows[i]
		if r.label = r.Name; r.Name == "" || names[r.Name] > 1 {
			r.label += "/" + observe.ShortID(r.Peer)
		}
	}
	return rows, forgotten
}

// active reports whether the row's measurements are current.
func (r row) active() bool { return !r.Absent() && r.State != observe.Paused }

// figure is a number for the page: it is null unless it is finite.
type figure float32

// MarshalJSON implements json.Marshaler.
func (f figure) MarshalJSON() ([]byte, error) { return f.append(nil), nil }

func (f figure) append(text []byte) []byte {
	if x := float64(f); !math.IsNaN(x) && !math.IsInf(x, 0) {
		return strconv.AppendFloat(text, x, 'g', -1, 32)
	}
	return append(text, "null"...)
}

// meshMessage is the current state of the mesh, which all pages get.
type meshMessage struct {
	Run      Run               `json:"run"`
	RunID    int               `json:"run_id"`
	Ended    string            `json:"ended"`
	Time     float64           `json:"t"`
	Progress *observe.Progress `json:"progress,omitempty"`
	Scores   *observe.Scores   `json:"scores,omitempty"`
	Peers    []peerView        `json:"peers"`
	Model    map[string]figure `json:"model"`
	Warnings []warningView     `json:"warnings"`
	Plain    bool              `json:"plain,omitempty"`
}

type peerView struct {
	ID        string            `json:"id"`
	Name      string            `json:"name"`
	State     string            `json:"state"`
	Self      bool              `json:"self,omitempty"`
	Speaks    bool              `json:"speaks,omitempty"`
	Slowed    float64           `json:"slowed,omitempty"`
	Step      uint64            `json:"step"`
	StepTime  figure            `json:"step_s"`
	Influence figure            `json:"influence"`
	Values    map[string]figure `json:"values"`
	Links     []linkView        `json:"links"`
	Sharing   *observe.Sharing  `json:"sharing,omitempty"`
}

type linkView struct {
	To        int    `json:"to"` // index in Peers
	Role      string `json:"role"`
	Path      string `json:"path,omitempty"`
	Averaged  figure `json:"averaged"`
	Fresh     figure `json:"fresh"`
	Influence figure `json:"influence"`
}

// mesh builds the message for the current sample. The caller holds mu.
func (b *Board) mesh() meshMessage {
	m := meshMessage{
		Run: b.run, RunID: b.runID, Ended: b.ended, Time: b.sample.Time, Peers: make([]peerView, len(b.rows)),
		Model: map[string]figure{}, Warnings: warningsOf(b.rows), Progress: b.sample.Progress, Scores: b.sample.Scores,
		Plain: b.sample.Plain,
	}
	for name, value := range b.sample.Model {
		m.Model[name] = figure(value)
	}
	index := indexOf(b.rows)
	for i, r := range b.rows {
		p := peerView{
			ID: r.Peer, Name: r.label, State: r.State, Self: r.Self, Slowed: b.sample.Slowed[r.Peer], Step: r.Step,
			StepTime: figure(r.StepTime), Influence: figure(r.Share), Values: map[string]figure{}, Links: []linkView{},
			Sharing: r.Sharing, Speaks: r.Name != "" && r.Name == b.sample.Speaker,
		}
		if b.sample.Plain && isUnreachable(r, b.rows) {
			p.State = unreachable
		}
		for name, value := range r.values {
			p.Values[name] = figure(value)
		}
		if r.State == observe.Finished { // its last values are its result
			for name, value := range r.Values {
				p.Values[name] = figure(value)
			}
		}
		for _, l := range r.Links {
			if to, known := index[l.Peer]; known && to != i && !r.Absent() && b.rows[to].State != observe.Finished {
				l.Up = l.Up && b.rows[to].State != observe.Gone // the report may be older
				p.Links = append(p.Links, linkView{
					To: to, Role: l.Role(), Path: l.Path,
					Averaged: figure(l.Averaged), Fresh: figure(l.Fresh), Influence: figure(l.Influence),
				})
			}
		}
		m.Peers[i] = p
	}
	return m
}

// unreachable is the state of a peer between the loss of its links and its removal, which takes some seconds.
const unreachable = "unreachable"

// isUnreachable reports whether another peer was training, and all links to it are down.
func isUnreachable(r row, rows []row) bool {
	if r.Self || !r.active() || r.Step == 0 {
		return false
	}
	down := 0
	for _, other := range rows {
		if link, has := other.linkTo(r.Peer); has && other.active() {
			if link.Up {
				return false
			}
			down++
		}
	}
	return down > 0
}

func indexOf(rows []row) map[string]int {
	index := make(map[string]int, len(rows))
	for i, r := range rows {
		index[r.Peer] = i
	}
	return index
}

// Names of the charts that every peer has. A script's figure cannot take them, because its name must be printable.
const (
	rateChart    = "\tsteps/s"
	waitingChart = "\twaiting"
)

// values iterates over the row's current measurements, by chart.
func (r row) values(yield func(chart string, value observe.Number) bool) {
	if !r.active() || r.Step == 0 && len(r.Values) == 0 {
		return
	}
	if !yield(rateChart, r.StepRate) || !yield(waitingChart, r.Waiting) {
		return
	}
	for name, value := range r.Values {
		if !yield(name, value) {
			return
		}
	}
}

// linkTo returns the row's link to a peer.
func (r row) linkTo(peer string) (observe.LinkState, bool) {
	if at := slices.IndexFunc(r.Links, func(l observe.LinkState) bool { return l.Peer == peer }); at >= 0 {
		return r.Links[at], true
	}
	return observe.LinkState{}, false
}
