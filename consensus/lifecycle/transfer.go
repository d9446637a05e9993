package lifecycle

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// This file copies a final model between neighbours, in parts. The receiver repeats a request until the part has
// arrived, and writes only a part that has the hash in the record.

// download is a copy in progress. It continues with any neighbour that holds the same model.
type download struct {
	record  *protocol.Final
	donor   consensus.Peer
	parts   []wantedPart // by fragment
	written int
	largest int  // bytes of a part that has arrived
	moving  bool // a part has arrived since the last retry

	// See relay.go.
	order        []int // of the requests
	stripe       int   // the first ones, which no neighbour is expected to pass on
	failedRelays map[consensus.Peer]bool

	// The state completing uses these, and no parts.
	hasBuffers bool           // the driver has fetched them
	movedAt    consensus.Time // when they were requested, or bytes last arrived
}

type wantedPart struct {
	state partState
	from  consensus.Peer // of which it was last requested
	relay consensus.Peer // that has announced it, if any
	patch []byte         // an earlier one, of which some groups did not decode
}

type partState int

const (
	unrequested partState = iota
	requested
	arrived
	written
)

// copyWindow is the size of the parts that one peer requests ahead.
const copyWindow = 8 << 20

func newDownload(record *protocol.Final) *download {
	return &download{
		record: record, parts: make([]wantedPart, len(record.Parts)), moving: true,
		failedRelays: map[consensus.Peer]bool{},
	}
}

func (d *download) complete() bool { return d.written == len(d.parts) }

// chooseDonor keeps the donor while it has the model. Otherwise it prefers the source, since a trainer with narrower
// types does not store the exact values.
func (a *agreement) chooseDonor(m *Machine) (donor consensus.Peer) {
	d := a.download
	for peer, p := range m.job.partners.sorted {
		switch offer := p.offer(d.record.Total); {
		case offer == nil || offer.Hash != d.record.Hash || a.refused[peer]:
		case a.state == completing && offer.Source != d.record.Source:
		case peer == d.donor:
			return peer
		case donor == "" || peer == d.record.Source:
			donor = peer
		}
	}
	return donor
}

// requestParts fills the window. Until a part has arrived, it expects them in float32.
func (a *agreement) requestParts(m *Machine, retrying bool) {
	d, donor := a.download, a.chooseDonor(m)
	if donor == "" {
		return
	}
	if d.order == nil {
		d.assignStripe(m)
	}
	stalled := retrying && !d.moving
	open := d.reopenRequests(donor, stalled)
	d.moving = d.moving && !retrying
	window := max(copyWindow/cmp.Or(d.largest, 4*a.parts.layout.Size), 2)
	narrow := min(max(len(d.parts)/relayWindows, 1), window)
	for k, index := range d.order {
		p := &d.parts[index]
		switch {
		case p.state != unrequested:
			continue
		case p.relay != "" && open[p.relay] < 2*narrow:
			p.from = p.relay
		case open[donor] < narrow || k < d.stripe && open[donor] < window:
			p.from = donor
		default:
			continue
		}
		p.state = requested
		p.patch = nil // it may be another neighbour's
		open[p.from]++
		m.sendFragment(p.from, consensus.Fragment{Kind: protocol.FragmentFetch, ID: d.record.Hash, Index: index})
	}
}

// reopenRequests marks the requests that must be repeated, and counts the others by neighbour.
func (d *download) reopenRequests(donor consensus.Peer, stalled bool) map[consensus.Peer]int {
	awaitsDonor := slices.ContainsFunc(d.parts, func(p wantedPart) bool { return p.state == requested && p.from == donor })
	open := map[consensus.Peer]int{}
	for i := range d.parts {
		switch p := &d.parts[i]; {
		case p.state == unrequested || p.state == written:
		case p.state == requested && (donor != d.donor || stalled && (p.from == donor || !awaitsDonor)):
			p.state = unrequested
			p.relay = ""
		default:
			open[p.from]++
		}
	}
	d.donor = donor
	return open
}

