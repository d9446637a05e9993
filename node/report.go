package node

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/wire"
)

// reportEvery is the time between two lines of progress as a run begins.
const reportEvery = 5 * time.Second

// pause is that time later on: a log of weeks is to be read, too.
func pause(running time.Duration) time.Duration {
	return min(max(reportEvery, running/20), time.Minute)
}

// report sums up what happened since the last line of progress. The loop alone touches it.
type report struct {
	last     time.Time
	judged   time.Time     // when an evaluation was told last
	trained  time.Duration // in local steps, the pace included
	steps    int
	loss     float64 // sum over steps
	silent   bool    // the trainer tells none
	waited   consensus.Duration
	mixed    consensus.Duration
	waiting  map[consensus.Peer]consensus.Duration // for whom
	newest   consensus.Mixed                       // copied
	lonely   time.Time                             // since when there is no neighbour; zero: there is one
	alone    bool                                  // that was told
	double   string                                // who uses the same identity, as told last
	pass     consensus.Pass                        // over the pooled data; zero: none are pooled
	rejected map[string]time.Time                  // when a refusal was told last
	differs  map[consensus.Peer]string             // what neighbours have otherwise, as told last
	unheard  bool                                  // the lack of contacts was told
}

func (r *report) block(done worker.Result) {
	r.trained += done.Took()
	r.steps += done.Steps
	r.silent = done.NoLoss
	r.loss += float64(done.Loss) * float64(done.Steps)
}

func (r *report) effect(e consensus.Effect, took consensus.Duration) {
	if pass, ok := e.(consensus.Pass); ok {
		r.pass = pass
	}
	mix, ok := e.(consensus.Mixed)
	if !ok {
		return
	}
	r.mixed += took
	r.waited += mix.Waited
	if mix.WaitedFor != "" {
		if r.waiting == nil {
			r.waiting = map[consensus.Peer]consensus.Duration{}
		}
		r.waiting[mix.WaitedFor] += mix.Waited
	}
	mix.Used, mix.Missing = slices.Clone(mix.Used), slices.Clone(mix.Missing) // the core reuses them
	r.newest = mix
}

// tick says a line of progress when it is time.
func (r *report) tick(l *loop) {
	r.isolation(l)
	r.contacts(l)
	passed := time.Since(r.last)
	if passed < pause(time.Since(l.origin)) || r.steps == 0 {
		return
	}
	loss := fmt.Sprintf("loss %.4f  ", r.loss/float64(r.steps))
	if r.silent {
		loss = ""
	}
	l.options.Say("step %-6d  %s%s   mixed with %d of %d%s%s", l.machine.Steps(), loss, r.pace(passed),
		len(r.newest.Used), len(r.newest.Used)+len(r.newest.Missing), oldest(r.newest), r.slowest(l)+r.shards())
	*r = report{
		last: r.last.Add(passed), lonely: r.lonely, alone: r.alone, double: r.double, rejected: r.rejected,
		differs: r.differs, unheard: r.unheard, newest: r.newest, pass: r.pass, judged: r.judged,
	}
}

// shards tells how far all peers together are with the pooled data.
func (r *report) shards() string {
	if r.pass.Of == 0 {
		return ""
	}
	return fmt.Sprintf("   pass %d, %d of %d shards", r.pass.Number, r.pass.Done, r.pass.Of)
}

// pace says how long a step took and what went into it, in microseconds when steps are that short.
func (r *report) pace(passed time.Duration) string {
	unit, digits := time.Millisecond, 1
	if passed < time.Duration(r.steps)*time.Millisecond {
		unit, digits = time.Microsecond, 0
	}
	perStep := func(d time.Duration) string {
		return strconv.FormatFloat(float64(d)/float64(unit)/float64(r.steps), 'f', digits, 64)
	}
	return fmt.Sprintf("%s %s (compute %s, mix %s, wait %s)", perStep(passed), unit.String()[1:], perStep(r.trained),
		perStep(time.Duration(r.mixed)), perStep(time.Duration(r.waited)))
}

// oldest tells the age of the oldest estimate of a mix. Rounds would not do: peers that do not wait for
// each other count their own.
func oldest(m consensus.Mixed) string {
	if len(m.Used) == 0 {
		return ""
	}
	var worst consensus.Duration
	for _, s := range m.Used {
		worst = max(worst, s.Age)
	}
	return fmt.Sprintf(", oldest %s", time.Duration(worst).Round(time.Millisecond))
}

// slowest names whom this peer waited for most, when it matters.
func (r *report) slowest(l *loop) string {
	var who consensus.Peer
	for peer, d := range r.waiting {
		if d > r.waiting[who] || d == r.waiting[who] && peer < who {
			who = peer
		}
	}
	if who == "" || 10*r.waiting[who] < r.waited {
		return ""
	}
	return fmt.Sprintf(", waited most for %s", l.members.Name(who))
}

