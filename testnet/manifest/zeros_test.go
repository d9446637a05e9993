package manifest_test

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/starling-ml/starling/testnet/manifest"
	"github.com/starling-ml/starling/testnet/plan"
)

const lossy = `version: 1
name: lossy
seed: 7
peers:
  count: 8
  defaults: {link: {latency: 50ms, loss: 20%, up: 1Mbit/s}}
topology: {graph: random-regular, degree: 3}
train: {stop: {time: 2s}}
`

// outline returns what a manifest's zeros may change in its first run, and the key of that run's result.
func outline(t *testing.T, l *manifest.Loaded) ([]any, string) {
	t.Helper()
	p, key, err := l.Experiments()[0].ReportedTrials(nil)[0].Resolve()
	if err != nil {
		t.Fatal(err)
	}
	parts := []any{p.Graph.Edges()}
	for _, m := range p.Members {
		parts = append(parts, m.Link)
	}
	for _, a := range p.Actions {
		parts = append(parts, a.Link)
	}
	return parts, key
}

// The config.yaml of a run folder repeats the run, and the manifest can resume that folder.
func TestEffectiveManifestKeepsZeros(t *testing.T) {
	t.Parallel()
	for with, without := range map[string]string{
		"peers.groups=[{name: wired, select: 0-1, link: {loss: 0%, up: 0}}]": "peers.groups=[{name: wired, select: 0-1}]",
		"schedule=[{at: 1s, do: link, peers: 1, link: {jitter: 1ms, latency: 0s}}]": "schedule=[" +
			"{at: 1s, do: link, peers: 1, link: {jitter: 1ms}}]",
		"schedule=[{at: 1s, do: link, peers: 1, link: {loss: 0%}}]": "schedule=[{at: 1s, do: link, peers: 1, link: {}}]",
		"topology.seed=0":  "seed=7",
		"train.momentum=0": "", // the same as no value
		"expect=[]":        "",
	} {
		l := mustLoad(t, lossy, with)
		effective, err := l.Effective()
		if err != nil {
			t.Fatal(err)
		}
		want, key := outline(t, l)
		if got, again := outline(t, mustLoad(t, effective)); !reflect.DeepEqual(got, want) || again != key {
			t.Errorf("%s: this describes another run:\n%s", with, effective)
		}
		folder := t.TempDir()
		if err := os.WriteFile(filepath.Join(folder, "config.yaml"), []byte(effective), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := l.Resume(folder); err != nil {
			t.Errorf("%s: %v", with, err)
		}
		var set []string
		if without != "" {
			set = append(set, without)
		}
		other, otherKey := outline(t, mustLoad(t, lossy, set...))
		if same := without == ""; reflect.DeepEqual(other, want) != same || (otherKey == key) != same {
			t.Errorf("%s: the run is %v with the key %s, and without the zero %v with %s", with, want, key, other, otherKey)
		}
	}
}

func TestLinkActionClearsASetting(t *testing.T) {
	t.Parallel()
	p := plansOf(t, lossy+"schedule: [{at: 1s, do: link, peers: 1, link: {loss: 0%}}]\n")[0]
	want := p.Members[1].Link
	want.Loss = 0
	if len(p.Actions) != 1 || p.Actions[0].Do != plan.Relink || *p.Actions[0].Link != want {
		t.Errorf("actions %+v, want the link %+v", p.Actions, want)
	}
}
