package manifest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/settings"
)

// loadWithGraph loads a manifest of four peers on a DOT graph. Keys are added to its topology, and group to its groups.
func loadWithGraph(t *testing.T, graph, keys, groups string) (*Loaded, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "lab.dot")
	if err := os.WriteFile(file, []byte("graph {"+graph+"}"), 0o600); err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf(`version: 1
name: lab
peers: {count: 4, groups: [%s]}
topology: {file: %q%s}
train: {task: {dataset: digits, model: softmax}, lr: 1, stop: {time: 1s}}
`, groups, file, keys)
	return Load(settings.Sources{Files: []settings.File{{Name: "lab.yaml", Text: []byte(text)}}})
}

const (
	wordGraph    = `a -- "gpu-1" -- "(0, 1)" -- "x, y"`
	fromOneGraph = "2 -- 1 -- 4 -- 3"
)

func TestSelectVertices(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ graph, selector, want string }{
		{wordGraph, "gpu-1", "[1]"},
		{wordGraph, "x, y", "[3]"},
		{wordGraph, `(0, 1), "x, y", a`, "[0 2 3]"},
		{wordGraph, "1-2", "[1 2]"},
		{wordGraph, "random: 1 of a", "[0]"},
		{wordGraph, "b", `no vertex is called "b": vertices are a, gpu-1, (0, 1), "x, y"`},
		{fromOneGraph, "1", "[0]"},
		{fromOneGraph, "3-4", "[2 3]"},
		{fromOneGraph, "all", "[0 1 2 3]"},
		{fromOneGraph, "0-1", `no vertex is called "0": vertices are 1, 2, 3, 4`},
		{"10 -- 20 -- 30 -- 40", "2", `no vertex is called "2"`},
		{"all -- b -- c -- d", `"all"`, "[0]"},
	} {
		l, err := loadWithGraph(t, c.graph, "", fmt.Sprintf("{name: some, select: %q}", c.selector))
		got := fmt.Sprint(err)
		if err == nil {
			peers, _ := l.newResolver(1).resolve(l.Peers.Groups[0].Select)
			got = fmt.Sprint(peers)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s in %s: %s, want %s", c.selector, c.graph, got, c.want)
		}
	}
}

func TestGroupNamedLikeVertex(t *testing.T) {
	t.Parallel()
	if _, err := loadWithGraph(t, wordGraph, "", "{name: a, select: a}, {name: b, select: a}"); err != nil {
		t.Error(err)
	}
	_, err := loadWithGraph(t, wordGraph, "", "{name: a, select: all}, {name: b, select: a}")
	if err == nil || !strings.Contains(err.Error(), "both a group and a vertex") {
		t.Errorf("error %v", err)
	}
}

func TestTopologyKeysUseNames(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ graph, keys, want string }{
		{fromOneGraph, ", add_edges: [[2, 3]]", "[{0 1 1} {0 3 1} {1 2 1} {2 3 1}]"},
		{fromOneGraph, ", add_edges: [[0, 2]]", `no vertex is called "0"`},
		{"a -- b -- c -- d", ", add_edges: [[a, d]]", "[{0 1 1} {0 3 1} {1 2 1} {2 3 1}]"},
		{"a -- b -- c -- d", ", add_edges: [[0, 3]]", "[{0 1 1} {0 3 1} {1 2 1} {2 3 1}]"},
		{"a -- b -- c -- d", ", vertices: [b, a, c, d]", "[{0 1 1} {0 2 1} {2 3 1}]"},
		{"a -- b -- c", "", "the graph has 3 peers (a, b, c), the run has 4"},
		{"a -- b [weight=2]; b -- c -- d", ", add_edges: [[0, 1]]", "set topology.ignore_weights: true"},
		{"a -- b [weight=2]; b -- c -- d", ", ignore_weights: true", "[{0 1 1} {1 2 1} {2 3 1}]"},
		{"", ", graph: edges, edges: [[0, 1, 2], [1, 2], [2, 3]]", "edge 0-1 has weight 2"},
		{"", ", graph: edges, edges: [[0, 1, 2], [1, 2], [2, 3]], ignore_weights: true", "[{0 1 1} {1 2 1} {2 3 1}]"},
	} {
		l, err := loadWithGraph(t, c.graph, c.keys, "")
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(l.Graph().Edges())
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s%s: %s, want %s", c.graph, c.keys, got, c.want)
		}
	}
}
