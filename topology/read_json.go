package topology

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
)

const wantedJSON = `write {"nodes": [{"id": "a"}, ...], "edges": [{"source": "a", "target": "b"}, ...]}, ` +
	`{"a": ["b", ...], ...} or [["a", "b"], ...], or use the node_link_data, adjacency_data or tree_data of ` +
	`networkx, or Cytoscape JSON`

var errShape = errors.New("the JSON is not a graph: " + wantedJSON)

// jsonReader reads the JSON forms of networkx and Cytoscape.
type jsonReader struct {
	*draft
	listed map[string]int // the vertices by the key that edges use; nil if the file has no list of nodes
}

func readJSON(d *draft, text []byte, _ string) error {
	file, err := parseJSON(text)
	if err != nil {
		return err
	}
	if err := checkKeys(file); err != nil {
		return err
	}
	r := jsonReader{draft: d}
	d.directed = file.get("directed").text == "true"
	nodes, edges, links := file.get("nodes"), file.get("edges"), file.get("links")
	switch elements := file.get("elements"); {
	case elements.kind == '{' || elements.first().kind == '{':
		return r.cytoscape(elements, file.get("multigraph").kind == 'b')
	case file.kind == '[' && isElement(file.first()) || isElement(nodes.first()):
		return r.cytoscape(file, false)
	case edges.kind != 0 && links.kind != 0:
		return errors.New(`has both "links" and "edges": keep one`)
	case nodes.kind == '[' && file.get("adjacency").kind == '[':
		return r.adjacency(nodes.items, file.get("adjacency").items)
	case edges.kind == '[' || links.kind == '[':
		return r.nodeLink(nodes, slices.Concat(edges.items, links.items))
	case file.get("id").kind != 0 && file.get("children").kind == '[':
		_, err := r.tree(file)
		return err
	case file.kind == '[' && len(file.items) > 0:
		return r.nodeLink(value{}, file.items)
	case nodes.first().kind == '{':
		return r.withoutEdges(file, nodes)
	}
	return r.dictionary(file)
}

// checkKeys refuses the keys of a file that would otherwise be skipped.
func checkKeys(file value) error {
	seen := map[string]bool{}
	for _, item := range file.items {
		switch {
		case item.key == "directed" && (item.kind == '"' || item.kind == '0'):
			return errors.New(`"directed" is neither true nor false: write one of them, without quotes`)
		case !slices.Contains([]string{"nodes", "edges", "links", "adjacency", "elements"}, item.key):
		case seen[item.key]:
			return fmt.Errorf("has the key %q twice: merge the two", item.key)
		default:
			seen[item.key] = true
		}
	}
	return nil
}

// isElement reports whether v is a node or an edge of Cytoscape.
func isElement(v value) bool {
	return v.get("data").kind == '{' && v.get("id").kind == 0 && v.get("source").kind == 0
}

// withoutEdges reads a list of nodes, unless the edges may be under an unknown key.
func (r *jsonReader) withoutEdges(file, nodes value) error {
	if edges := cmp.Or(file.get("edges").kind, file.get("links").kind); edges != 0 {
		return fmt.Errorf(`"edges" is not a list: %s`, wantedJSON)
	}
	for _, item := range file.items {
		if item.key != nodes.key && item.kind == '[' && len(item.items) > 0 {
			return fmt.Errorf(`has "nodes" but no "edges": if %.40q lists the edges, rename it`, item.key)
		}
	}
	return r.nodeLink(nodes, nil)
}

// node adds a listed vertex, to which edges refer by key.
func (r *jsonReader) node(key, name value) error {
	if key.kind == 0 {
		return errors.New(`a node has no "id"`)
	}
	k, errKey := key.name()
	text, errName := name.name()
	if err := cmp.Or(errKey, errName); err != nil {
		return fmt.Errorf("node %d: %w", r.n, err)
	}
	known := r.n
	v, err := r.peer(text)
	if err != nil {
		return err
	}
	if _, twice := r.listed[canonical(k)]; twice || r.n == known {
		return fmt.Errorf("node %q is given twice: rename or remove one", text)
	}
	if r.listed == nil {
		r.listed = map[string]int{}
	}
	r.listed[canonical(k)] = v
	return nil
}

