package lifecycle

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// clocked is the state of a peer with Config.Clock.
type clocked struct {
	*job.Job
	sample []vec.Range
	sent   protocol.Progress // the last report
	sentAt consensus.Time
	untold []consensus.Peer // new neighbours
}

const (
	// reportInterval is the least time between two reports that differ only by further steps.
	reportInterval = consensus.Second / 200
	// Within a long step, a peer relays the clock when it has moved by relayAfter steps, at most once in relayInterval.
	relayAfter, relayInterval = 16, consensus.Second / 4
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
		RoundSteps: o.RoundSteps(),
	})
	for _, peer := range c.Connected {
		j.Link(peer)
	}
	return &clocked{Job: j, sample: sample, untold: append([]consensus.Peer(nil), c.Connected...)}
}

// Job returns the state of the run's clock. It reports false if the run has none.
func (m *Machine) Job() (job.Status, bool) {
	if m.job == nil {
		return job.Status{}, false
	}
	return m.job.Status(), true
}

// Position returns the run's clock, or 0 if the run has none.
func (m *Machine) Position() float64 {
	if m.job == nil {
		return 0
	}
	return m.job.Position()
}

// observeEvent passes the events that concern the clock to the job, before the rest of the machine sees them. It
// reports whether the event needs no further handling.
func (m *Machine) observeEvent(ev consensus.Event) (handled bool) {
	switch e := ev.(type) {
	case consensus.Joined:
		if !e.NoClock {
			m.emitAll(m.job.Link(e.Peer))
			m.job.untold = append(m.job.untold, e.Peer)
		}
	case consensus.Left:
		m.emitAll(m.job.Unlink(e.Peer))
	case consensus.Received:
		if p, ok := e.Message.(protocol.Progress); ok {
			changes, reason := m.job.Hear(e.From, p)
			if m.emitAll(changes); reason != "" {
				m.emit(consensus.Ignored{From: e.From, Reason: reason})
			}
			return true
		}
	}
	return m.ending != nil && m.ending.agreement != nil && m.ending.agreement.handle(m, ev)
}

func (m *Machine) emitAll(changes []protocol.Discrepancy) {
	for _, d := range changes {
		m.emit(d)
	}
}

// clockBlock gives a block its place in the run, and shortens it to fit the total.
func (m *Machine) clockBlock(block *consensus.Train) {
	block.Clock, block.Steps = m.job.Begin(block.Steps)
	if m.config.InPlace > 0 && len(m.neighbours.progress) > 0 {
		block.Sample = m.job.sample
	}
}

// countBlock advances the clock for the block in flight.
func (m *Machine) countBlock(done consensus.Trained) {
	if done.Params != nil && len(m.neighbours.progress) > 0 {
		done.Change = job.Change(m.job.sample, m.block.Params, done.Params)
	}
	m.job.Trained(done)
}

// report sends this peer's Progress to its neighbours if it has changed.
func (m *Machine) report() {
	j := m.job
	stage, agreement := m.stage(), m.ending.offer()
	awaits := 0
	if stage == protocol.StageWaiting && !m.start.begun {
		awaits = m.config.MinPeers
	}
	urgent := stage != j.sent.Stage || awaits != j.sent.Awaits || agreement != offerOf(j.sent) ||
		j.Total() != j.sent.Total || j.sent.Restored && !j.Restored()
	relays := j.Position() > j.sent.Position+relayAfter && m.now >= j.sentAt.Add(relayInterval)
	due := urgent || relays || j.Steps() != j.sent.Steps && m.now >= j.sentAt.Add(reportInterval)
	if !due && len(j.untold) == 0 {
		return
	}
	p := j.Report()
	p.Stage, p.Awaits = stage, awaits
	p.Source, p.Hash, p.Agreed, p.Wants = agreement.source, agreement.hash, agreement.agreed, agreement.wants
	if due {
		j.sent, j.sentAt, j.untold = p, m.now, j.untold[:0]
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
	case m.ending != nil && m.ending.agreement != nil:
		return protocol.StageAgreeing
	case m.job.Done() && !m.Fetching() && (m.ending == nil || m.ending.together):
		return protocol.StageAveraging
	case m.start.over:
		return protocol.StageTraining
	}
	return protocol.StageWaiting
}
