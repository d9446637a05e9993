package launcher

import (
	"crypto/rand"
	"fmt"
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

// plan returns the record of the run to start: the last one with new settings, or a new one. last may be nil.
func (l *Launcher) plan(last *Run, settings Settings, intent Intent) (*Run, error) {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it cannot fail
	r := &Run{V: recordVersion, Project: l.uniqueName(), Name: l.uniqueName(), Key: fmt.Sprintf("%x", key)}
	r.Settings, r.Peers, r.Compress = settings, slices.Clone(settings.Peers), true
	r.Shares = true
	r.Began = time.Now()
	if last == nil {
		return r, r.checkSettings()
	}
	r.Project = last.Project
	r.Produced = l.unchanged(last.Produced, last.Written)
	missing := slices.DeleteFunc(slices.Clone(last.Peers), func(p Peer) bool { return r.find(p) >= 0 })
	samePeers := len(last.Peers) == len(r.Peers)+len(missing) &&
		!slices.ContainsFunc(missing, func(p Peer) bool { return !p.Added })
	sameCommand := slices.Equal(last.Command, r.Command)
	const fresh = "--fresh begins a new run"
	switch {
	case intent == Fresh, intent == Auto && last.Ended && (!samePeers || !sameCommand):
		return r, r.checkSettings()
	case intent == Auto && len(missing) == len(last.Peers):
		return nil, fmt.Errorf("run %s has its model on other peers, such as %s: --resume moves it to these; %s",
			last.Name, last.Peers[0].Name, fresh)
	case intent == Auto && !sameCommand:
		return nil, fmt.Errorf("run %s has not ended, and has another command (%s): --resume continues it with this "+
			"one; %s", last.Name, strings.TrimPrefix(hint.WithScript("", last.Command), " -- "), fresh)
	}
	r.Name, r.Key, r.Written, r.Compress = last.Name, last.Key, last.Written, last.Compress
	r.Shares = last.Shares
	r.Began = last.Began
	r.WrittenStep = last.WrittenStep
	r.Returned = last.Returned
	for i, p := range r.Peers {
		if at := last.find(p); at >= 0 {
			r.Peers[i] = last.Peers[at]
			r.Peers[i].Host = p.Host
			r.Peers[i].Index = p.Index
			r.Peers[i].Added = p.Added
		}
	}
	if samePeers {
		r.Peers = append(r.Peers, missing...)
	}
	return r, r.checkSettings()
}
