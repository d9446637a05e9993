package launcher

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/observe"
)

func atStep(step, total uint64, warning string) host.Status {
	return host.Status{Phase: host.Running, State: &observe.State{
		Status: "training", Step: step, StepTime: observe.Number(min(step, 1)), Warning: warning,
		Progress: &observe.Progress{Step: step, Total: total},
	}}
}

// answers has what each kind of peer has answered so far, in a run of 100 steps.
var answers = map[string][]host.Status{
	"loading":   {{Phase: host.Running}},
	"ready":     {atStep(0, 0, "")},
	"released":  {{Phase: host.Running, State: &observe.State{}, MinPeers: 1}},
	"reloading": {atStep(50, 100, ""), {Phase: host.Running, Starts: 2}},
	"fetching":  {{Phase: host.Running, State: &observe.State{Peers: []observe.PeerState{{Neighbour: true}}}}},
	"training":  {atStep(50, 100, "")},
	"longer":    {atStep(50, 200, "")},
	"own":       {atStep(50, 0, "")},
	"declared":  {atStep(50, 0, "")},
	"speaker":   {{Phase: host.Finished, Position: 100, Role: host.Role{Speaks: true}}},
	"soloist": {
		{Phase: host.Running, State: &observe.State{Progress: &observe.Progress{Solo: true}}},
		{Phase: host.Finished, Position: 100, Role: host.Role{Speaks: true}},
	},
	"own-stall":  {atStep(50, 0, stallWarning)},
	"hung":       {atStep(100, 100, stallWarning)},
	"frozen":     {atStep(50, 100, ""), {Phase: host.Running, Silent: true}},
	"evaluating": {atStep(100, 100, "step 5: the loss is NaN")},
	"swapping":   {atStep(100, 100, ""), {Phase: host.Running, Silent: true}},
	"finished":   {{Phase: host.Finished, Position: 100}},
	"talking":    {{Phase: host.Finished, More: true}},
	"early":      {{Phase: host.Finished, Position: 10, StepsLeft: 90}},
	"dead":       {{Phase: host.Interrupted}},
	"returning":  {{Phase: host.Interrupted}},
	"failed":     {{Phase: host.Failed}},
}

// viewsAt returns a view for each kind in a list such as "ready+down", with answers from the given time.
func viewsAt(kinds string, at time.Duration) (views []View) {
	for i, kind := range strings.Split(kinds, "+") {
		v := View{Peer: Peer{Name: fmt.Sprint(i)}, Seen: true, asked: time.Time{}.Add(at), mayRejoin: kind == "returning"}
		v.Err = errors.New("no route")
		v.takesAllSteps = kind == "declared"
		for _, status := range answers[kind] {
			v.record(status, v.asked)
		}
		views = append(views, v)
	}
	return views
}

func TestHowLongTheLauncherWaits(t *testing.T) {
	t.Parallel()
	for want, runs := range map[time.Duration][]string{
		0: {"finished+finished", "finished+down", "finished+dead", "failed+dead", "soloist+declared"},
		shortLimit: {
			"ready+dead", "ready+ready+dead", "ready+failed", "released+ready+dead", "finished+training+training",
			"finished+hung", "finished+frozen", "finished+loading", "finished+reloading", "finished+ready", "speaker+declared",
			"soloist+training",
		},
		loadLimit: {"ready+loading", "ready+down", "ready+frozen", "ready+loading+dead"},
		longLimit: {
			"finished+evaluating", "finished+swapping", "finished+fetching", "finished+own-stall", "early+down", "early+hung",
			"hung", "hung+hung", "hung+frozen", "hung+down", "hung+failed",
		},
		noLimit: {
			"loading+dead", "ready+ready", "released+dead", "ready+training+dead", "down+down", "failed+down", "talking",
			"returning+returning", "evaluating+hung", "finished+own", "finished+longer", "early+training", "early+evaluating",
			"training+hung", "reloading+hung", "swapping+hung", "speaker+own", "finished+declared",
		},
	} {
		for _, kinds := range runs {
			var l waitList
			got := noLimit
			for at := time.Duration(0); at <= 2*longLimit && got == noLimit; at += noticeAfter {
				l.update(viewsAt(kinds, at), false)
				if l.over() {
					got = at
				}
			}
			if got != want {
				t.Errorf("%s: got %s, want %s", kinds, got, want)
			}
		}
	}
}

