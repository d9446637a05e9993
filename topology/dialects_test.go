package topology_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/topology"
)

// sketch is a connected graph as a user thinks of it. The tests write it in many forms without the package's writers.
type sketch struct {
	names []string
	edges []topology.Edge
}

// namings are the ways in which people name vertex v.
var namings = []func(v int) string{
	strconv.Itoa,
	func(v int) string { return strconv.Itoa(v + 1) },
	func(v int) string { return strconv.Itoa(1000 - 70*v) },
	func(v int) string { return fmt.Sprintf("gpu-%d", v) },
	func(v int) string { return fmt.Sprintf("Köln %c", 'a'+v) },
	func(v int) string { return fmt.Sprintf("10.0.0.%d", v) },
	func(v int) string { return fmt.Sprintf("(%d, %d)", v/2, v%2) },
}

func drawSketch(t *rapid.T) sketch {
	var s sketch
	naming := namings[rapid.IntRange(0, len(namings)-1).Draw(t, "naming")]
	n := rapid.IntRange(3, 7).Draw(t, "vertices")
	for v := range n {
		s.names = append(s.names, naming(v))
	}
	s.names = rapid.Permutation(s.names).Draw(t, "order")
	weights := rapid.SampledFrom([]float64{1, 1, 1, 0.25, 3})
	for v := 1; v < n; v++ {
		parent := rapid.IntRange(0, v-1).Draw(t, "parent")
		for u := range v {
			if u == parent || rapid.Bool().Draw(t, "joined") {
				s.edges = append(s.edges, topology.Edge{U: u, V: v, Weight: weights.Draw(t, "weight")})
			}
		}
	}
	return s
}

// edgeSet returns edges by name, in an order that does not depend on that of the vertices.
func edgeSet(edges []topology.Edge, name func(int) string) []string {
	var set []string
	for _, e := range edges {
		u, v := name(e.U), name(e.V)
		set = append(set, fmt.Sprintf("%s~%s=%v", min(u, v), max(u, v), e.Weight))
	}
	slices.Sort(set)
	return set
}

// check reads a file, saved in some encoding, and compares it with s.
func (s sketch) check(t *rapid.T, extension, text string) {
	if rapid.Bool().Draw(t, "capitals") {
		extension = strings.ToUpper(extension)
	}
	g, err := read("lab."+extension, drawSaved(t, text), topology.ReadOptions{})
	if err != nil {
		t.Fatalf("%v of\n%s", err, text)
	}
	want := edgeSet(s.edges, func(v int) string { return s.names[v] })
	if got := edgeSet(g.Edges(), g.Name); g.N() != len(s.names) || !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q of\n%s", got, want, text)
	}
	for v := 1; v < g.N(); v++ {
		before, errBefore := strconv.Atoi(g.Name(v - 1))
		number, err := strconv.Atoi(g.Name(v))
		if cmp.Or(errBefore, err) == nil && before >= number {
			t.Fatalf("numbers out of order: %q", g.Names())
		}
	}
}

func drawSaved(t *rapid.T, text string) string {
	text = strings.ReplaceAll(text, "\n", rapid.SampledFrom([]string{"\n", "\r\n", "\r"}).Draw(t, "line end"))
	switch rapid.SampledFrom([]string{"utf-8", "marked", "utf-16le", "utf-16be", "windows-1252"}).Draw(t, "encoding") {
	case "marked":
		return "\ufeff" + text
	case "utf-16le":
		return toUTF16("\ufeff"+text, false)
	case "utf-16be":
		return toUTF16("\ufeff"+text, true)
	case "windows-1252":
		return strings.ReplaceAll(text, "ö", "\xf6")
	}
	return text
}

// sheet is how a spreadsheet or a data frame is saved.
type sheet struct {
	separator                       string
	quoteAll, index, padded, commas bool
}

func (d sheet) row(index string, cells ...string) string {
	if d.index {
		cells = append([]string{index}, cells...)
	}
	for i, cell := range cells {
		if d.quoteAll || strings.Contains(cell, d.separator) {
			cells[i] = `"` + cell + `"`
		}
	}
	if d.padded {
		cells = append(cells, "", "")
	}
	return strings.Join(cells, d.separator) + "\n"
}

