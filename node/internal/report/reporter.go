// Package report writes an agent's console output and raises its warnings. It only observes: nothing here affects
// training. Start at [Reporter.Tick].
package report

import (
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/layers"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/members"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train/task"
)

// Config holds the dependencies of a Reporter.
type Config struct {
	Agent      *config.Config
	Task       *task.Task        // nil unless the model is built in
	Doubts     []string          // warnings about the tables of the sites, besides those of Task
	RunKeyID   string            // fingerprint of the run key, if any
	Options    consensus.Options // with the defaults of the recipe
	ModelBytes int64             // of the parameter vector
	// AwaitsFounder says that a wait for the first part of the model is normal.
	AwaitsFounder bool

	Members  *members.View
	Contacts func() []gossip.Contact
	Unlinked func() []gossip.Finding
	Stats    func() gossip.Stats

	Now   func() consensus.Time // the run's clock
	Meter *observe.Meter
	Say   func(format string, args ...any)

	Command func(subcommand ...string) string // formats a command for this agent; nil: without flags
}

// Reporter summarises a run and suppresses repeated messages. It is not safe for concurrent use.
type Reporter struct {
	Config
	progress
	connectivity
	advice
	jobWarnings
	fingerprints
	scriptLimits
	meetings
	fetch *fetch // nil unless the model is being fetched

	divisions divisions
	usage     usage
	checks    checks
	layers    layers.Figures // as last reported
}

// Status is the state of the peer at a tick.
type Status struct {
	lifecycle.Status
	Progress     *observe.Progress // nil unless the run has a clock
	Steps        uint64
	Joining      bool
	Idle         bool             // training has ended
	Links        int              // open links
	Unreachable  int              // announced members that could not be reached
	Suspects     []consensus.Peer // neighbours whose estimates were outliers
	Shared       string           // path of the checkpoint with the shared model, if any
	SavingShared bool             // that checkpoint is being written
}

// New returns a reporter.
func New(c Config) *Reporter {
	if c.Command == nil {
		c.Command = hint.Command
	}
	return &Reporter{Config: c, connectivity: connectivity{
		differences: map[consensus.Peer]string{}, rejections: map[string]time.Time{},
		relayed: map[consensus.Peer]bool{}, sharers: map[consensus.Peer]bool{}, departed: map[consensus.Peer]bool{},
	}}
}

// TrainingStarted begins the first progress interval.
func (r *Reporter) TrainingStarted(s Status) {
	r.checkIsolation(s)
	r.interval.start = time.Now()
}

// Tick prints whatever is due. It is called once a second.
func (r *Reporter) Tick(s Status) {
	if s.Idle {
		return
	}
	r.checkContacts()
	s.Links = max(s.Links-len(r.apart), 0)
	if r.fetch != nil {
		r.printFetch(s.Links)
	} else {
		r.checkIsolation(s)
		r.printProgress(s)
		r.checkRetention(s)
	}
	r.checkRobustQuorum(s.Links)
	r.advise(s.Suspects)
	r.checkUnreachable(s.Unreachable)
	r.checkUnlinked()
	r.checkPaths()
	r.printRejections()
}

// WarnLimited raises a recurring warning, and prints it only as often as the meter logs it.
func (r *Reporter) WarnLimited(id, label, text string) {
	if r.Meter.Warn(r.Now(), id, text) {
		r.sayWarning(id, label, text)
	}
}

// warn raises a warning and prints it.
func (r *Reporter) warn(id, label, text string) {
	r.Meter.Warn(r.Now(), id, text)
	r.sayWarning(id, label, text)
}

// sayWarning prints a warning with the number under which docs/reference/WARNINGS.md lists it.
func (r *Reporter) sayWarning(id, label, text string) {
	notice.Warning.Sayf(r.Say, label, "%s (%s)", text, id)
}

// debouncer follows a condition, but ignores changes that last less than minInterval.
type debouncer struct {
	active bool
	since  time.Time // when the condition began to differ from active; zero if it does not
}

// update reports whether active changed.
func (d *debouncer) update(condition bool, now time.Time) bool {
	switch {
	case condition == d.active:
		d.since = time.Time{}
		return false
	case d.since.IsZero():
		d.since = now
	}
	if now.Sub(d.since) < minInterval {
		return false
	}
	*d = debouncer{active: condition}
	return true
}
