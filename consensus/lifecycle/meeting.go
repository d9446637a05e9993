package lifecycle

import (
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/lineage"
	"github.com/starling-ml/starling/consensus/protocol"
)

// meetings keeps a new link from the recipe and the clock until its two ends have compared their models. Both decide by
// the same two opening reports. A peer that takes another model closes all its links (join.go), so a verdict lasts as
// long as its link. Only a peer of recipe trickle reports twice, because it fetches its model over the links.
type meetings struct {
	history *lineage.History
	with    map[consensus.Peer]*meeting
	source  consensus.Lineage // trickle: of the donors from which the peer fetches; no ID: none is chosen
	told    consensus.Lineage // the last update sent to all neighbours

	// unserved is the last fetch of fragments that received none. The peer does not stop training for that model again.
	unserved consensus.FetchState

	// unclocked is the length that was trained without the clock. With Config.placed, the rest is the position.
	unclocked uint64
	heldBack  bool // the recipe lets slow peers hold the average back; see stepTimes
}

// meeting is the state of one link.
type meeting struct {
	joined      consensus.Joined // without Peer if only a report has arrived
	own, theirs consensus.Lineage
	latest      consensus.Lineage // theirs, or an update; its Steps are those counted in grown
	grown       float64           // what the neighbour's steps have added to latest.Length
	verdict     protocol.Verdict  // empty before theirs has arrived
	early       []consensus.Message
}

// maxEarly bounds the messages that are kept because they have overtaken a report.
const maxEarly = 4

func (t *meeting) open() bool { return t != nil && t.verdict == protocol.Mix }

func newMeetings(h *lineage.History, connected []consensus.Peer) *meetings {
	all := &meetings{history: h, with: map[consensus.Peer]*meeting{}}
	for _, peer := range connected { // founders have the same weights
		r := consensus.Lineage{ID: h.State().ID, Opening: true}
		all.with[peer] = &meeting{
			joined: consensus.Joined{Peer: peer, Compares: true}, own: r, theirs: r, latest: r, verdict: protocol.Mix,
		}
	}
	return all
}

func (all *meetings) of(peer consensus.Peer) *meeting {
	if all.with[peer] == nil {
		all.with[peer] = &meeting{}
	}
	return all.with[peer]
}

func (all *meetings) peers() []consensus.Peer { return slices.Sorted(maps.Keys(all.with)) }

func (all *meetings) wasUnserved(r consensus.Lineage) bool {
	return r.ID == all.unserved.Lineage && r.Length == all.unserved.Length
}

// meet handles an event that concerns a link whose use is not decided. It reports false for any other.
func (m *Machine) meet(ev consensus.Event) bool {
	switch e := ev.(type) {
	case consensus.Joined:
		if m.join == nil {
			m.linkUp(e)
		}
		return true
	case consensus.Left:
		open := m.meetings.with[e.Peer].open()
		delete(m.meetings.with, e.Peer)
		if m.chooseSource(); !open {
			m.emit(consensus.Ignored{From: e.Peer, Reason: consensus.ReasonNoLink})
		}
		return !open
	case consensus.Received:
		if r, isReport := e.Message.(consensus.Lineage); isReport && !r.Opening && m.join != nil {
			m.join.confirm(e.From, m.now)
		}
		return m.join != nil || m.withhold(e)
	}
	return false
}

func (m *Machine) linkUp(e consensus.Joined) {
	if m.job != nil { // if it first takes this peer's model, the ending waits for it
		m.job.partners.add(e.Peer, m.now).seen = m.now
	}
	t := m.meetings.of(e.Peer)
	again := t.joined.Peer != ""
	if t.joined = e; !e.Compares {
		t.verdict = protocol.Mix
	} else if !again {
		t.own = m.opening(e)
	}
	if e.Compares {
		m.emit(consensus.Send{To: e.Peer, Message: t.own})
	}
	if t.open() {
		m.handle(e)
	} else {
		m.decide(e.Peer, t)
	}
}