// receivePart reports whether a message is a part that the peer has requested.
func (a *agreement) receivePart(m *Machine, from consensus.Peer, f consensus.Fragment) bool {
	d := a.download
	if a.state != fetching || f.Kind != protocol.FragmentPart || f.ID != d.record.Hash {
		return false
	}
	p := &d.parts[f.Index]
	if p.state != requested || from != p.from {
		return false
	}
	p.state = arrived
	d.moving = true
	d.largest = max(d.largest, len(f.Data))
	a.parts.rounded = f.Compact
	task := protocol.Task{
		Op: protocol.OpWrite, Index: f.Index, Data: f.Data, Compact: f.Compact, Limit: a.parts.maxGrowth,
		Expect: &protocol.Expected{Hash: d.record.Parts[f.Index], Patch: p.patch},
	}
	if f.Compact && p.patch == nil {
		p.patch = slices.Clone(f.Data) // the driver reuses the data of a task
	}
	a.parts.add(task, func(out protocol.Outcome) {
		switch {
		case out.Fault != 0:
			*p = wantedPart{}
			a.refused[from] = a.refused[from] || from == d.donor // a relay with narrower types stores other values
			d.dropRelay(from)
			m.emit(consensus.Ignored{From: from, Reason: protocol.ReasonMalformed})
		case out.Data != nil:
			p.state = requested
			m.sendFragment(from, consensus.Fragment{Kind: protocol.FragmentMissing, ID: f.ID, Index: f.Index, Data: out.Data})
		default:
			*p = wantedPart{state: written}
			d.written++
			a.announcePart(m, f.Index, from)
			a.watchdog.progressed(m.now)
		}
	})
	return true
}

// uploads holds the parts that are being read or sent, by neighbour. A repeated request for one is ignored.
type uploads map[consensus.Peer][]*upload

type upload struct {
	kind  protocol.FragmentKind // of the request
	index int
	seq   uint64 // 0: not read yet
}

// resolve reports whether a message that was sent or has failed is a part.
func (all uploads) resolve(to consensus.Peer, seq uint64) bool {
	at := slices.IndexFunc(all[to], func(u *upload) bool { return u.seq == seq })
	if at >= 0 {
		all[to] = slices.Delete(all[to], at, at+1)
	}
	return at >= 0
}

// serve reports whether a message requests a part of the model that the peer holds. A joining peer of recipe trickle
// asks for any model, and has no values that a patch could start from.
func (a *agreement) serve(m *Machine, to consensus.Peer, f consensus.Fragment) bool {
	task := protocol.Task{Op: protocol.OpRead, Index: f.Index}
	joins := f.Kind == protocol.FragmentFetch && f.Phase == protocol.PhaseJoining
	switch {
	case joins && a.held == nil: // it asks again
		m.sendFragment(to, consensus.Fragment{Kind: protocol.FragmentCancel, Index: f.Index})
		return true
	case joins:
	case !a.hasPart(f.ID, f.Index):
		return false
	case f.Kind == protocol.FragmentFetch:
		task.Compact = a.parts.rounded
	case f.Kind == protocol.FragmentMissing && len(f.Data) == a.parts.layout.MaxLength(f):
		task.Compact, task.Data = true, f.Data
	default:
		return false
	}
	// A request for missing groups may overtake the acknowledgement of its patch.
	answers := func(u *upload) bool {
		return u.index == f.Index && (u.kind == f.Kind || f.Kind == protocol.FragmentFetch)
	}
	if slices.ContainsFunc(a.uploads[to], answers) {
		a.watchdog.busy(m.now) // the link is slow, and the neighbour still waits
		return true
	}
	u := &upload{kind: f.Kind, index: f.Index}
	a.uploads[to] = append(a.uploads[to], u)
	a.parts.add(task, func(out protocol.Outcome) {
		if out.Fault != 0 { // this peer's own model has diverged
			a.becomeAbandoned(m)
			return
		}
		u.seq = m.sendFragment(to, consensus.Fragment{
			Kind: protocol.FragmentPart, ID: f.ID, Index: f.Index, Data: out.Data, Compact: task.Compact,
			Position: m.ModelPosition(),
		})
	})
	return true
}

// inviteJoiners tells the neighbours of recipe trickle that have not stopped that this peer has a model.
func (m *Machine) inviteJoiners(retrying bool) {
	if !m.fragmented {
		return
	}
	for peer, p := range m.job.Neighbours {
		if p.Stage < protocol.StageAveraging && (retrying || slices.Contains(m.job.untold, peer)) {
			m.sendFragment(peer, consensus.Fragment{Kind: protocol.FragmentStatus})
		}
	}
}

// sendFragment sends a message for the recipe, which has stopped. It returns the sequence number.
func (m *Machine) sendFragment(to consensus.Peer, f consensus.Fragment) uint64 {
	f.Phase = protocol.PhaseFinishing
	f.Round, f.Steps = m.Round(), m.Steps()
	if f.Kind.HasData() {
		m.lastSeq++
		f.Seq = m.lastSeq
	}
	m.emit(consensus.Send{To: to, Message: f})
	return f.Seq
}