func (d sheet) number(x float64) string {
	if d.commas {
		return strings.Replace(fmt.Sprint(x), ".", ",", 1)
	}
	return fmt.Sprint(x)
}

func TestEverySpreadsheetDialect(t *testing.T) {
	t.Parallel()
	property.Check(t, func(t *rapid.T) {
		s := drawSketch(t)
		flip := func(what string) bool { return rapid.Bool().Draw(t, what) }
		d := sheet{
			separator: rapid.SampledFrom([]string{",", ";", "\t"}).Draw(t, "separator"),
			quoteAll:  flip("quotes"), index: flip("index"), padded: flip("padding"), commas: flip("decimal comma"),
		}
		text := ""
		if flip("sep line") {
			text = "sep=" + d.separator + "\n"
		}
		if flip("title") {
			text += "Links of the lab\n\n"
		}
		text += d.row("", "Source", "Target", "Weight")
		for i, e := range s.edges {
			text += d.row(strconv.Itoa(i), s.names[e.U], s.names[e.V], d.number(e.Weight))
		}
		if flip("empty rows") {
			text += strings.Repeat(d.row("", "", "", ""), 2)
		}
		s.check(t, rapid.SampledFrom([]string{"csv", "tsv", "txt", "edges.txt"}).Draw(t, "extension"), text)
	})
}

func TestEveryPlainEdgeList(t *testing.T) {
	t.Parallel()
	property.Check(t, func(t *rapid.T) {
		s := drawSketch(t)
		name := func(v int) string {
			if strings.HasPrefix(s.names[v], "Köln") {
				return strconv.Quote(s.names[v])
			}
			return s.names[v]
		}
		text := "# a lab; small, but \"real\"\n"
		if _, err := strconv.Atoi(s.names[0]); err == nil || rapid.Bool().Draw(t, "count") {
			text += fmt.Sprintln(len(s.names)) // without it, a first edge may be ambiguous
		}
		gap := rapid.SampledFrom([]string{" ", "\t", "   ", " \t"})
		weight := rapid.SampledFrom([]string{"%v", "%e", "{'weight': %v}", "{'up': True, 'weight': %v}"})
		for _, e := range s.edges {
			text += name(e.U) + gap.Draw(t, "gap") + name(e.V)
			if e.Weight != 1 {
				text += gap.Draw(t, "gap") + fmt.Sprintf(weight.Draw(t, "weight form"), e.Weight)
			}
			text += rapid.SampledFrom([]string{"\n", " \n\n", " # slow, for now\n"}).Draw(t, "end")
		}
		s.check(t, "edges", text)
	})
}

func TestEveryDOTStyle(t *testing.T) {
	t.Parallel()
	styles := rapid.SampledFrom([]string{
		"%[1]q -- %[2]q [weight=%[3]v];\n",
		"%[2]q -- %[1]q [color=red, weight=\"%[3]v\"] // a link\n",
		"edge [weight=%[3]v]\n%[1]q -- %[2]q\n",
		"subgraph { edge [weight=%[3]v]; %[1]q -- { %[2]q } }\n",
	})
	property.Check(t, func(t *rapid.T) {
		s := drawSketch(t)
		text := "graph lab {\nnode [shape=box]\n"
		for _, e := range s.edges {
			text += fmt.Sprintf(styles.Draw(t, "style"), s.names[e.U], s.names[e.V], e.Weight)
		}
		s.check(t, rapid.SampledFrom([]string{"dot", "gv", "gv.txt"}).Draw(t, "extension"), text+"}\n")
	})
}

type object = map[string]any

// id returns a vertex as networkx writes it: a number, a list for a tuple, or a string.
func (s sketch) id(v int) any {
	var a, b int
	if _, err := fmt.Sscanf(s.names[v], "(%d, %d)", &a, &b); err == nil {
		return []int{a, b}
	}
	if number, err := strconv.Atoi(s.names[v]); err == nil {
		return number
	}
	return s.names[v]
}

func (s sketch) eachNode(node func(v int) any) []any {
	var nodes []any
	for v := range s.names {
		nodes = append(nodes, node(v))
	}
	return nodes
}

