package settings

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/starling-ml/starling/topology"
)

// Topology describes the communication graph.
type Topology struct {
	// Graph is the name of a generator, or edges or file for an explicit graph. The default is exponential.
	Graph GraphKind `yaml:"graph,omitempty"`
	// Degree is the number of neighbours per peer in random-regular, small-world and circulant. The default is 4.
	Degree int `yaml:"degree,omitempty" jsonschema:"minimum=0"`
	// Clusters is the number of groups in the graph clusters. The default is the square root of the number of peers.
	Clusters int `yaml:"clusters,omitempty" jsonschema:"minimum=0"`
	// Rewire is the rewiring probability of small-world. The default is 0.1.
	Rewire float64 `yaml:"rewire,omitempty" jsonschema:"minimum=0,maximum=1"`
	// Seed is the seed of the random graph generators.
	Seed uint64 `yaml:"seed,omitempty"`
	// File is the path of the graph file: an edge list (.edges, .csv, .tsv, .txt), DOT (.dot, .gv) or JSON (.json,
	// .cyjs).
	File Path `yaml:"file,omitempty"`
	// Undirected treats each directed edge of the file as undirected.
	Undirected bool `yaml:"undirected,omitempty"`
	// IgnoreWeights accepts a graph whose edges have weights, and discards them. Without it such a graph is refused,
	// because recipes compute mixing weights from degrees.
	IgnoreWeights bool `yaml:"ignore_weights,omitempty"`
	// Vertices lists the names in the file in the order of the peers, which for agents is that of members. The default
	// is increasing order for numbers, and otherwise the order of first appearance.
	Vertices []Word `yaml:"vertices,omitempty"`
	// Edges lists pairs of vertices, as in [[0, 1], [1, 2]].
	Edges [][]float64 `yaml:"edges,omitempty"`
	// AddEdges lists pairs of vertices to connect in addition to the edges of the graph. If a file names its vertices,
	// it takes those names.
	AddEdges [][]int `yaml:"add_edges,omitempty"`
	// AddNamedEdges is the key under which add_edges is stored if it has names other than numbers.
	AddNamedEdges [][]Word `yaml:"add_named_edges,omitempty"`
}

// GraphKind is the name of a graph.
type GraphKind string

// Choices lists the graphs.
func (GraphKind) Choices() []string { return append(topology.Kinds(), "edges", "file") }

// Kind returns Graph, or infers it from the other fields.
func (t Topology) Kind() string {
	switch {
	case t.Graph != "":
		return string(t.Graph)
	case t.File != "":
		return "file"
	case t.Edges != nil:
		return "edges"
	default:
		return "exponential"
	}
}

// Build returns the graph for n peers. If n is 0, the file or the edges determine it. With a schedule, the result
// connects all pairs that mix in any round.
func (t Topology) Build(n int, s Schedule) (*topology.Graph, error) {
	g, err := t.build(n)
	if err != nil {
		return nil, err
	}
	if n > 0 && g.N() != n {
		return nil, fmt.Errorf("the graph has %d peers%s, the run has %d; make them equal", g.N(), listNames(g), n)
	}
	if s.Kind == "" {
		return g, nil
	}
	return topology.ScheduleGraph(topology.ScheduleSpec(s), g)
}

func (t Topology) build(n int) (*topology.Graph, error) {
	g, err := t.base(n)
	if err != nil {
		return nil, err
	}
	if err := g.CheckUnweighted(); err != nil {
		return nil, fmt.Errorf("%w; remove the weights, or set topology.ignore_weights: true", err)
	}
	if t.Vertices != nil {
		if g, err = g.Reorder(Words(t.Vertices)); err != nil {
			return nil, fmt.Errorf("vertices: %w", err)
		}
	}
	var added [][]string
	for _, e := range t.AddEdges {
		var ends []string
		for _, v := range e {
			ends = append(ends, strconv.Itoa(v))
		}
		added = append(added, ends)
	}
	for _, e := range t.AddNamedEdges {
		added = append(added, Words(e))
	}
	for i, ends := range added {
		if err := addEdge(g, ends); err != nil {
			return nil, fmt.Errorf("add_edges[%d]: %w", i, err)
		}
	}
	return g, nil
}

