package launcher

import (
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
		ended                bool
		intent               Intent
		want                 string
	}{
		{before: "a b", now: "b a", want: "resumes on b a"},
		{before: "a b", now: "a b", ended: true, want: "resumes on a b"},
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
		last := &Run{Project: "p", Name: "r", Key: "k", Ended: c.ended, Stopped: true}
		last.Written = map[string]string{"model.npz": "1"}
		last.Command, last.Peers = []string{"python3", ""}, peers(c.before)
		r, err := (&Launcher{Root: "/x"}).plan(last, Settings{Command: []string{"python3", c.command}, Peers: peers(c.now)},
			c.intent)
		var got string
		switch {
		case err != nil:
			got = err.Error()
		case r.Project != "p" || r.Stopped || r.Ended:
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