// withhold reports whether a message is a report, or must not reach the recipe yet.
func (m *Machine) withhold(e consensus.Received) bool {
	t := m.meetings.with[e.From]
	switch r, isReport := e.Message.(consensus.Lineage); {
	case isReport && !lineage.Valid(r):
		m.emit(consensus.Ignored{From: e.From, Reason: consensus.ReasonMalformed})
	case isReport && r.Opening:
		t = m.meetings.of(e.From)
		t.theirs, t.latest, t.grown = r, r, 0
		m.chooseSource()
		m.decide(e.From, t)
	case isReport:
		if t != nil && r.ID == t.theirs.ID {
			t.latest, t.grown = r, 0
		}
	case t == nil || t.open():
		return false
	case t.verdict == "":
		t.early = append(t.early[max(len(t.early)-maxEarly+1, 0):], e.Message)
	default:
		m.emit(consensus.Ignored{From: e.From, Reason: protocol.ReasonOtherModel})
	}
	return true
}

// decide compares the reports of a link, if both are there, and acts on a new verdict.
func (m *Machine) decide(peer consensus.Peer, t *meeting) {
	if m.join != nil || !t.joined.Compares || !t.theirs.Opening {
		return
	}
	verdict, early := m.verdictOn(peer, t), t.early
	if verdict == t.verdict {
		return
	}
	if t.open() {
		m.handle(consensus.Left{Peer: peer, Cause: consensus.Moved})
	}
	t.verdict, t.early = verdict, nil
	switch met := (consensus.Met{Peer: peer, Verdict: verdict, Own: t.own, Theirs: t.theirs}); {
	case verdict == protocol.Mix:
		m.start.begun = m.start.begun || t.theirs.Final // the neighbour may leave before it reports its progress
		m.handle(t.joined)
		for _, message := range early {
			m.handle(consensus.Received{From: peer, Message: message})
		}
	case t.own.ID == 0 || verdict == protocol.Take && (m.ending != nil || m.halted): // it has nothing to act on
	case verdict == protocol.Take && m.meetings.wasUnserved(t.theirs):
	case verdict == protocol.Take:
		m.emit(met)
		m.rejoin(t.theirs)
		m.join.giver, m.join.fetchAt = peer, m.now.Add(health.RepeatInterval)
	case verdict == protocol.Give:
		m.emit(met)
		m.emit(consensus.Send{To: peer, Message: m.Lineage()}) // see join.confirm
	default:
		m.emit(met)
	}
}

func (m *Machine) verdictOn(peer consensus.Peer, t *meeting) protocol.Verdict {
	if t.own.ID == 0 && t.theirs.ID != 0 && !m.donates(t) {
		return protocol.Unrelated // it fetches from one lineage
	}
	verdict := lineage.Compare(t.own, t.theirs, m.config.Self < peer)
	if verdict == protocol.Take && t.own.ID != t.theirs.ID && !m.believes(t.theirs.ID) {
		return protocol.Unrelated
	}
	return verdict
}

// believes reports whether the peer may give up its lineage for another. Under a robust rule, that takes more
// neighbours than there may be attackers, unless the peer is as alone as a joining one.
func (m *Machine) believes(id uint64) bool {
	return m.witnesses(id) > m.recipe.Options().Attackers || m.witnesses(m.meetings.history.State().ID) == 0
}

// witnesses returns the number of neighbours that have reported a lineage.
func (m *Machine) witnesses(id uint64) (count int) {
	for _, t := range m.meetings.with {
		if t.theirs.Opening && t.theirs.ID == id {
			count++
		}
	}
	return count
}

func (m *Machine) decideAll() {
	for _, peer := range m.meetings.peers() {
		if t := m.meetings.with[peer]; t != nil { // an earlier verdict may have closed all links
			m.decide(peer, t)
		}
	}
}

// closeLinks forgets all links, because the driver is about to close them.
func (m *Machine) closeLinks() {
	for _, peer := range m.meetings.peers() {
		if m.meetings.with[peer].open() {
			m.handle(consensus.Left{Peer: peer, Cause: consensus.Moved})
		}
	}
	clear(m.meetings.with)
}