// base returns the graph before add_edges.
func (t Topology) base(n int) (*topology.Graph, error) {
	if t.Kind() == "file" {
		return t.read()
	}
	edges := slices.Clone(t.Edges)
	for i, e := range edges {
		if t.IgnoreWeights && len(e) == 3 && e[2] != 0 {
			edges[i] = e[:2]
		}
	}
	return topology.Generate(topology.Spec{
		Graph: t.Kind(), N: n, Degree: t.Degree, Clusters: t.Clusters, Rewire: t.Rewire, Seed: t.Seed, Edges: edges,
	})
}

func addEdge(g *topology.Graph, ends []string) error {
	if len(ends) != 2 {
		return fmt.Errorf("%q; give two peers, as in [0, 4]", ends)
	}
	u, errU := g.Vertex(ends[0])
	v, errV := g.Vertex(ends[1])
	if err := cmp.Or(errU, errV); err != nil {
		return err
	}
	return g.Add(u, v, 1)
}

// withNamedEdges returns a tree in which topology.add_edges is called add_named_edges if it has names, because the
// field AddEdges holds only numbers. It does not change root, which the runs of a sweep share.
func withNamedEdges(root *node) *node {
	const from, to = "add_edges", "add_named_edges"
	isName := func(end *node) bool {
		v, err := strconv.Atoi(end.text)
		return err != nil || strconv.Itoa(v) != end.text || end.plain == text
	}
	hasName := func(edge *node) bool { return slices.ContainsFunc(edge.items, isName) }
	section := root.field["topology"]
	if section.value == nil || section.value.field[to].value != nil {
		return root
	}
	if edges := section.value.field[from].value; edges == nil || !slices.ContainsFunc(edges.items, hasName) {
		return root
	}
	moved := newMapping(section.value.at)
	for _, key := range section.value.keys {
		e := section.value.field[key]
		if key == from {
			key = to
		}
		moved.put(key, e)
	}
	copied := newMapping(root.at)
	for _, key := range root.keys {
		copied.put(key, root.field[key])
	}
	copied.put("topology", entry{section.key, moved})
	return copied
}

// listNames returns the names of g's vertices in parentheses, or "" if it has none.
func listNames(g *topology.Graph) string {
	if g.Names() == nil {
		return ""
	}
	return " (" + g.ListNames() + ")"
}

func (t Topology) read() (*topology.Graph, error) {
	if t.File == "" {
		return nil, errors.New("graph file has no file; name it in topology.file")
	}
	file, err := os.Open(string(t.File))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return topology.Read(string(t.File), file, topology.ReadOptions{
		Undirected: t.Undirected, IgnoreWeights: t.IgnoreWeights,
	})
}

// Check returns the graph, or reports why it cannot be built and returns nil. Train.Check reports a schedule that does
// not fit the graph.
func (t Topology) Check(d *Document, path string, n int, s Schedule) *topology.Graph {
	switch kind := t.Kind(); kind {
	case "random-regular", "small-world", "circulant":
	default:
		if t.Degree > 0 {
			d.Problem(join(path, "degree"), fmt.Sprintf("graph %s has no degree parameter", kind),
				"leave it out, or use graph: circulant, random-regular or small-world")
			return nil
		}
	}
	g, err := t.Build(n, Schedule{})
	if err != nil {
		d.Check(path, err)
		return nil
	}
	if pairs, err := topology.ScheduleGraph(topology.ScheduleSpec(s), g); err == nil {
		return pairs
	}
	return g
}

// CheckOrder warns if the order in which an agent's members take the vertices is not evident. The graph g is the result
// of Check.
func (t Topology) CheckOrder(d *Document, path string, g *topology.Graph) {
	if g != nil && g.Names() != nil && t.Vertices == nil {
		d.Warn(join(path, "members"), "W017", "members take the vertices in this order: "+g.ListNames(),
			"list the names in topology.vertices to confirm or change the order")
	}
}
