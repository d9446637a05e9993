package lifecycle

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// clocked is the state of a peer with Config.Clock.
type clocked struct {
	*job.Job
	placed    bool // see job.Config.Placed
	sample    []vec.Range
	sent      protocol.Progress // the last report
	sentClock float64           // the clock at that time
	sentAt    consensus.Time
	untold    []consensus.Peer // new neighbours

	obstacle   string         // see Config.noSharing
	stepped    bool           // a block has ended since the start
	undivided  bool           // the trainer cannot share its batches
	diverged   bool           // a block has, so the model may lack a shared step
	lastSumsBy consensus.Time // see appliesLastSums; 0 at the start of each block

	prefetch   *prefetch // nil unless the peer trains on while it fetches a final model
	prefetched *prefetch // the complete one for which it has stopped, until the agreement begins

	running  bool
	started  consensus.Time // of the first Step
	partners partners       // includes every linked neighbour
	// final describes the parameters, and confirmed lists who else has held them. See Machine.Final.
	final     *protocol.Final
	confirmed []consensus.Peer
}

const (
	// reportInterval is the least time between two reports that differ only by further steps.
	reportInterval = consensus.Second / 200
	// Within a long step, a peer relays the clock when it has moved by relayAfter steps.
	relayAfter = 16
)

func newClocked(c Config, o consensus.Options) *clocked {
	tensors := c.Tensors
	switch {
	case len(c.Body) > 0:
		tensors = c.Body
	case tensors == nil:
		tensors = []vec.Range{{Hi: len(c.Params) + c.InPlace}}
	}
	sample := job.SampleOf(tensors)
	j := job.New(job.Config{
		Limit: c.Limits.Steps, Gains: consensus.NoGain(o) == "", Fragmented: o.Fragmented(), Attackers: o.Attackers,
		Deadline: c.Limits.Time, Founder: !c.Join, Sample: sample, Self: c.Self, Samples: c.Samples,
		RoundSteps: o.RoundSteps(), Placed: c.placed(),
	})
	linked := partners{}
	for _, peer := range c.Connected {
		linked[peer] = &partner{linked: true}
		j.Link(peer)
	}
	return &clocked{
		Job: j, placed: c.placed(), sample: sample, untold: slices.Clone(c.Connected), partners: linked,
		obstacle: c.noSharing(o),
	}
}

// tickJob precedes every event.
func (m *Machine) tickJob() {
	j := m.job
	if !j.running {
		j.running = true
		j.started = m.now
		for _, p := range j.partners {
			p.seen = m.now
		}
		m.rewirePartners()
	}
	j.Stay(m.fetch != nil && !m.fetch.received)
	j.Tick(m.now)
}

func (j *clocked) hasNeighbours() bool {
	for range j.Neighbours {
		return true
	}
	return false
}

// Job returns the state of the run's clock. It reports false if the run has none.
func (m *Machine) Job() (job.Status, bool) {
	if m.job == nil {
		return job.Status{}, false
	}
	return m.job.Status(), true
}

// Coverage returns the parts of the training set that no peer is known to have trained.
func (m *Machine) Coverage() protocol.Coverage {
	if m.job == nil {
		return protocol.Coverage{}
	}
	return m.job.Coverage()
}

// observeEvent passes the events that concern the clock to the job, before the rest of the machine sees them. It
// reports whether the event needs no further handling.
func (m *Machine) observeEvent(ev consensus.Event) (handled bool) {
	switch e := ev.(type) {
	case consensus.Joined:
		*m.job.partners.add(e.Peer, m.now) = partner{linked: true, exempt: e.NoClock}
		if !e.NoClock {
			m.emitAll(m.job.Link(e.Peer))
			m.job.untold = append(m.job.untold, e.Peer)
		}
	case consensus.Left:
		m.partnerLeft(e)
		m.emitAll(m.job.Unlink(e.Peer))
	case consensus.Received:
		switch message := e.Message.(type) {
		case protocol.Progress:
			m.ignore(e.From, m.hearProgress(e.From, message))
			return true
		case protocol.Agreement:
			m.ignore(e.From, m.hearAgreement(e.From, message))
			return true
		}
	}
	if p := cmp.Or(m.job.prefetch, m.job.prefetched); p != nil {
		return p.handle(m, ev)
	}
	return m.isAt(agreeing) && m.ending.agreement.handle(m, ev)
}

