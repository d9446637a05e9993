package launcher

// This file remembers the trouble of a run, for the terminal, the dashboard and the summary.

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/starling-ml/starling/internal/notice"
)

// A trouble is a problem of one peer, with all its repetitions.
type trouble struct {
	Peer  string `json:"peer"`
	Text  string `json:"text"`
	Count int    `json:"count"`

	kind  notice.Kind
	cause string
	key   string
}

// troubleList is safe for concurrent use.
type troubleList struct {
	mu  sync.Mutex
	all []trouble
}

// maxTroubles bounds the list. Beyond it, the oldest trouble may be printed again.
const maxTroubles = 4096

// detail matches what varies between two reports of one problem: figures, paths, and what follows the statement.
var detail = regexp.MustCompile(` \(?[\d/][^\s;]*( [KMG]i?B)?|;.*| \(W\d+\)`)

// add reports whether a notice is about a new problem.
func (l *troubleList) add(peer string, n notice.Notice) bool {
	t := trouble{Peer: peer, Text: describeNotice(n), Count: 1, kind: n.Kind, cause: n.Cause}
	t.key = detail.ReplaceAllString(n.Text, "") + detail.ReplaceAllString(n.Cause, "")
	if n.Kind != notice.Advice {
		t.key += " at " + peer
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.IndexFunc(l.all, func(known trouble) bool { return known.key == t.key })
	switch {
	case at < 0:
		l.all = append(l.all[max(len(l.all)+1-maxTroubles, 0):], t)
	case isEvent(n):
		l.all[at].Count++
	}
	return at < 0
}

// isEvent reports whether each notice of this kind is a new occurrence, and not a reminder of a condition.
func isEvent(n notice.Notice) bool { return n.Kind == notice.Crash || n.Kind == notice.Rollback }

func describeNotice(n notice.Notice) string {
	switch {
	case n.Kind == notice.Crash && n.Label != "":
		return fmt.Sprintf("its script has crashed (%s): %s", n.Text, cmp.Or(n.Cause, "it has printed no error"))
	case n.Kind == notice.Refusal:
		return n.Label + " " + n.Text
	case n.Cause != "":
		return n.Text + ": " + n.Cause
	}
	return strings.ReplaceAll(n.Text, "starling exec --fresh", "starling run --fresh")
}

func (l *troubleList) list() []trouble {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]trouble{}, l.all...)
}

// report prints each event, and each condition once.
func (l *Launcher) report(peer string, n notice.Notice) {
	if l.troubles.add(peer, n) || isEvent(n) {
		l.Say("warning", "%s: %s", peer, describeNotice(n))
	}
}

// maxRepeated bounds the troubles in the summary.
const maxRepeated = 8

// repeatTroubles prints the troubles again, first those that have cost training. It leaves out advice.
func (l *Launcher) repeatTroubles() {
	var events, conditions []string
	having := map[string][]string{} // the peers of each condition
	lacksSpace := map[string]bool{}
	for _, t := range l.troubles.list() {
		switch {
		case t.kind == notice.Crash:
			events = append(events, fmt.Sprintf("%s has failed during the run (restarts: %d): %s",
				t.Peer, t.Count, cmp.Or(t.cause, t.Text)))
		case t.kind == notice.Rollback:
			events = append(events, fmt.Sprintf("%s has diverged (rollbacks: %d): %s", t.Peer, t.Count, t.Text))
		case t.kind == notice.Advice:
		case t.kind != notice.Storage || !lacksSpace[t.Peer]:
			if having[t.Text] = append(having[t.Text], t.Peer); len(having[t.Text]) == 1 {
				conditions = append(conditions, t.Text)
			}
		}
		lacksSpace[t.Peer] = lacksSpace[t.Peer] || t.kind == notice.Storage
	}
	all := events
	for _, text := range conditions {
		all = append(all, abridge(having[text])+": "+text)
	}
	if len(all) > maxRepeated {
		all = append(all[:maxRepeated], fmt.Sprintf("and %d more of the warnings above", len(all)-maxRepeated))
	}
	for _, text := range all {
		l.Say("trouble", "%s", text)
	}
}
