package settings

import (
	"errors"
	"fmt"
	"os"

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
	// File is the path of the graph file: .edges, .dot or node-link .json.
	File Path `yaml:"file,omitempty"`
	// Undirected treats each directed edge of the file as undirected.
	Undirected bool `yaml:"undirected,omitempty"`
	// Edges lists pairs of vertices, each with an optional weight, as in [[0, 1], [1, 2, 0.5]].
	Edges [][]float64 `yaml:"edges,omitempty"`
	// AddEdges lists pairs of vertices to connect in addition to the edges of the graph.
	AddEdges [][]int `yaml:"add_edges,omitempty"`
}

// GraphKind is the name of a graph.
type GraphKind string

// Choices lists the graphs.
func (GraphKind) Choices() []string { return append(topology.Kinds(), "edges", "file") }

// kind returns Graph, or infers it from the other fields.
func (t Topology) kind() string {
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
		return nil, fmt.Errorf("the graph has %d peers, the run has %d; make them equal", g.N(), n)
	}
	if s.Kind == "" {
		return g, nil
	}
	return topology.ScheduleGraph(topology.ScheduleSpec(s), g)
}

func (t Topology) build(n int) (*topology.Graph, error) {
	spec := topology.Spec{
		Graph: t.kind(), N: n, Degree: t.Degree, Clusters: t.Clusters, Rewire: t.Rewire, Seed: t.Seed,
		Edges: t.Edges, AddEdges: t.AddEdges,
	}
	if spec.Graph != "file" {
		return topology.Generate(spec)
	}
	if t.File == "" {
		return nil, errors.New("graph file has no file; name it in topology.file")
	}
	g, err := t.read()
	if err != nil {
		return nil, err
	}
	for _, e := range t.AddEdges {
		if len(e) != 2 {
			return nil, fmt.Errorf("add_edges: %v; give two peers, as in [0, 4]", e)
		}
		if err := g.Add(e[0], e[1], 1); err != nil {
			return nil, fmt.Errorf("add_edges: %w", err)
		}
	}
	return g, nil
}

func (t Topology) read() (*topology.Graph, error) {
	file, err := os.Open(string(t.File))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return topology.Read(string(t.File), file, topology.ReadOptions{Undirected: t.Undirected})
}

// Check returns the graph, or reports why it cannot be built and returns nil. Train.Check reports a schedule that does
// not fit the graph.
func (t Topology) Check(d *Document, path string, n int, s Schedule) *topology.Graph {
	switch kind := t.kind(); kind {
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