func TestWhatChangesALimit(t *testing.T) {
	t.Parallel()
	var stopped, slow, changed waitList
	stopped.update(viewsAt("down", 0), true)
	if !stopped.over() {
		t.Error("a stopped run waits for a dead host")
	}

	views := viewsAt("loading+loading", 0)
	views[0].record(atStep(0, 0, ""), views[0].asked.Add(time.Hour))
	slow.update(views, false)
	if got := slow.waits[0].limit; got != loadLimit+2*time.Hour {
		t.Errorf("a script that loads for an hour gets %s", got)
	}

	fixed := waitList{minPeers: 2}
	fixed.update(views, false)
	if got := fixed.waits[0].limit; got != noLimit {
		t.Errorf("the user's train.min_peers holds for only %s", got)
	}

	changed.update(viewsAt("finished+evaluating", 0), false)
	changed.update(viewsAt("finished+hung", time.Minute), false)
	if changed.over() {
		t.Error("the time of an earlier wait counts towards a new limit")
	}
	if !changed.modelDue() {
		t.Error("a new limit delays the model")
	}
}

func TestTheLauncherLeavesARunThatCannotContinue(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ kinds, minPeers, want string }{
		{"hung+failed+frozen", "3", "no peer has finished a step for 10m0s: 0 (stalled), 2 (busy)"},
		{"ready+dead", "2", "the 2 peers of train.min_peers: 0 (waiting for peers), 1 (interrupted)"},
		{"ready+down", "2", "1 (unreachable)"},
		{"ready+ready", "3", "the 3 peers of train.min_peers"},
		{"ready+loading+dead", "2", ""},
		{"ready+ready+dead", "2", ""},
		{"ready+training", "3", ""},
		{"ready+dead", "0", ""},
	} {
		var r Run
		r.Set = []string{"train.min_peers=9", "train.min_peers=" + c.minPeers}
		f := follower{waiting: waitList{minPeers: r.minPeers()}}
		for at := time.Duration(0); at <= longLimit; at += noticeAfter {
			f.waiting.update(viewsAt(c.kinds, at), false)
			f.waiting.news()
			if due := at == longLimit && c.want != ""; f.waiting.over() != due {
				t.Fatalf("%+v: after %s, over is %t", c, at, !due)
			}
		}
		if c.want == "" {
			continue
		}
		got := fmt.Sprint(f.conclude(t.Context(), &r, viewsAt(c.kinds, longLimit), false))
		if !strings.Contains(got, c.want) || !strings.Contains(got, "run attach") {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestAStepRestartsTheWaitForAStalledRun(t *testing.T) {
	t.Parallel()
	var l waitList
	l.update(viewsAt("hung+hung", 0), false)
	l.update(viewsAt("hung+training", time.Minute), false)
	l.update(viewsAt("hung+hung", longLimit), false)
	if l.over() {
		t.Error("an earlier stall counts towards the limit")
	}
}

func TestWhatHappensDuringAWait(t *testing.T) {
	t.Parallel()
	for kinds, want := range map[string]struct {
		named    string
		modelDue bool
	}{
		"training+hung": {}, "dead+hung": {named: "1"}, "loading+ready+down": {named: "02"},
		"finished+evaluating": {"1", true}, "finished+evaluating+own": {named: "12"},
	} {
		var l waitList
		named := ""
		for at := time.Duration(0); at <= shortLimit; at += time.Second {
			l.update(viewsAt(kinds, at), false)
			for _, w := range l.news() {
				named += w.Peer.Name
			}
		}
		if named != want.named || l.modelDue() != want.modelDue {
			t.Errorf("%s: got %q and %t, want %+v", kinds, named, l.modelDue(), want)
		}
	}
}