// aloneAfter is how long a peer whose neighbours are silent waits before it says that it is alone.
const aloneAfter = 30 * time.Second

// isolation tells once that this peer trains alone, and when that is over.
func (r *report) isolation(l *loop) {
	if l.joining {
		return
	}
	if len(l.mesh.Stats().Neighbours) > 0 {
		if r.alone {
			l.options.Say("together   averaging with neighbours after %s alone", time.Since(r.lonely).Round(time.Second))
		}
		r.alone, r.lonely = false, time.Time{}
		l.meter.Over("W103")
		return
	}
	if r.lonely.IsZero() {
		r.lonely = time.Now()
	}
	if !r.alone && (len(l.members.List()) == 1 || time.Since(r.lonely) >= aloneAfter) {
		r.alone = true
		l.meter.Warn(l.now(), "W103", lonesome)
		l.options.Say("step %-6d %s", l.machine.Steps(), lonesome)
	}
}

const lonesome = "alone; training without averaging until a neighbour joins"

// sameKey says once for each other agent that it uses this one's identity.
func (r *report) sameKey(l *loop, e gossip.SameKey) {
	if r.double == e.Other {
		return
	}
	r.double = e.Other
	earlier := ""
	if e.Earlier {
		earlier = "; this one trains alone meanwhile"
	}
	by := ""
	if e.By != "" {
		by = ", says " + e.By
	}
	text := fmt.Sprintf("%s uses the identity of this agent%s: delete %s on the machine that has a copy, "+
		"and start its agent again%s", e.Other, by, l.config.Identity.KeyFile, earlier)
	l.meter.Warn(l.now(), "W106", text)
	l.options.Say("identity   %s", text)
}

// unlike says once that a neighbour has other settings: different ones may be wanted.
func (r *report) unlike(l *loop, e gossip.Up) {
	if e.Differs == r.differs[e.Peer] {
		return
	}
	if r.differs == nil {
		r.differs = map[consensus.Peer]string{}
	}
	r.differs[e.Peer] = e.Differs
	if e.Differs != "" {
		text := fmt.Sprintf("%s has %s", l.members.Name(e.Peer), e.Differs)
		if strings.Contains(e.Differs, "train.task.scale ") {
			text += ": set the same train.task.scale_by on both, or each file is scaled by itself"
		}
		l.meter.Warn(l.now(), "W105", text)
		l.options.Say("differs    %s", text)
	}
}

// contacts says once why nobody could be reached.
func (r *report) contacts(l *loop) {
	if r.unheard || time.Since(l.origin) < reportEvery || len(l.reached) > 0 {
		return
	}
	contacts := l.mesh.Contacts()
	text := unreached(contacts)
	if len(contacts) == 0 && l.config.Network.Discovery.MDNS {
		text = unfound(l.config.Run, l.runKeyID)
	}
	if text != "" {
		r.unheard = true
		l.options.Say("%s", text)
	}
}

// unfound is for a peer that looks for others in the local network. Those of another run, or with another key, have
// another name there, so that neither side ever hears of the other.
func unfound(run, fingerprint string) string {
	if fingerprint != "" {
		run += " and run key " + fingerprint
	}
	return fmt.Sprintf("no peer found yet in the local network; compare run %s with what the others print, "+
		"or name an address of theirs with --peer: a firewall may be in the way", run)
}

// unreached has one line for every address, if none of them answered. Of one that answered and does not fit its refusal
// tells more.
func unreached(contacts []gossip.Contact) string {
	if len(contacts) == 0 {
		return ""
	}
	addresses := "addresses"
	if len(contacts) == 1 {
		addresses = "address"
	}
	text := fmt.Sprintf("no peer reached yet (%d %s, 0 answered); trying on", len(contacts), addresses)
	for _, c := range contacts {
		if c.State == gossip.ContactOK || c.State == gossip.ContactRejected {
			return ""
		}
		text += fmt.Sprintf("\n  %s: %s %s", c.Addr, c.State, c.Detail)
	}
	return text
}

// maxRefusals is how many kinds of refusals are told in a minute: their texts come from others.
const maxRefusals = 20

// reject tells about refused packets and handshakes, each kind once a minute.
func (r *report) reject(name string, e gossip.Rejected) {
	if r.rejected == nil {
		r.rejected = map[string]time.Time{}
	}
	r.unheard = true // somebody was reached
	text := fmt.Sprintf("%s: %s: %s", name, e.Reason, e.Detail)
	if _, told := r.rejected[text]; !told && len(r.rejected) < maxRefusals {
		r.rejected[text] = time.Time{}
	}
}

