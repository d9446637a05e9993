package manifest_test

import (
	"strings"
	"testing"
)

// Only the combinations run, so the manifest need not be valid without them.
func TestChoicesMayCompleteTheManifest(t *testing.T) {
	t.Parallel()
	for _, set := range [][]string{
		{"train.schedule.kind=matching", "sweep={train.recipe: [dpsgd]}"},
		{"train.schedule.kind=matching", "cases=[{name: a, set: {train.recipe: dpsgd}}]"},
		{"topology.degree=4", "sweep={topology.graph: [circulant, random-regular]}"},
	} {
		if _, err := load(t, small, set[0]); err == nil {
			t.Errorf("%s is accepted alone", set[0])
		}
		l, err := load(t, small, set...)
		if err != nil {
			t.Errorf("%q: %v", set, err)
			continue
		}
		if n := l.Graph().N(); n != 8 {
			t.Errorf("%q: the graph has %d peers", set, n)
		}
		if _, err := l.Plans(); err != nil {
			t.Errorf("%q: %v", set, err)
		}
	}
}

func TestEveryCombinationIsChecked(t *testing.T) {
	t.Parallel()
	for extra, want := range map[string]string{
		"sweep={train.recipe: [dpsgd, quorum]}":      "train.schedule.kind",
		"schedule=[{at: 1s, do: kill, peers: 8-99}]": "schedule.0.peers",
	} {
		_, err := load(t, small, "train.schedule.kind=matching", "sweep={train.recipe: [dpsgd]}", extra)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a problem with %s", extra, err, want)
		}
	}
}