// nodes adds vertices that are given as objects with an id, or as bare names.
func (r *jsonReader) nodes(list []value) error {
	for _, id := range list {
		if id.kind == '{' {
			id = id.get("id")
		}
		if err := r.node(id, id); err != nil {
			return err
		}
	}
	return nil
}

// vertex returns the vertex to which an edge refers.
func (r *jsonReader) vertex(key value) (int, error) {
	name, err := key.name()
	if err != nil {
		return 0, err
	}
	if r.listed == nil {
		return r.peer(name)
	}
	v, ok := r.listed[canonical(name)]
	if !ok {
		return 0, fmt.Errorf(`%.60q is not in "nodes": add it there`, name)
	}
	return v, nil
}

// link adds an edge. Its attributes are an object or a bare weight.
func (r *jsonReader) link(source, target, attributes value) error {
	if attributes.kind == 'b' {
		attributes.text = map[string]string{"true": "1", "false": "0"}[attributes.text]
	}
	u, errSource := r.vertex(source)
	v, errTarget := r.vertex(target)
	weight, errWeight := r.weight(append(weightsIn(nil, attributes), attributes.text)...)
	if err := cmp.Or(errSource, errTarget, errWeight); err != nil {
		return fmt.Errorf("edge %d: %w", len(r.edges), err)
	}
	return r.add(u, v, weight)
}

// weightsIn appends the weights at any depth of v: multigraphs and drawing libraries nest the attributes of an edge.
func weightsIn(weights []string, v value) []string {
	for _, item := range v.items {
		switch {
		case isWeightKey(item.key) && item.kind == '[':
			weights = append(weights, "[...]")
		case isWeightKey(item.key) && item.kind != '{':
			weights = append(weights, item.text)
		default:
			weights = weightsIn(weights, item)
		}
	}
	return weights
}