// refusals says what was refused and not told during the last minute.
func (l *loop) refusals() {
	for text, told := range l.report.rejected {
		switch {
		case told.IsZero():
			l.options.Say("refused    %s", text)
			l.report.rejected[text] = time.Now()
		case time.Since(told) > time.Minute:
			delete(l.report.rejected, text)
		}
	}
}

func (r *report) score(l *loop, s evaluation) {
	if every := pause(time.Since(l.origin)); every > reportEvery && time.Since(r.judged) < every {
		return
	}
	r.judged = time.Now()
	if l.task.Classes() == nil {
		l.options.Say("eval       step %d  loss %.4f  rmse %s", s.Steps, s.Loss, observe.Figure(s.RMSE, 4))
		return
	}
	class, recall := s.Worst()
	l.options.Say("eval       step %d  accuracy %.3f  loss %.4f  worst class %.2f (%s)",
		s.Steps, s.Accuracy, s.Loss, recall, l.task.Classes()[class])
}

func (l *loop) sayStart() {
	c := l.config
	l.options.Say("run        %s   peer %s   name %s", c.Run, l.ID(), c.Name)
	for _, address := range farthest(l.Addrs()) {
		l.options.Say("listening  %s", address)
	}
	l.options.Say("task       %s, %d parameters (model id %s)",
		l.model.Source, l.model.Params, l.model.Signature().Hash().Short())
	if l.task != nil && l.task.Table() != "" {
		l.options.Say("data       %s", l.task.Table())
	}
	l.options.Say("recipe     %s   topology %s", c.Train.Recipe, c.Topology.Graph)
	if c.Train.Stop == (settings.Stop{}) && c.Worker.Kind == config.KindBuiltin {
		l.options.Say("ends       on Ctrl-C; train.stop can name an end")
	}
	if text := describeAccess(c.Access, l.runKeyID); text != "" {
		l.options.Say("access     %s", text)
	}
	if l.server != nil {
		l.options.Say("status     http://%s   or starling status; /metrics for Prometheus", l.HTTP())
	}
}

// farthest puts the addresses first that other machines can dial.
func farthest(addresses []string) []string {
	local := func(address string) int {
		if strings.HasPrefix(address, "/ip4/127.") || strings.HasPrefix(address, "/ip6/::1/") {
			return 1
		}
		return 0
	}
	return slices.SortedStableFunc(slices.Values(addresses), func(a, b string) int { return local(a) - local(b) })
}

func (l *loop) sayEnd(r Result) {
	if l.hasDiverged() {
		l.options.Say("%v; this peer stopped publishing so that it does not spread", l.err)
		remedy := "a lower train.lr, as in --set train.lr=" + observe.Figure(l.config.Train.LR/10, 2)
		if l.task == nil {
			remedy = "a lower learning rate in the script, or clipped gradients"
		}
		if step := l.meter.State(l.now()).CheckpointStep; step > 0 {
			l.options.Say("resume from checkpoint step %d: start this peer again, perhaps with %s", step, remedy)
		} else {
			l.options.Say("look at this peer's data, and try %s", remedy)
		}
		return
	}
	score := ""
	switch {
	case r.Score == nil:
	case l.task.Classes() != nil:
		score = fmt.Sprintf("   accuracy %.3f", r.Score.Accuracy)
	default:
		score = "   rmse " + observe.Figure(r.Score.RMSE, 4)
	}
	l.options.Say("done       %s at step %d%s", r.Reason, r.Steps, score)
	if l.task != nil && l.store != nil && l.config.Testnet == nil && r.Steps > 0 {
		l.options.Say("next       starling model predict %s ROWS.csv asks the model; starling up goes on with it",
			l.config.Checkpoint.Dir)
	}
}

// announce tells all members how this peer is doing.
func (l *loop) announce() {
	s := l.meter.State(l.now())
	summary := wire.Summary{
		State: l.doing(), Epoch: l.members.Epoch(), Round: l.machine.Round(), Steps: l.machine.Steps(),
		StepTime: consensus.Duration(float64(s.StepTime) * 1e9), Loss: finite(s.Loss), Accuracy: -1,
		Waiting: finite(s.Waiting), Distance: finite(s.Distance),
	}
	if accuracy, ok := s.Eval["eval/accuracy"]; ok {
		summary.Accuracy = finite(accuracy)
	}
	l.mesh.Announce(summary)
}

// doing is the state that others are told.
func (l *loop) doing() wire.State {
	if l.joining {
		return wire.Joining
	}
	return wire.Training
}

// finite is a number of the state for the wire, which has no NaN.
func finite(n observe.Number) float32 {
	if f := float64(n); !math.IsNaN(f) && !math.IsInf(f, 0) {
		return float32(f)
	}
	return 0
}
