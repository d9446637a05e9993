package summing

import (
	"slices"

	"github.com/starling-ml/starling/internal/batches/gradient"
)

// log holds the latest sums, for this peer's trainer and for peers that lag. Each follows the one before it, and the
// last has led to the head.
type log struct {
	records  []record
	gapUntil uint64 // a link may have lost chunks of the steps before this one
}

type record struct {
	*Entry
	sum [][]byte
}

// A log holds between minRecords and maxRecords sums, as far as maxLogBytes allows. It keeps spareLogBytes even if no
// linked peer needs them, so that one with a small model returns from a pause without a copy.
const (
	minRecords, maxRecords = 3, 64
	maxLogBytes            = 512 << 20
	spareLogBytes          = 32 << 20
)

// head returns the state to which the sum leads.
func (e *Entry) head() Head {
	chain := hash(e.Parent.Chain, e.Plan.vector(e.Parent), uint64(e.Checksum))
	return Head{Step: e.Parent.Step + 1, Depth: e.Parent.Depth + 1, Chain: chain}
}

// after returns the record that follows a head. Its Entry is nil if there is none.
func (l *log) after(h Head) record {
	if i := slices.IndexFunc(l.records, func(r record) bool { return r.Parent == h }); i >= 0 {
		return l.records[i]
	}
	return record{}
}

// leadsFrom reports whether the log has all sums that follow a head.
func (m *Machine) leadsFrom(h Head) bool { return h == m.self.Head || m.log.after(h).Entry != nil }

func (m *Machine) bytesOf(records []record) (bytes int64) {
	for _, r := range records {
		bytes += int64(m.self.Offer.Bytes(r.Plan.Bits))
	}
	return bytes
}

// hasRoom reports whether a log with some records can take another like the last.
func (m *Machine) hasRoom(records []record) bool {
	count := len(records)
	return count < minRecords || count < maxRecords && m.bytesOf(records)+m.bytesOf(records[count-1:]) <= maxLogBytes
}

// restartLog begins an empty log at a head.
func (m *Machine) restartLog(h Head) {
	m.log = log{gapUntil: m.log.gapUntil}
	if old := m.self.Head.Step; h.Step < old { // it drops the chunks of sums of which it may be a member
		m.log.gapUntil = max(m.log.gapUntil, old+2)
	}
	m.self.Last = nil
	m.copy.state = nil
	m.trainer.next = h
	m.moveHead(h)
}

func (m *Machine) append(r record) {
	m.log.records = append(m.log.records, r)
	m.self.Last = r.Entry
	m.budget.charge(m.now, r.Entry)
	m.moveHead(r.head())
	m.renewPromises(&r.Plan)
}

func (m *Machine) moveHead(h Head) {
	m.self.Head = h
	m.self.Plan = nil
	m.trainer.lacksState = false
	m.round = round{opened: m.now, voteOpened: m.now, terms: map[uint64]bool{}}
	m.cancelCopy()
	m.checkFull()
	m.self.beginRound(h.Step)
	for _, l := range m.links {
		l.beginRound(h.Step)
		m.endSample(l)
	}
}

func (m *Machine) checkFull() {
	unapplied := int(m.self.Head.Step - m.trainer.next.Step)
	m.self.Full = !m.hasRoom(m.log.records[len(m.log.records)-unapplied:])
}

// trimLog drops the sums that no peer will ask for. It keeps all that the trainer has yet to apply.
func (m *Machine) trimLog() {
	needed := m.trainer.next.Step
	for _, l := range m.group {
		if l.Phase != Absent && m.leadsFrom(l.Head) {
			needed = min(needed, l.Head.Step)
		}
	}
	for _, d := range filter(m.deliveries, m.keepsSums) {
		needed = min(needed, d.head.Step)
	}
	for records := &m.log.records; len(*records) > 0; *records = slices.Delete(*records, 0, 1) {
		oldest := (*records)[0].Parent.Step
		useful := oldest >= needed || m.bytesOf(*records) <= m.spareLog
		if oldest >= m.trainer.next.Step || useful && m.hasRoom((*records)[1:]) {
			return
		}
	}
}

// entryAfter returns what the peer has said about the sum that follows a head, or nil.
func (l *link) entryAfter(h Head) *Entry {
	switch {
	case l.answer.Parent == h:
		return l.answer.Entry
	case l.Last != nil && l.Last.Parent == h:
		return l.Last
	}
	return nil
}

// source returns a peer whose log may have the sum that follows the head, or nil.
func (m *Machine) source() (best *link) {
	head := m.self.Head
	for _, l := range m.group {
		isAhead := l.Head.Chain != 0 && l.Head.Step > head.Step && l.Head.Depth-head.Depth == l.Head.Step-head.Step
		lacks := l.answer == Answer{Parent: head}
		switch {
		case !isAhead || lacks || l.silent:
		case l.isAsked:
			return l
		case best == nil || l.entryAfter(head) != nil:
			best = l
		}
	}
	return best
}

// catchUp appends the next sum of another peer's log, and reports whether the machine's state has changed. A member of
// that sum is sent its chunks by their owners, unless one is silent. Any other peer asks for them.
func (m *Machine) catchUp(source *link) bool {
	head := m.self.Head
	entry := source.entryAfter(head)
	isMember := entry != nil && slices.Contains(entry.Plan.Members, m.self.id)
	if entry != nil {
		switch sum, checksum := m.collect(&entry.Plan); {
		case sum == nil:
		case checksum == entry.Checksum:
			m.append(record{Entry: entry, sum: sum})
			m.countAbsence(!isMember && !m.self.Full, 1)
			return true
		default: // the peer needs a copy of the state
			source.answer = Answer{Parent: head}
			return true
		}
	}
	isSilentOwner := func(l *link) bool { return l.silent && slices.Contains(entry.Plan.owners(), l.id) }
	isSent := isMember && head.Step >= m.log.gapUntil && m.find(isSilentOwner) == nil
	if !isSent && !source.isAsked {
		source.isAsked = true
		source.control = append(source.control, Ask{Parent: head, Only: m.lacking(entry)})
	}
	return false
}

// lacking returns Ask.Only. A sum that all members ask for would otherwise occupy the source's link for several steps.
func (m *Machine) lacking(e *Entry) (indexes []int) {
	if e == nil {
		return nil
	}
	count, vector := m.chunks().count, e.Plan.vector(e.Parent)
	for i := range count {
		if m.holder(Key{Step: e.Parent.Step, Vector: vector, Index: i}, e.Plan.Bits) == nil {
			indexes = append(indexes, i)
		}
	}
	if len(indexes) == count || len(indexes) > maxAsked {
		return nil
	}
	return indexes
}

// serve answers a peer that lags.
func (m *Machine) serve(l *link, ask Ask) {
	r := m.log.after(ask.Parent)
	if len(l.queue) > maxBacklog*len(r.sum) {
		r = record{}
	}
	l.control = append(l.control, Answer{Parent: ask.Parent, Entry: r.Entry})
	for i, data := range r.sum {
		if _, isAsked := slices.BinarySearch(ask.Only, i); !isAsked && len(ask.Only) > 0 {
			continue
		}
		key := Key{Step: r.Parent.Step, Vector: r.Plan.vector(r.Parent), Index: i}
		l.queue = append(l.queue, Chunk{Key: key, Values: gradient.Vector{Bits: r.Plan.Bits, Data: data}})
	}
}
