package manifest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/topology"
)

// vertices resolves the parts of a selector that name vertices of a topology file.
type vertices struct {
	graph  *topology.Graph // nil unless its vertices have names
	unread bool            // the file is invalid, which has been reported
}

func (l *Loaded) vertices() vertices {
	if l.graph == nil || l.graph.Names() == nil {
		return vertices{unread: l.graph == nil && l.Topology.File != ""}
	}
	return vertices{graph: l.graph}
}

// split divides a selector at the commas that are outside names in quotes and tuples.
func (v vertices) split(selector Selector) (parts []string) {
	text := string(selector)
	if _, ok := v.find(text); ok {
		return []string{text}
	}
	start, depth, quoted := 0, 0, false
	for i, c := range text {
		switch {
		case v.graph != nil && c == '"':
			quoted = !quoted
		case quoted:
		case v.graph != nil && c == '(':
			depth++
		case v.graph != nil && c == ')':
			depth--
		case c == ',' && depth <= 0:
			parts, start = append(parts, text[start:i]), i+1
		}
	}
	return append(parts, text[start:])
}

// find returns the vertex that a name or a number means.
func (v vertices) find(name string) (int, bool) {
	if v.graph == nil {
		return 0, false
	}
	vertex, err := v.graph.Vertex(strings.TrimSpace(name))
	return vertex, err == nil
}

// checkGroup refuses a name that means one thing as a group and another as a vertex.
func (v vertices) checkGroup(name string, members []int) error {
	if vertex, ok := v.find(name); ok && v.graph.Name(vertex) == name && !slices.Equal(members, []int{vertex}) {
		return fmt.Errorf("%q is both a group and a vertex of the topology file: rename the group", name)
	}
	return nil
}

// resolve returns the vertices of a name, a name in quotes or a range of numbers.
func (v vertices) resolve(text string) ([]int, error) {
	if v.unread {
		return nil, nil
	}
	if vertex, ok := v.find(text); ok {
		return []int{vertex}, nil
	}
	low, high, _ := strings.Cut(text, "-")
	first, err := strconv.Atoi(strings.TrimSpace(low))
	last, errLast := strconv.Atoi(strings.TrimSpace(high))
	if err != nil || errLast != nil || first > last {
		if name, err := strconv.Unquote(text); err == nil {
			text = name
		}
		vertex, err := v.graph.Vertex(text)
		if err != nil {
			return nil, err
		}
		return []int{vertex}, nil
	}
	var peers []int
	for number := first; number <= last; number++ {
		vertex, err := v.graph.Vertex(strconv.Itoa(number))
		if err != nil {
			return nil, fmt.Errorf("range %s: %w", text, err)
		}
		peers = append(peers, vertex)
	}
	return peers, nil
}

// name returns the name of a vertex.
func (v vertices) name(vertex int) string {
	if v.graph == nil {
		return strconv.Itoa(vertex)
	}
	return v.graph.Name(vertex)
}
