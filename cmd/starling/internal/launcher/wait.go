package launcher

// This file decides for whom the launcher waits, and for how long. There is one rule: a peer that holds up the others
// gets a limited time. That happens before the first step, once another peer is ready, and at the end, once another
// peer has finished. A run in which no peer can continue also gets a limited time.

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

const (
	// shortLimit is the limit for a peer that can add nothing to the run.
	shortLimit = 15 * time.Second
	// loadLimit is the least limit for a peer that may still be loading when the others are ready.
	loadLimit = 45 * time.Second
	// longLimit is the limit for a peer that may be doing useful work, which the launcher cannot observe.
	longLimit = 10 * time.Minute
	noLimit   = time.Duration(math.MaxInt64)
	// noticeAfter is the time after which the launcher says for whom it waits.
	noticeAfter = 5 * time.Second
)

// An Activity is what a peer is doing, in the words that the user sees.
type Activity string

// The activities. That of a peer which is not running is the name of its phase.
const (
	unreachable Activity = "unreachable"
	notStarted  Activity = "not started"
	loading     Activity = "loading"
	ready       Activity = "waiting for peers" // it has taken no step since its agent started
	training    Activity = "training"
	stalled     Activity = "stalled" // its script has been at one step for unusually long
	silent      Activity = "busy"    // its agent does not answer
	ending      Activity = "ending"  // it has taken its last step; its script may evaluate or save
)

// stallWarning is part of the agent's warning about a step that does not end. Its number also stands for a divergence.
const stallWarning = "has been at one step for"

// Activity returns what the peer is doing.
func (v View) Activity() Activity {
	s := v.State
	switch {
	case v.Err != nil:
		return unreachable
	case v.Phase == host.Absent:
		return notStarted
	case v.Phase != host.Running:
		return Activity(v.Phase)
	case v.Silent:
		return silent
	case s == nil && !v.Answered:
		return loading
	case s == nil:
		return ending
	case strings.Contains(s.Warning, stallWarning):
		return stalled
	case s.Status == "stopped" || s.Status == "finished" || s.Progress != nil && s.Progress.Done():
		return ending
	case s.Status == "training" && s.StepTime > 0:
		return training
	}
	return ready
}

// Complete reports whether the peer has finished, and not before the run's last step.
func (v View) Complete() bool { return v.Phase == host.Finished && v.StepsLeft == 0 }

// mayRun reports whether the peer runs, or would not be seen if it did.
func (v View) mayRun() bool { return v.Phase == host.Running || v.Err != nil }

// Evaluates reports whether the peer is past its last step, as far as the launcher knows.
func (v View) Evaluates() bool {
	return v.Activity() == ending || v.Activity() == silent && v.wasEnding
}

// doing returns the views of the peers that have one of the activities.
func doing(views []View, activities ...Activity) []View {
	return slices.DeleteFunc(slices.Clone(views), func(v View) bool { return !slices.Contains(activities, v.Activity()) })
}

// A holdup says what the launcher waits for.
type holdup int

const (
	underWay  holdup = iota // for the run itself: no peer holds up another
	beginning               // for the peers without which the ready ones take no step
	finishing               // for the peers that remain after one has finished
	lacking                 // for more peers, because too few of its own remain for the user's train.min_peers
	hanging                 // for any peer to end its step, because none makes progress
)

func (l *waitList) holdupOf(views []View) holdup {
	if count(views, host.Finished) > 0 {
		return finishing
	}
	present := doing(views, ready)
	needsMore := func(v View) bool { return cmp.Or(v.MinPeers, l.minPeers, len(views)) > len(present) }
	held := slices.ContainsFunc(present, needsMore) && len(doing(views, training, stalled, ending)) == 0
	works := len(doing(views, loading, ready, training)) > 0 || slices.ContainsFunc(views, View.Evaluates)
	switch {
	case held && len(doing(views, loading, ready)) < l.minPeers:
		return lacking
	case held && len(present) < len(views):
		return beginning
	case !works && len(doing(views, stalled, silent)) > 0:
		return hanging
	}
	return underWay
}

// A wait is the launcher's wait for one peer. It begins anew when the holdup or its limit changes.
type wait struct {
	View
	limit     time.Duration
	since     time.Time // never after View.asked
	idleSince time.Time // since when it has had any limit; never after since
	told      bool      // the user knows of it
}

// elapsed ends at the latest request to the peer, so a launcher that has slept asks again before it gives up.
func (w wait) elapsed() time.Duration { return w.asked.Sub(w.since) }

func (w wait) expired() bool { return w.elapsed() >= w.limit }

// A waitList holds the launcher's waits. It does no I/O and reads no clock.
type waitList struct {
	holdup   holdup
	waits    []wait        // in the order of the peers
	loadTime time.Duration // the longest that a ready peer had taken to load when the holdup began
	// minPeers is the user's train.min_peers, which the launcher must not lower. It is 0 if the user has set none.
	minPeers int
}

