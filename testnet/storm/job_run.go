package storm

import (
	"context"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet/sim"
)

// jobRun is the state of a running job. It removes each fault from the job when it schedules it.
type jobRun struct {
	*job
	*runner

	peers map[consensus.Peer]*jobPeer // the latest incarnation of every peer
	ended []*jobPeer                  // every incarnation that has ended, in that order

	nearEndAt   consensus.Time // when the first clock reached nearEnd; Never before
	faultsEnd   consensus.Time // no scheduled fault lasts beyond it
	lastAction  consensus.Time // like faultsEnd, but without the permanent faults
	lastStep    consensus.Time // of any peer
	hasNewcomer bool           // a peer has started without a checkpoint since nearEndAt
}

// jobPeer is the record of one incarnation of a peer.
type jobPeer struct {
	name     consensus.Peer
	faulty   bool              // this incarnation or an earlier one has had a fault
	hung     bool              // its step never returns
	saved    bool              // it has a checkpoint
	knowsJob bool              // it has started from a checkpoint or has met another peer
	failed   bool              // it has reported that it stops without a model
	short    bool              // it has missed the final average, and its record states a shortfall
	agreed   *consensus.Agreed // nil until it reports the agreement
	model    []float32         // nil until it has ended
}

func jobTrial(draw func(root uint64) (*job, error)) trial {
	return func(ctx context.Context, root uint64, observer sim.Observer) (Outcome, error) {
		j, err := draw(root)
		if err != nil {
			return Outcome{}, err
		}
		return runJob(ctx, j, observer)
	}
}

func runJob(ctx context.Context, j *job, observer sim.Observer) (Outcome, error) {
	r, err := newJobRun(ctx, j, observer)
	if err != nil {
		return Outcome{}, err
	}
	r.run()
	var models [][]float32
	for _, p := range r.ended {
		models = append(models, p.model)
	}
	report := r.report()
	report.Hash = sim.Hash(models)
	return Outcome{Seed: j.config.Seed, Recipe: j.config.Options.Recipe, Peers: len(j.config.Peers), Report: report}, nil
}

func newJobRun(ctx context.Context, j *job, observer sim.Observer) (*jobRun, error) {
	r := &jobRun{
		job: j, runner: newRunner(ctx, honestBudget, observer),
		peers: map[consensus.Peer]*jobPeer{}, nearEndAt: consensus.Never,
	}
	for _, p := range j.config.Peers {
		r.peers[p.Name] = &jobPeer{name: p.Name}
	}
	return r, r.start(j.config, r.observe)
}

// run runs the job until its peers have ended or an invariant is violated.
func (r *jobRun) run() {
	defer r.recordPanic()
	for r.ok() && !r.over() {
		r.runUntil(r.network.Now() + checkInterval)
		r.checkProgress()
	}
	r.checkReports()
	r.checkAgreement()
	switch {
	case r.spoiled != nil:
		r.checkSpoiled()
	case r.problem.exact:
		r.checkExact()
	default:
		r.checkErrors()
	}
}

func (r *jobRun) over() bool { return r.network.Now() > r.lastAction && len(r.awaited()) == 0 }

// awaited returns the running peers that must end.
func (r *jobRun) awaited() []consensus.Peer {
	return slices.DeleteFunc(r.network.Running(), func(name consensus.Peer) bool {
		p := r.peers[name]
		awaitsNewRun := p.faulty && !p.knowsJob && r.config.MinPeers > 1
		return p.hung || awaitsNewRun
	})
}

func (r *jobRun) observe(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
	p := r.peers[self]
	switch ev.(type) {
	case consensus.Trained:
		r.lastStep = at
		r.checkStepTime(self, at)
	case consensus.Received:
		p.knowsJob = true
	}
	r.reach(r.network.Machine(self).Position() / float64(r.problem.total))
	for _, effect := range effects {
		r.record(p, effect)
	}
}

// reach records that a peer's clock has reached a share of the total.
func (r *jobRun) reach(progress float64) {
	if progress >= nearEnd {
		r.nearEndAt = min(r.nearEndAt, r.network.Now())
	}
	r.scheduleFaults(progress)
}

func (r *jobRun) record(p *jobPeer, effect consensus.Effect) {
	switch e := effect.(type) {
	case consensus.Halt:
		if e.Limit == consensus.StepLimit {
			r.reach(1)
		}
	case consensus.Save:
		p.saved = true
	case consensus.Diverged:
		p.failed = p.failed || e.Tries == 0
	case consensus.Stranded:
		p.failed = true
		r.ended = append(r.ended, p)
	case consensus.Agreed:
		final := r.network.Machine(p.name).Final()
		p.short = final != nil && final.Shortfall > 0 && len(final.Contributors) == 0
		p.agreed = &e
	case consensus.Ended:
		r.ended = append(r.ended, p)
		r.network.At(r.network.Now(), func() { // the simulator stores the model after this event
			p.model = r.network.Final(p.name)
			p.saved = p.saved || p.model != nil
		})
	}
}
