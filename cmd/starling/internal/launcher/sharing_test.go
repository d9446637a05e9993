package launcher

import (
	"fmt"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// settingsOf returns the settings for some peers. Each word is --loss, or a value of --set.
func settingsOf(peers int, words string) (s Settings) {
	for i := range peers {
		s.Peers = append(s.Peers, Peer{Name: fmt.Sprint("peer-", i), Index: i})
	}
	for word := range strings.FieldsSeq(words) {
		if word == "--loss" {
			s.Env = append(s.Env, host.LossVariable+"=mean")
		} else {
			s.Set = append(s.Set, word)
		}
	}
	return s
}

// graphOf returns the graph in the configuration of a run's last peer, or why the run was refused.
func graphOf(r *Run, err error) string {
	switch {
	case err != nil:
		return err.Error()
	case strings.Contains(r.config(r.Peers[len(r.Peers)-1]), `"graph": "full"`):
		return "the full graph"
	}
	return "the default graph"
}

func TestANewRunThatMustShareCanOrIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		peers       int
		words, want string
	}{
		{16, "", "the full graph"},
		{17, "", "the default graph"},
		{17, "--loss", "the full graph"},
		{64, "--loss", "the full graph"},
		{17, "worker.python.attach=true worker.python.loss=sum", "the full graph"},
		{17, "train.batches=shared", "the full graph"},
		{17, "train.batches=shared train.batches=auto", "the default graph"},
		{65, "train.batches=shared", "the default graph"},
		{17, "train.batches=shared topology.graph=ring", "the full graph"}, // --set overrides it, and the peers average
		{65, "--loss", "65 are too many for that: use at most 64 peers"},
		{17, "--loss topology.graph=auto", "topology.graph auto does not link each of 17 peers"},
		{4, "--loss topology.graph=ring", "set it to full"},
		{3, "--loss topology.graph=ring", "the full graph"},
		{2, "--loss train.batches=whole", "train.batches is whole: set it to shared"},
		{2, "--loss train.goal=better", "set train.goal to sooner"},
		{1, "--loss train.batches=whole", "the full graph"},
		{2, "--loss train.recipe=dpsgd", "recipe dpsgd does not share them"},
		{2, "--loss train.stop.time=1h", "train.stop.time is set"},
		{17, "--loss train.batches=some", "is not one of auto, shared, whole"},
	} {
		l := &Launcher{Root: "/x"}
		if got := graphOf(l.plan(nil, settingsOf(c.peers, c.words), Auto, nil)); !strings.Contains(got, c.want) {
			t.Errorf("%d peers with %q: got %q, want %q", c.peers, c.words, got, c.want)
		}
	}
}

func TestPeersAreAddedOnlyIfTheRunCanStillShare(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before, now        int
		words, added, want string
	}{
		{2, 17, "--loss", "", "the full graph"},
		{17, 64, "--loss", "", "the full graph"},
		{64, 65, "--loss", "", "use at most 64 peers"},
		{3, 4, "--loss topology.graph=ring", "", "set it to full"},
		{17, 17, "", "--loss", "topology.graph exponential does not link"},
		{17, 17, "", "--loss topology.graph=full", "the default graph"},
	} {
		l := &Launcher{Root: "/x"}
		last := l.newRun(settingsOf(c.before, c.words))
		got := graphOf(l.plan(last, settingsOf(c.now, c.words+" "+c.added), Resume, nil))
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestARunThatBeganWithoutSharingKeepsItsGraph(t *testing.T) {
	t.Parallel()
	l, settings := &Launcher{Root: "/x"}, settingsOf(17, "--loss")
	last := l.newRun(settings)
	last.FullGraph = false // as in a record of release 0.5.0
	if got := graphOf(l.plan(last, settings, Auto, nil)); got != "the default graph" {
		t.Error(got)
	}
}
