package summing

import (
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/seed"
)

// link is what a peer knows about another while their link is up.
type link struct {
	Status // the latest
	name   protocol.Peer
	id     ID

	speaking speaking
	listening

	told     Status       // of this peer
	control  []Message    // small messages that wait for the end of the machine's step
	queue    []Message    // bulk messages that wait for the window
	inFlight int          // those that await Sent
	offered  map[Key]bool // the chunks of the current round that were queued
	filled   bool         // it has been sent fillers

	inbox     map[Key]gradient.Vector // chunks of this round and the next
	outputs   outputs
	meter     meter
	movedAt   protocol.Time // when its Head last changed
	isAsked   bool          // this peer has sent it an Ask in this round
	answer    Answer        // to that
	served    uint64        // the Serial of its last Request that this peer has accepted
	otherData bool          // its trainer has been seen to read other samples
}

const (
	// window is the number of bulk messages behind which a status may have to wait.
	window = 4
	// maxBacklog bounds the inbox of a link, and the queue to which its requests are added, in gradients.
	maxBacklog = 8
)

func newLink(name protocol.Peer) *link {
	return &link{
		name: name, id: ID(seed.Derive(0, string(name))), offered: map[Key]bool{}, inbox: map[Key]gradient.Vector{},
		outputs: outputs{complete: map[CallID][]byte{}},
	}
}

// reaches reports whether two peers both list the link between them.
func (l *link) reaches(other *link) bool {
	return slices.Contains(items(l.Links), other.id) && slices.Contains(items(other.Links), l.id)
}

// beginRound forgets the chunks that a peer at a step has no use for. It also forgets the last Ask, because a trainer
// that restarts may return to an earlier head, and then needs the sum again.
func (l *link) beginRound(step uint64) {
	l.isAsked = false
	l.answer = Answer{}
	clear(l.offered)
	maps.DeleteFunc(l.inbox, func(k Key, _ gradient.Vector) bool { return !k.isDue(step) })
}

func (k Key) isDue(step uint64) bool { return k.Step == step || k.Step == step+1 }

func (m *Machine) link(name protocol.Peer) *link {
	if i := slices.IndexFunc(m.links, func(l *link) bool { return l.name == name }); i >= 0 {
		return m.links[i]
	}
	return nil
}

func (m *Machine) addLink(name protocol.Peer) {
	m.removeLink(name)
	l := newLink(name)
	l.speaking.newsAt = m.now
	m.links = append(m.links, l)
	slices.SortFunc(m.links, byID)
	m.listLinks()
}

func (m *Machine) removeLink(name protocol.Peer) {
	l := m.link(name)
	if l == nil {
		return
	}
	if l.id == m.self.Want.Donor {
		m.self.Want = Request{}
	}
	if d := m.deliveryTo(l.id); d != nil {
		d.serial = 0
	}
	m.links = filter(m.links, func(other *link) bool { return other != l })
	m.log.gapUntil = m.self.Head.Step + 2
	for _, other := range m.links { // their answers may have relied on chunks in its inbox
		other.isAsked = false
	}
	m.listLinks()
}

func (m *Machine) disconnect(l *link) {
	m.removeLink(l.name)
	m.emit(Disconnect{Peer: l.name})
}

func (m *Machine) listLinks() {
	var ids []ID
	for _, l := range m.links {
		if slices.Contains(m.view.Peers, l.name) && len(ids) < MaxPeers-1 {
			ids = append(ids, l.id)
		}
	}
	m.self.Links = &ids
	m.regroup()
}

func (m *Machine) receive(e Received) {
	l := m.link(e.From)
	if l == nil {
		return
	}
	l.hear(m.now)
	if status, ok := e.Message.(Status); ok {
		m.receiveStatus(l, status)
	}
	if !slices.Contains(m.group, l) {
		return
	}
	switch message := e.Message.(type) {
	case Chunk:
		m.timeArrival(l, PayloadSize(message), message.More)
		m.receiveChunk(l, message)
	case Filler:
		if m.timeArrival(l, len(message.Data), message.More); !message.More {
			m.endSample(l)
		}
	case Ask:
		m.serve(l, message)
	case Answer:
		l.answer = message
	case Copy:
		m.timeArrival(l, len(message.Data), !message.Last)
		m.receiveCopy(l, message)
	case Output:
		l.outputs.receive(message)
	}
}

func (m *Machine) receiveStatus(l *link, status Status) {
	earlier := l.Status
	l.Status = status
	if status.Head != earlier.Head {
		l.movedAt = m.now
	}
	if !slices.Equal(items(earlier.Links), items(status.Links)) {
		m.regroup()
	}
	l.hearContact(earlier.Contact)
	m.compareData(l)
}

func (m *Machine) receiveChunk(l *link, c Chunk) {
	switch chunks := m.chunks(); {
	case !c.isDue(m.self.Head.Step) || m.self.Head.Chain == 0:
	case c.Index >= chunks.count || PayloadSize(c) != chunks.shape(c.Index).Bytes(c.Values.Bits),
		len(l.inbox) >= maxBacklog*max(chunks.count, evenChunks): // one peer may own most of a few chunks
		m.disconnect(l)
	default:
		l.inbox[c.Key] = c.Values
		if c.Used {
			m.noteUsed(l, c.Key)
		}
	}
}

// offer sends a chunk of the current round, unless the peer has it. to may be nil or this peer.
func (m *Machine) offer(to *link, c Chunk) {
	switch {
	case to == m.self:
		to.inbox[c.Key] = c.Values
	case to != nil && !to.offered[c.Key]:
		to.offered[c.Key] = true
		to.queue = append(to.queue, c)
	}
}

func (m *Machine) handleSent(to protocol.Peer) {
	if l := m.link(to); l != nil {
		l.inFlight--
		m.flush(l)
	}
}

// flush sends this peer's status if it has changed, the control messages, and as many bulk messages as the window
// allows. If that leaves the link without a message for as long as this peer has promised, it repeats the status.
//
// No other function sends. A peer ignores all other messages until a status has listed the link, so that comes first.
func (m *Machine) flush(l *link) {
	if status := m.statusFor(l); l.told != status && slices.Contains(items(m.self.Links), l.id) {
		l.told = status
		l.speaking.speak(m.now)
		m.emit(Send{To: l.name, Message: l.told})
	}
	for _, message := range l.control {
		m.emit(Send{To: l.name, Message: message})
	}
	l.control = nil
	for l.inFlight < window {
		message := m.nextBulk(l)
		if message == nil {
			break
		}
		m.emit(Send{To: l.name, Message: message})
		l.inFlight++
		l.speaking.speak(m.now)
	}
	if m.now >= l.repeatAt() {
		l.speaking.sentAt = m.now
		m.emit(Send{To: l.name, Message: l.told})
	}
}

// nextBulk takes the next message of the queue, or else the next piece of a state. It returns nil if there is neither.
func (m *Machine) nextBulk(l *link) Message {
	if len(l.queue) == 0 {
		return m.nextPiece(l)
	}
	message := withMore(l.queue[0], len(l.queue) > 1)
	l.queue[0] = nil
	l.queue = l.queue[1:]
	return message
}

func withMore(m Message, more bool) Message {
	switch m := m.(type) {
	case Chunk:
		m.More = more
		return m
	case Filler:
		m.More = more
		return m
	}
	return m
}