// nodeLink reads networkx.node_link_data, and edges as lists: [u, v], [u, v, weight] or [u, v, attributes].
func (r *jsonReader) nodeLink(nodes value, edges []value) error {
	if nodes.kind != 0 && nodes.kind != '[' {
		return fmt.Errorf(`"nodes" is not a list: %s`, wantedJSON)
	}
	if err := r.nodes(nodes.items); err != nil {
		return err
	}
	for i, e := range edges {
		var err error
		switch {
		case e.get("source").kind != 0 || e.get("target").kind != 0:
			err = r.link(e.get("source"), e.get("target"), e)
		case e.get("from").kind != 0:
			err = r.link(e.get("from"), e.get("to"), e)
		case e.kind == '[' && (len(e.items) == 2 || len(e.items) == 3 && e.items[2].kind != '['):
			err = r.link(e.items[0], e.items[1], value{items: e.items[2:]}.first())
		default:
			err = fmt.Errorf("item %d is not an edge: %s", i, wantedJSON)
		}
		if err != nil && e.kind == '[' && len(e.items) == len(edges) {
			return fmt.Errorf("adjacency matrices are not read: convert one with networkx.from_numpy_array and "+
				"node_link_data; as a list of edges, %w", err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adjacency reads networkx.adjacency_data.
func (r *jsonReader) adjacency(nodes, rows []value) error {
	if len(rows) != len(nodes) {
		return fmt.Errorf(`"adjacency" has %d lists for %d nodes: give one for each`, len(rows), len(nodes))
	}
	if err := r.nodes(nodes); err != nil {
		return err
	}
	for u, row := range rows {
		if row.kind != '[' || slices.ContainsFunc(row.items, func(v value) bool { return v.kind != '{' }) {
			return fmt.Errorf(`list %d of "adjacency" is not like [{"id": 1}, ...]: %s`, u, wantedJSON)
		}
		for _, neighbour := range row.items {
			if err := r.link(value{kind: '"', text: r.list[u]}, neighbour.get("id"), neighbour); err != nil {
				return err
			}
		}
	}
	return nil
}

// cytoscape reads elements, grouped as nodes and edges or in one list.
func (r *jsonReader) cytoscape(elements value, networkx bool) error {
	all := elements.items
	if elements.kind == '{' {
		all = slices.Concat(elements.get("nodes").items, elements.get("edges").items)
	}
	var edges []value
	for _, element := range all {
		data := element.get("data")
		if element.get("group").text == "edges" || data.get("source").kind != 0 && data.get("target").kind != 0 {
			edges = append(edges, data)
			continue
		}
		key, name := data.get("id"), data.get("id")
		if networkx && data.get("value").kind != 0 { // its edges refer to the value
			key, name = data.get("value"), data.get("value")
		} else if data.get("SUID").kind != 0 && data.get("name").text != "" { // the desktop program invents the id
			name = data.get("name")
		}
		if err := r.node(key, name); err != nil {
			return err
		}
	}
	return r.nodeLink(value{}, edges)
}

// tree reads networkx.tree_data and returns the root. A child's weight is that of the edge to its parent.
func (r *jsonReader) tree(root value) (int, error) {
	u := r.n
	if err := r.node(root.get("id"), root.get("id")); err != nil {
		return 0, err
	}
	for _, child := range root.get("children").items {
		v, errChild := r.tree(child)
		weight, err := r.weight(child.get("weight").text)
		if err := cmp.Or(errChild, err); err != nil {
			return 0, err
		}
		if err := r.add(u, v, weight); err != nil {
			return 0, err
		}
	}
	return u, nil
}

// dictionary reads networkx.to_dict_of_lists and to_dict_of_dicts. An edge may be listed at one or both of its ends.
func (r *jsonReader) dictionary(file value) error {
	if file.kind != '{' || len(file.items) == 0 {
		return errShape
	}
	for _, row := range file.items {
		key := value{kind: '"', text: row.key}
		if row.kind != '[' && row.kind != '{' {
			return errShape
		}
		if err := r.node(key, key); err != nil {
			return err
		}
	}
	for _, row := range file.items {
		for _, item := range row.items {
			neighbour, attributes := item, value{}
			if row.kind == '{' {
				neighbour, attributes = value{kind: '"', text: item.key}, item
			}
			// Without this check, most JSON objects would be graphs.
			name, err := neighbour.name()
			if _, ok := r.listed[canonical(name)]; !ok || err != nil || attributes.kind == '[' {
				return fmt.Errorf("%.40q lists a neighbour %.40q that is not a key: add the key, or %s", row.key, name, wantedJSON)
			}
			if err := r.link(value{kind: '"', text: row.key}, neighbour, attributes); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeNodeLink writes what networkx.node_link_graph reads with edges="edges".
func writeNodeLink(g *Graph, w io.Writer) error {
	type node struct {
		ID any `json:"id"`
	}
	type edge struct {
		Source any      `json:"source"`
		Target any      `json:"target"`
		Weight *float64 `json:"weight,omitempty"`
	}
	file := struct {
		Directed   bool     `json:"directed"`
		Multigraph bool     `json:"multigraph"`
		Graph      struct{} `json:"graph"`
		Nodes      []node   `json:"nodes"`
		Edges      []edge   `json:"edges"`
	}{Nodes: make([]node, g.N()), Edges: []edge{}}
	for v := range file.Nodes {
		file.Nodes[v].ID = g.Name(v)
		if number, err := strconv.Atoi(g.Name(v)); err == nil && strconv.Itoa(number) == g.Name(v) {
			file.Nodes[v].ID = number
		}
	}
	for _, e := range g.Edges() {
		l := edge{Source: file.Nodes[e.U].ID, Target: file.Nodes[e.V].ID}
		if e.Weight != 1 {
			l.Weight = &e.Weight
		}
		file.Edges = append(file.Edges, l)
	}
	return json.NewEncoder(w).Encode(file)
}