// update replaces the waits with those for the given views, all of which must have been seen.
func (l *waitList) update(views []View, stopped bool) {
	holdup := l.holdupOf(views)
	if holdup != l.holdup {
		*l = waitList{holdup: holdup, minPeers: l.minPeers}
		for _, v := range doing(views, ready) {
			l.loadTime = max(l.loadTime, v.loadTime)
		}
	}
	var waits []wait
	for _, v := range views {
		w := wait{limit: l.limit(v, views), since: v.asked, idleSince: v.asked}
		if w.limit == 0 || stopped && v.Err != nil {
			continue
		}
		at := slices.IndexFunc(l.waits, func(old wait) bool { return old.Peer.Name == v.Peer.Name })
		switch {
		case at < 0:
		case l.waits[at].limit == w.limit:
			w = l.waits[at]
		case l.waits[at].limit != noLimit:
			w.idleSince = l.waits[at].idleSince
		}
		w.View = v
		waits = append(waits, w)
	}
	l.waits = waits
}

// limit returns how long the launcher waits for a peer, or 0 if it does not.
func (l *waitList) limit(v View, views []View) time.Duration {
	switch {
	case l.holdup == beginning:
		return l.limitAtStart(v)
	case l.holdup == lacking:
		return longLimit
	case v.mayRejoin || v.More && !v.mayRun():
		return noLimit // its watcher settles both with its next requests
	case !v.mayRun():
		return 0
	case l.holdup == hanging:
		return longLimit
	case l.holdup == finishing:
		return limitAtEnd(v, views)
	}
	return noLimit
}

func (l *waitList) limitAtStart(v View) time.Duration {
	switch {
	case v.Activity() == ready:
		return 0
	case l.minPeers > 0: // enough peers are loading
		return noLimit
	case v.mayRun():
		return loadLimit + 2*l.loadTime // to begin without it, the others must load again
	}
	return shortLimit
}

func limitAtEnd(v View, views []View) time.Duration {
	activity := v.Activity()
	hasResult := slices.ContainsFunc(views, View.Complete)
	mayFetch := activity == ready && v.hasNeighbour()
	switch {
	case activity == unreachable && hasResult:
		return 0
	case v.Evaluates() && !hasResult:
		return noLimit
	case v.Evaluates(), mayFetch:
		return longLimit
	case slices.ContainsFunc(views, v.stoodByFor):
		return 0
	case slices.ContainsFunc(views, v.supersededBy):
		return shortLimit
	case activity == training:
		return noLimit
	}
	return longLimit
}

func (v View) hasNeighbour() bool {
	for _, p := range v.State.Peers {
		if p.Neighbour {
			return true
		}
	}
	return false
}

// supersededBy reports whether another peer has the result towards which v works. That is so if the other has reached
// the total of v, or if v has not begun. A peer that trains without a total has a schedule of its own, unless it
// takes the speaker's steps.
func (v View) supersededBy(other View) bool {
	if !other.Complete() {
		return false
	}
	if v.total > 0 {
		return other.Position >= v.total
	}
	if v.takesAllSteps && other.Role.Speaks {
		return true
	}
	hasSteps := v.Saved.Steps > 0 || v.State != nil && v.State.Step > 0
	return !hasSteps && !v.Silent
}

// stoodByFor reports whether v is not expected to finish, because another peer has done so after a solo.
func (v View) stoodByFor(other View) bool {
	return v.takesAllSteps && other.hadSolo && v.supersededBy(other)
}

// over reports whether the launcher has nobody left to wait for in the current holdup.
func (l *waitList) over() bool {
	return !slices.ContainsFunc(l.waits, func(w wait) bool { return !w.expired() })
}

// modelDue reports whether the launcher should write the model although it still waits: no peer trains any more.
func (l *waitList) modelDue() bool {
	early := slices.ContainsFunc(l.waits, func(w wait) bool {
		return w.limit == noLimit || w.asked.Sub(w.idleSince) < shortLimit
	})
	return l.holdup == finishing && !early
}

// news returns the waits that the user should now hear of. It returns each wait once.
func (l *waitList) news() (news []wait) {
	works := slices.ContainsFunc(l.waits, func(w wait) bool {
		return slices.Contains([]Activity{loading, ready, training}, w.Activity())
	})
	if l.holdup == underWay && works {
		for i := range l.waits {
			l.waits[i].since = l.waits[i].asked
		}
		return nil
	}
	for i, w := range l.waits {
		endsWithout := l.holdup == underWay && w.Err != nil && slices.ContainsFunc(l.waits, wait.Evaluates)
		if !w.told && !endsWithout && w.elapsed() >= noticeAfter {
			l.waits[i].told = true
			news = append(news, w)
		}
	}
	return news
}
