package topology

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// draft holds the vertices and edges that a reader has parsed, before they are validated.
type draft struct {
	ReadOptions
	n        int
	edges    []Edge // U to V if directed
	directed bool
	list     []string // list[v] is the name of v; nil if the file calls each vertex by its index
	index    map[string]int
}

// peer returns the index of the vertex that has a name, and adds the vertex if it is new.
func (d *draft) peer(name string) (int, error) {
	if v, ok := d.index[name]; ok {
		return v, nil
	}
	name = canonical(name)
	if v, ok := d.index[name]; ok {
		return v, nil
	}
	if err := checkName(name); err != nil {
		return 0, err
	}
	if d.n == MaxPeers {
		return 0, fmt.Errorf("peer %q is one too many: at most %d are allowed", name, MaxPeers)
	}
	if d.index == nil {
		d.index = map[string]int{}
	}
	name = strings.Clone(name) // so that the graph does not keep the file in memory
	d.index[name], d.list = d.n, append(d.list, name)
	d.n++
	return d.n - 1, nil
}

func (d *draft) names() names { return names{list: d.list} }

var errEdges = fmt.Errorf("more than %d edges", MaxEdges)

func (d *draft) add(u, v int, weight float64) error {
	if u == v {
		return fmt.Errorf("edge %s: a peer is not its own neighbour: remove the edge", d.names().edge(u, v))
	}
	if len(d.edges) == MaxEdges {
		return errEdges
	}
	d.edges = append(d.edges, Edge{U: u, V: v, Weight: weight})
	return nil
}

// isWeightKey reports whether an attribute of an edge is its weight. D3 and Cytoscape call it value.
func isWeightKey(key string) bool {
	return slices.Contains([]string{"weight", "weights", "value", "w"}, strings.ToLower(strings.TrimSpace(key)))
}

var thousands = regexp.MustCompile(`^[1-9]\d{0,2},\d{3}$`)

// weight parses the weights that a file gives for one edge. An empty text is no weight, and no weight is 1.
func (d *draft) weight(texts ...string) (float64, error) {
	weight := 1.0
	for _, text := range texts {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		w, err := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64)
		switch {
		case err == nil && w == 0: // refused even if weights are ignored
			return 0, errors.New("weight 0 is not a positive number: remove the weight, or the edge if it is absent")
		case d.IgnoreWeights:
			continue
		case err != nil:
			return 0, fmt.Errorf("weight %.40q is not a number: remove it", text)
		case thousands.MatchString(text):
			return 0, fmt.Errorf("weight %s may be %v or %s: write one of these", text, w, strings.ReplaceAll(text, ",", ""))
		}
		if err := checkWeight(w); err != nil {
			return 0, err
		}
		if w != 1 {
			weight = w
		}
	}
	return weight, nil
}

// graph checks the draft and orders its vertices.
func (d *draft) graph() (*Graph, error) {
	if order := numericOrder(d.list); len(order) > 0 {
		d.reorder(order)
	}
	if d.directed && !d.Undirected {
		if err := d.checkReverse(); err != nil {
			return nil, err
		}
	}
	return d.build()
}

// reorder moves vertex order[i] to index i.
func (d *draft) reorder(order []int) {
	to, list := make([]int, len(order)), make([]string, len(order))
	for i, v := range order {
		to[v], list[i] = i, d.list[v]
	}
	for i, e := range d.edges {
		d.edges[i].U, d.edges[i].V = to[e.U], to[e.V]
	}
	d.list, d.index = list, nil
}

func (d *draft) build() (*Graph, error) {
	g, err := fromEdges(d.n, d.edges, d.names())
	if err != nil || d.list == nil {
		return g, err
	}
	return g, g.SetNames(d.list)
}

// checkReverse finds the first edge without its reverse.
func (d *draft) checkReverse() error {
	arcs := make(map[[2]int]struct{}, len(d.edges))
	for _, e := range d.edges {
		arcs[[2]int{e.U, e.V}] = struct{}{}
	}
	missing := slices.IndexFunc(d.edges, func(e Edge) bool {
		_, ok := arcs[[2]int{e.V, e.U}]
		return !ok
	})
	if missing < 0 {
		return nil
	}
	u, v := d.names().shown(d.edges[missing].U), d.names().shown(d.edges[missing].V)
	return fmt.Errorf("edge %s->%s has no %s->%s; recipes need an undirected graph (symmetrise: --undirected)", u, v, v, u)
}
