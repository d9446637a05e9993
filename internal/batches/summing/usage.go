package summing

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

// Usage says where the time of a trainer's shared steps has gone. All fields are totals.
type Usage struct {
	Steps   uint64
	Batches float64 // its portions of them

	Computing  protocol.Duration // including its loader and optimizer
	Waiting    protocol.Duration // for the gradients and outputs of other peers
	Exchanging protocol.Duration // as far as that has not overlapped with either
}

// Since returns the usage after an earlier one, or all of it if the peer has restarted in between.
func (u Usage) Since(earlier Usage) Usage {
	since := Usage{
		Steps: u.Steps - earlier.Steps, Batches: u.Batches - earlier.Batches,
		Computing: u.Computing - earlier.Computing, Waiting: u.Waiting - earlier.Waiting,
		Exchanging: u.Exchanging - earlier.Exchanging,
	}
	if u.Steps <= earlier.Steps || !since.valid() {
		return u
	}
	return since
}

func (u Usage) valid() bool {
	return min(u.Computing, u.Waiting, u.Exchanging) >= 0 && u.Batches >= 0 && u.Batches <= float64(u.Steps)
}

// Sums counts the sums that a peer's trainers have applied.
type Sums struct {
	All, Rounded int
	FewestBits   gradient.Bits // of any
}

// Add counts one more.
func (s *Sums) Add(bits gradient.Bits) {
	s.All++
	s.FewestBits = min(cmp.Or(s.FewestBits, bits), bits)
	if bits != gradient.Exact {
		s.Rounded++
	}
}

// Report describes the shared steps for the user.
type Report struct {
	Division protocol.Division // of the trainer's last batch
	Solo     string            // why each peer trains the script's batches by itself, or ""
	Loads    bool              // the trainer takes the state of another peer in place of that batch
	Bits     gradient.Bits     // of its sum
	Sums     Sums
	Usage    map[protocol.Peer]Usage // of this peer and its neighbours, if that batch was shared
	Record   audit.Record
	Excluded map[protocol.Peer]audit.Finding // the trainers that have failed their audits
}

// Report returns a new report.
func (m *Machine) Report() Report {
	r := Report{Division: m.division, Solo: m.trainer.solo.why, Loads: m.trainer.hasLoaded, Sums: m.trainer.sums}
	r.Record = m.trainer.checks.record
	r.Excluded = map[protocol.Peer]audit.Finding{}
	for _, l := range filter(m.group, func(l *link) bool { return l.Standing.IsExcluded() }) {
		r.Excluded[l.name] = l.Standing.Fault
	}
	if r.Division.Shared() {
		r.Bits = m.trainer.applied
		r.Usage = map[protocol.Peer]Usage{}
		for _, l := range filter(m.group, func(l *link) bool { return l.Usage.Steps > 0 }) {
			r.Usage[l.name] = l.Usage
		}
	}
	return r
}

// account books the time since the last event.
func (m *Machine) account(elapsed protocol.Duration) {
	switch s, u := m.self, &m.trainer.usage; {
	case elapsed <= 0 || s.At.Chain == 0 || s.Phase == Absent:
	case m.trainer.exchange != nil:
		u.Waiting += elapsed
	case s.Phase != Waiting:
		u.Computing += elapsed
	case m.awaitsGradient():
		u.Waiting += elapsed
	default:
		u.Exchanging += elapsed
	}
}

func (m *Machine) awaitsGradient() bool {
	leader := m.leader()
	if leader == nil {
		return m.source() == nil
	}
	return len(leader.Plan.Terms) == 0 || slices.ContainsFunc(leader.Plan.Terms, func(t Task) bool {
		l := m.peer(t.Peer)
		return l != nil && l.Phase != Waiting
	})
}

// accountCopies moves the time in which the trainer has coded and copied vectors.
func (m *Machine) accountCopies(took protocol.Duration) {
	u := &m.trainer.usage
	took = min(max(took, 0), u.Computing)
	u.Computing -= took
	u.Exchanging += took
}

func (m *Machine) accountStep(p *Plan) {
	u := &m.trainer.usage
	u.Steps++
	u.Batches += min(float64(p.partsOf(m.self.id))/float64(m.self.Offer.Parts()), 1)
	m.trainer.applied = p.Bits
	m.trainer.sums.Add(p.Bits)
	m.self.Usage = *u
}
