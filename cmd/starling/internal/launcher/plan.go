package launcher

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/internal/hint"
)

// An Intent says how a start relates to the folder's last run.
type Intent int

// The intents.
const (
	Auto   Intent = iota // resume if the command is the same
	Resume               // resume with any command
	Fresh                // begin a new run
)

// plan returns the record of the run to start: the last one with new settings, or a new one. last may be nil, and
// changed lists its inputs that have changed. If the last run has done all that the settings ask, the result has the
// stage Done.
func (l *Launcher) plan(last *Run, settings Settings, intent Intent, changed []string) (*Run, error) {
	r := l.newRun(settings)
	l.inherit(r, l.next())
	l.inherit(r, last)
	if last != nil && last.CannotResume() {
		r.Interim = l.existing(slices.Collect(maps.Keys(last.Interim))) // the user may have put another checkpoint there
	}
	if last == nil || intent == Fresh {
		return r, r.checkStart()
	}
	missing := slices.DeleteFunc(slices.Clone(last.Peers), func(p Peer) bool { return r.find(p) >= 0 })
	samePeers := len(last.Peers) == len(r.Peers)+len(missing) &&
		!slices.ContainsFunc(missing, func(p Peer) bool { return !p.Added })
	sameCommand := slices.Equal(last.Command, r.Command)
	const fresh = "--fresh begins a new run"
	switch {
	case intent == Resume:
	case last.Stage == Done && (!samePeers || !sameCommand || last.Final == ""):
		return r, r.checkStart()
	case last.Stage == Done && len(changed) > 0:
		l.Say("changed", "%s, so a new run begins; --resume would continue run %s", abridge(changed), last.Name)
		return r, r.checkStart()
	case last.Complete && slices.Equal(last.Set, r.Set):
		last.Output = settings.Output
		last.MaxReturn = settings.MaxReturn
		return last, nil
	case last.Stage == Delivering && !sameCommand:
		return nil, fmt.Errorf("run %s has finished, but not all its results are here: %s delivers them; %s",
			last.Name, hint.Command("run", "fetch"), fresh)
	case len(missing) == len(last.Peers):
		return nil, fmt.Errorf("run %s has its model on other peers, such as %s: --resume moves it to these; %s",
			last.Name, last.Peers[0].Name, fresh)
	case !sameCommand && last.CannotResume():
		return nil, fmt.Errorf("run %s has not ended, and has another command: its loop cannot resume, so add "+
			"--fresh, and the script finds the files that it has saved", last.Name)
	case !sameCommand:
		return nil, fmt.Errorf("run %s has not ended, and has another command (%s): --resume continues it with this "+
			"one; %s", last.Name, strings.TrimPrefix(hint.WithScript("", last.Command), " -- "), fresh)
	}
	r.resume(last)
	if samePeers {
		r.Peers = append(r.Peers, missing...)
	}
	if last.checkSharing() != nil { // an earlier release has begun it that way
		return r, r.checkSettings()
	}
	return r, r.checkStart()
}

// checkStart checks that the peers can train with their settings.
func (r *Run) checkStart() error { return cmp.Or(r.checkSettings(), r.checkSharing()) }

func (l *Launcher) newRun(settings Settings) *Run {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it cannot fail
	settings.Peers = slices.Clone(settings.Peers)
	r := &Run{
		V: recordVersion, Project: l.uniqueName(), Name: l.uniqueName(), Key: fmt.Sprintf("%x", key),
		Settings: settings, Stage: Connecting, Began: time.Now(),
		Compress: true, Shares: true, CopiesIgnored: true, Seed: NewSeed(),
	}
	r.FullGraph = r.needsFullGraph()
	return r
}

// NewSeed returns a random value for host.Script.Seed.
func NewSeed() uint32 { return crc32.ChecksumIEEE([]byte(rand.Text())) | 1 }

// inherit gives r what belongs to the project from an earlier record, which may be nil.
func (l *Launcher) inherit(r, earlier *Run) {
	if earlier == nil {
		return
	}
	r.Project = earlier.Project
	r.Produced = l.unchanged(earlier.Produced, earlier.Written)
	r.Left = earlier.Left
	r.Former = distinct(slices.Concat(r.Former, earlier.Peers, earlier.Former))
}

// distinct returns the first peer for each folder.
func distinct(peers []Peer) (first []Peer) {
	for _, p := range peers {
		if !slices.ContainsFunc(first, p.hasFolderOf) {
			first = append(first, p)
		}
	}
	return first
}

// resume makes a new record continue the last run.
func (r *Run) resume(last *Run) {
	r.Name = last.Name
	r.Key = last.Key
	r.Began = last.Began
	r.Compress = last.Compress
	r.Shares = last.Shares
	r.FullGraph = last.FullGraph
	r.Seed = last.Seed
	r.CopiesIgnored = last.CopiesIgnored
	r.Written = last.Written
	r.WrittenStep = last.WrittenStep
	r.Returned = last.Returned
	r.Interim = last.Interim
	maps.Copy(r.Produced, last.Produced) // also those that the user has edited since
	for i, p := range r.Peers {
		if at := last.find(p); at >= 0 {
			r.Peers[i] = last.Peers[at]
			r.Peers[i].Host = p.Host
			r.Peers[i].Index = p.Index
			r.Peers[i].Added = p.Added
		}
	}
}