// ignore reports why a message was ignored, unless the reason is empty.
func (m *Machine) ignore(from consensus.Peer, reason string) {
	if reason != "" {
		m.emit(consensus.Ignored{From: from, Reason: reason})
	}
}

// hearProgress handles a neighbour's report, and returns "" or the reason for ignoring it.
func (m *Machine) hearProgress(from consensus.Peer, report protocol.Progress) string {
	changes, reason := m.job.Hear(from, report)
	if reason != "" {
		return reason
	}
	m.emitAll(changes)
	p := m.job.partners[from]
	total := float64(m.job.Total())
	advances := report.Position > p.report.Position && report.Position <= total
	appliesLastSums := report.Follows && !m.job.Lags(report.Position, total) // it fetches no model meanwhile
	if m.ending != nil && advances && (report.Position > m.job.ModelPosition() || appliesLastSums) {
		m.ending.busy(m.now)
	}
	p.report = report
	return ""
}

func (m *Machine) emitAll(changes []protocol.Discrepancy) {
	for _, d := range changes {
		m.emit(d)
	}
}

// clockBlock gives a block its place in the run, and shortens it to fit the total.
func (m *Machine) clockBlock(block *consensus.Train) {
	m.job.lastSumsBy = 0
	block.Clock, block.Steps = m.job.Begin(block.Steps)
	if m.config.InPlace > 0 && len(m.neighbours.progress) > 0 && !m.job.Shares() {
		block.Sample = m.job.sample
	}
}

// countBlock advances the clock for the block in flight.
func (m *Machine) countBlock(done consensus.Trained) {
	if done.Params != nil && len(m.neighbours.progress) > 0 {
		done.Start = job.Gather(m.job.sample, m.block.Params)
		done.Change = job.Change(m.job.sample, m.block.Params, done.Params)
	}
	if done.Steps > 0 {
		m.forgetFinal()
		m.job.stepped = true
		m.job.undivided = !done.Course.Layout.Divisible()
	}
	m.job.Trained(done)
}

// report sends this peer's Progress to its neighbours if it has changed.
func (m *Machine) report() {
	j := m.job
	if m.endsTogether() {
		m.reportAgreement(m.ending)
	}
	stage := m.stage()
	awaits := 0
	if stage == protocol.StageWaiting && !m.start.begun {
		awaits = m.config.MinPeers
	}
	compared := j.sent.Restored && !j.Restored()
	settled := m.holdsFinal() && j.sent.Position < j.ModelPosition()
	urgent := stage != j.sent.Stage || awaits != j.sent.Awaits || j.Total() != j.sent.Total || compared || settled
	relays := j.Position() > j.sentClock+relayAfter && m.now >= j.sentAt.Add(health.MinTimeout)
	due := urgent || relays || j.Steps() != j.sent.Steps && m.now >= j.sentAt.Add(reportInterval)
	if !due && len(j.untold) == 0 {
		return
	}
	p := j.Report()
	p.Stage, p.Awaits = stage, awaits
	if due {
		j.sent = p
		j.sentAt = m.now
		j.sentClock = j.Position()
		j.untold = j.untold[:0]
		for peer := range j.Neighbours {
			j.untold = append(j.untold, peer)
		}
	}
	for _, peer := range j.untold {
		m.emit(consensus.Send{To: peer, Message: p})
	}
	j.untold = j.untold[:0]
}

func (m *Machine) stage() protocol.Stage {
	switch {
	case m.ending != nil && m.ending.agreement != nil && m.job.Done():
		return protocol.StageAgreeing
	case m.job.Done() && !m.Fetching() && (m.ending == nil || m.ending.together()):
		return protocol.StageAveraging
	case m.start.over:
		return protocol.StageTraining
	}
	return protocol.StageWaiting
}
