package launcher

import (
	"fmt"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

func TestWhichStartResumes(t *testing.T) {
	t.Parallel()
	peers := func(list string) (all []Peer) {
		for name := range strings.FieldsSeq(list) {
			name, added := strings.CutPrefix(name, "+")
			all = append(all, Peer{Name: name, Host: Host{Destination: name}, Added: added})
		}
		return all
	}
	for _, c := range []struct {
		before, now, command string // + marks an added peer
		changed              string
		ended                bool
		intent               Intent
		want                 string
	}{
		{before: "a b", now: "b a", want: "resumes on b a"},
		{before: "a b", now: "a b", ended: true, want: "resumes on a b"},
		{before: "a", now: "a", changed: "train.py", want: "resumes on a"},
		{before: "a", now: "a", changed: "train.py", ended: true, want: "begins on a"},
		{before: "a b", now: "a c", want: "resumes on a c"},
		{before: "a b", now: "a b c", ended: true, want: "begins on a b c"},
		{before: "a +b", now: "a", want: "resumes on a b"},
		{before: "a +b", now: "a b", want: "resumes on a b"},
		{before: "a +b", now: "a c", want: "resumes on a c"},
		{before: "a +b", now: "a", intent: Fresh, want: "begins on a"},
		{before: "a", now: "b", want: "has its model on other peers"},
		{before: "a", now: "b", ended: true, intent: Resume, want: "resumes on b"},
		{before: "a", now: "a", command: "new", want: "has another command (python3 '')"},
		{before: "a", now: "a", command: "new", intent: Resume, want: "resumes on a"},
		{before: "a", now: "a", command: "new", ended: true, want: "begins on a"},
	} {
		last := &Run{Project: "p", Name: "r", Key: "k", Stage: Following, Stopped: true}
		if c.ended {
			last.Stage = Done
			last.Final = "hash"
		}
		last.Written = map[string]string{"model.npz": "1"}
		last.Command, last.Peers = []string{"python3", ""}, peers(c.before)
		l := &Launcher{Root: "/x", Say: func(string, string, ...any) {}}
		r, err := l.plan(last, Settings{Command: []string{"python3", c.command}, Peers: peers(c.now)},
			c.intent, strings.Fields(c.changed))
		var got string
		switch {
		case err != nil:
			got = err.Error()
		case r.Project != "p" || r.Stopped || r.Stage != Connecting:
		case r.Name == "r" && r.Key == "k" && len(r.Written) == 1 && !r.Compress && !r.Shares:
			got = "resumes on " + joined(r.Peers)
		case r.Name != "r" && len(r.Key) == 64 && r.Written == nil && r.Compress && r.Shares:
			got = "begins on " + joined(r.Peers)
		}
		if got != c.want && (err == nil || !strings.Contains(got, c.want)) {
			t.Errorf("%+v: got %q from %+v", c, got, r)
		}
	}
}

func TestAPeerThatWasLeftOutHasNoResult(t *testing.T) {
	t.Parallel()
	last := &Run{Settings: Settings{Peers: []Peer{{Name: "kept"}}}}
	for name, want := range map[string]bool{"kept": true, "returning": false} {
		m := &member{Peer: &Peer{Name: name}, status: host.Status{Phase: host.Finished}}
		if got := (&startup{run: &Run{}, last: last}).awaitsFetch(m); got != want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestAnAddedPeerGetsTheGraphOfTheRun(t *testing.T) {
	t.Parallel()
	l, settings := &Launcher{Root: "/x"}, Settings{Peers: []Peer{{Name: "first"}}}
	for n := range 10 {
		last := l.newRun(settings)
		settings.Peers = append(settings.Peers, Peer{Name: fmt.Sprint("added-", n)})
		r, err := l.plan(last, settings, Resume, nil)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(last.config(last.Peers[0]), "full") != strings.Contains(r.config(r.Peers[n+1]), "full") {
			t.Errorf("peer %d has another graph", n+2)
		}
	}
}

func TestAResultOfThisStartIsFetchedAlsoAfterAStop(t *testing.T) {
	t.Parallel()
	peer := Peer{Name: "a", Starts: 1}
	last := &Run{Stage: Following, Stopped: true, Settings: Settings{Peers: []Peer{peer}}}
	for starts, want := range map[int]bool{1: false, 2: true} {
		m := &member{Peer: &peer, status: host.Status{Phase: host.Finished, Starts: starts}}
		if got := (&startup{run: &Run{}, last: last, all: []*member{m}}).awaitsFetch(m); got != want {
			t.Errorf("after %d starts: got %t", starts, got)
		}
	}
}
