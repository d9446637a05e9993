package launcher

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/notice"
)

func view(phase host.Phase) View { return View{Seen: true, Status: host.Status{Phase: phase}} }

func TestAPeerRejoinsOnlyARunInProgress(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		other                    View
		first, stopped           bool
		wantsRejoin, wantsToStop bool
	}{
		"others train":                      {other: view(host.Running), first: true, wantsRejoin: true},
		"all were interrupted":              {other: view(host.Interrupted), first: true, wantsRejoin: true},
		"another host has not answered yet": {first: true},
		"the run has finished":              {other: view(host.Finished), first: true},
		"the host's owner has ended it":     {other: view(host.Running)},
		"the user has stopped the run":      {other: view(host.Stopped), first: true, stopped: true, wantsToStop: true},
	} {
		own := &View{}
		f := &follower{Launcher: &Launcher{Root: t.TempDir()}, run: &Run{Stopped: c.stopped}, views: []*View{own, &c.other}}
		rejoin, stop := (&watcher{follower: f, view: own}).update(host.Status{Phase: host.Interrupted}, c.first)
		if rejoin != c.wantsRejoin || stop != c.wantsToStop {
			t.Errorf("%s: rejoin is %t and stop %t", name, rejoin, stop)
		}
	}
}

func TestOneScriptAndEachWarningArePrinted(t *testing.T) {
	t.Parallel()
	var said []string
	f := &follower{run: &Run{}, Launcher: &Launcher{
		Say: func(label, format string, args ...any) { said = append(said, label+" "+fmt.Sprintf(format, args...)) },
	}}
	for _, name := range []string{"a", "b"} {
		f.views = append(f.views, &View{Peer: Peer{Name: name}})
	}
	status := host.Status{
		Phase: host.Running, Printed: []byte("100%s\n"),
		Notices: []notice.Notice{{Kind: notice.News, Label: "batches", Text: "y"}, {Kind: notice.Advice, Text: "W1: slow"}},
	}
	a, b := &watcher{follower: f, view: f.views[0]}, &watcher{follower: f, view: f.views[1]}
	a.update(status, true)
	b.update(status, true)
	a.update(host.Status{Phase: host.Failed, Error: "code 6\n  KeyError: 1\n"}, false)
	b.update(host.Status{Phase: host.Running, Printed: []byte("on\n")}, false)
	want := []string{"a | 100%s", "batches y", "warning a: W1: slow", "warning a: it has failed: KeyError: 1", "b | on"}
	if !slices.Equal(said, want) {
		t.Errorf("got %q, want %q", said, want)
	}
}

func TestLinesKeepTheEndOfAProgressBar(t *testing.T) {
	t.Parallel()
	var s lines
	var got []string
	for _, part := range []string{"one\ntw", "o\n\r 1 %\r 2", " %\r", "100 %\n", strings.Repeat("x", 1e5), "\n"} {
		got = append(got, s.add([]byte(part))...)
	}
	if want := []string{"one", "two", "100 %", strings.Repeat("x", maxLineLength)}; !slices.Equal(got, want) {
		t.Errorf("got %.20q", got)
	}
}

func TestWhichModelIsFetched(t *testing.T) {
	t.Parallel()
	peer := func(name string, phase host.Phase, hash string, steps, ended int) View {
		return View{Peer: Peer{Name: name}, Status: host.Status{
			Phase: phase, Saved: host.Saved{Steps: uint64(steps), Hash: hash}, Ended: time.Unix(int64(ended), 0),
		}}
	}
	left := peer("left", host.Finished, "x", 5, 1)
	left.StepsLeft = 4
	for want, views := range map[string][]View{
		"finished": {peer("ahead", host.Running, "x", 900, 0), peer("finished", host.Finished, "y", 5, 0)},
		"majority": {
			peer("odd", host.Finished, "x", 9, 1), peer("majority", host.Finished, "y", 5, 3),
			peer("other", host.Finished, "y", 6, 2),
		},
		"complete": {left, left, peer("complete", host.Finished, "y", 9, 2)},
		"early":    {peer("alone", host.Finished, "x", 900, 60), peer("early", host.Finished, "y", 5, 1)},
		"furthest": {
			peer("new", host.Running, "", 0, 0), peer("a", host.Failed, "x", 5, 0), peer("furthest", host.Stopped, "y", 6, 0),
		},
	} {
		if got := rank(views)[0].Peer.Name; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAFailureStopsOnlyARunThatHasSurelyNotBegun(t *testing.T) {
	t.Parallel()
	silent := view(host.Running)
	silent.Silent = true
	for name, c := range map[string]struct {
		other View
		want  bool
	}{
		"loading": {view(host.Running), true}, "silent agent": {other: silent},
		"silent host": {other: View{Seen: true, Err: errors.New("no route")}},
	} {
		if got := failedAtStart([]View{view(host.Failed), c.other}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestAPeerThatAnotherCommandRestartsDoesNotEndTheRun(t *testing.T) {
	t.Parallel()
	stopped := view(host.Stopped)
	f := &follower{Launcher: &Launcher{Root: t.TempDir()}, run: &Run{}, views: []*View{&stopped}}
	f.run.Peers = []Peer{stopped.Peer}
	isOver := func() bool {
		views, _, _ := f.snapshot()
		f.waiting.update(views, false)
		return seen(views) && f.waiting.over()
	}
	unlock, err := f.lock()
	if err != nil {
		t.Fatal(err)
	}
	if isOver() {
		t.Error("the run is over while the other command works")
	}
	stopped.asked = time.Now()
	unlock()
	for range 2 {
		if isOver() {
			t.Error("an answer from before the restart has ended the run")
		}
	}
	if stopped.asked = time.Now(); !isOver() {
		t.Error("a new answer does not count")
	}
}

func TestTheSummaryNamesAPeerThatHasNotFinished(t *testing.T) {
	t.Parallel()
	early := view(host.Finished)
	early.StepsLeft = 7
	for want, other := range map[string]View{ // all have the same model
		"has not finished, so": view(host.Stopped), "still runs": view(host.Running),
		"7 of the run's steps left": early,
	} {
		var said string
		l := &Launcher{Say: func(_, format string, args ...any) { said += fmt.Sprintf(format, args...) }}
		l.reportModel(&Run{}, []View{view(host.Finished), other}, view(host.Finished), "model.npz", "")
		if !strings.Contains(said, want) {
			t.Errorf("got %q, want %q in it", said, want)
		}
	}
}