func (s sketch) eachEdge(edge func(e topology.Edge) any) []any {
	var edges []any
	for _, e := range s.edges {
		edges = append(edges, edge(e))
	}
	return edges
}

// neighbours calls visit with each neighbour of u.
func (s sketch) neighbours(u int, visit func(v int, weight float64)) {
	for _, e := range s.edges {
		if e.U == u || e.V == u {
			visit(e.U+e.V-u, e.Weight)
		}
	}
}

func (s sketch) link(e topology.Edge) any {
	return object{"source": s.id(e.U), "target": s.id(e.V), "weight": e.Weight}
}

func (s sketch) node(v int) any { return object{"id": s.id(v), "rack": v} }

func (s sketch) adjacency() any {
	return object{"graph": []any{}, "nodes": s.eachNode(s.node), "adjacency": s.eachNode(func(u int) any {
		var row []any
		s.neighbours(u, func(v int, weight float64) { row = append(row, object{"id": s.id(v), "weight": weight}) })
		return row
	})}
}

func (s sketch) dictionaries() any {
	file := object{}
	for u, name := range s.names {
		row := object{}
		s.neighbours(u, func(v int, weight float64) { row[s.names[v]] = object{"weight": weight} })
		file[name] = row
	}
	return file
}

func (s sketch) cytoscape() any {
	return object{"multigraph": false, "elements": object{
		"nodes": s.eachNode(func(v int) any { return object{"data": object{"id": s.names[v], "value": s.id(v)}} }),
		"edges": s.eachEdge(func(e topology.Edge) any { return object{"data": s.link(e)} }),
	}}
}

func (s sketch) desktop() any {
	suid := func(v int) string { return strconv.Itoa(90 - v) }
	return object{"format_version": "1.0", "data": object{"name": "lab"}, "elements": object{
		"nodes": s.eachNode(func(v int) any {
			return object{"data": object{"id": suid(v), "SUID": 90 - v, "name": s.names[v]}, "position": object{"x": v}}
		}),
		"edges": s.eachEdge(func(e topology.Edge) any {
			return object{"data": object{"source": suid(e.U), "target": suid(e.V), "weight": e.Weight}}
		}),
	}}
}

func TestEveryJSONForm(t *testing.T) {
	t.Parallel()
	property.Check(t, func(t *rapid.T) {
		s := drawSketch(t)
		for _, file := range []any{
			object{"directed": false, "nodes": s.eachNode(s.node), "links": s.eachEdge(s.link)},
			object{"nodes": s.eachNode(s.id), "edges": s.eachEdge(s.link)},
			s.eachEdge(s.link),
			s.eachEdge(func(e topology.Edge) any { return []any{s.id(e.U), s.id(e.V), e.Weight} }),
			s.eachEdge(func(e topology.Edge) any { return object{"data": s.link(e)} }),
			s.adjacency(), s.dictionaries(), s.cytoscape(), s.desktop(),
		} {
			text, err := json.MarshalIndent(file, "", " ")
			if err != nil {
				t.Fatal(err)
			}
			s.check(t, "json", string(text))
		}
	})
}

// A symmetric matrix with an empty diagonal must never be taken for a list of edges.
func TestMatricesAreNeverEdges(t *testing.T) {
	t.Parallel()
	property.Check(t, func(t *rapid.T) {
		s := drawSketch(t)
		separator := rapid.SampledFrom([]string{" ", ",", ";", "\t"}).Draw(t, "separator")
		var rows []string
		for u := range s.names {
			row := slices.Repeat([]string{"0"}, len(s.names))
			s.neighbours(u, func(v int, weight float64) { row[v] = fmt.Sprint(weight) })
			rows = append(rows, strings.Join(row, ","))
		}
		checkRefused(t, topology.ReadOptions{IgnoreWeights: rapid.Bool().Draw(t, "ignore")}, []form{
			{"a.txt", strings.ReplaceAll(strings.Join(rows, "\n"), ",", separator), "adjacency matrices"},
			{"a.json", "[[" + strings.Join(rows, "],[") + "]]", "adjacency matrices"},
		})
	})
}
