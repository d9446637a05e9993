package topology

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"gonum.org/v1/gonum/graph/formats/dot"
	"gonum.org/v1/gonum/graph/formats/dot/ast"
)

// maxSubgraphs bounds the nesting, which the parser follows on the call stack.
const maxSubgraphs = 1000

// readDOT reads one Graphviz graph. An edge may carry a weight; other attributes are for drawing.
func readDOT(d *draft, text []byte, _ string) error {
	if bytes.Count(text, []byte("{")) > maxSubgraphs {
		return fmt.Errorf("more than %d subgraphs", maxSubgraphs)
	}
	file, err := dot.ParseBytes(append(text, '\n')) // a comment on the last line needs its end
	if err != nil {
		return dotError(text, err)
	}
	if len(file.Graphs) != 1 {
		return fmt.Errorf("holds %d graphs: keep one", len(file.Graphs))
	}
	d.directed = file.Graphs[0].Directed
	r := dotReader{draft: d, text: text, standard: 1}
	if _, err = r.statements(file.Graphs[0].Stmts); err != nil {
		return err
	}
	has := func(name []byte) bool { _, ok := d.index[string(name)]; return ok }
	for _, m := range numeralAndWord.FindAllSubmatch(text, -1) {
		if has(m[1]) && has(m[2]) && !has(m[0]) {
			return divided(m[0])
		}
	}
	return nil
}

// numeralAndWord matches a name such as 4090a, which DOT divides into two vertices, and skips quoted text.
var numeralAndWord = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\b(\d+)([\pL_][\pL\d_]*)`)

func divided(name []byte) error {
	return fmt.Errorf("DOT reads %.60q as several vertices: put the name in double quotes", name)
}

var dotPosition = regexp.MustCompile(`^(\d+):\d+: `)

// dotError replaces the parser's list of expected tokens by the line and the next step.
func dotError(text []byte, err error) error {
	m := dotPosition.FindStringSubmatch(err.Error())
	if m == nil {
		if strings.Contains(err.Error(), "undirected graph") {
			return errors.New("undirected graph with a directed edge: write -- for ->")
		}
		return fmt.Errorf("not valid DOT: %.200q", err.Error())
	}
	number := 0
	for line := range bytes.Lines(text) {
		if number++; strconv.Itoa(number) == m[1] && !strings.Contains(err.Error(), "end-of-file") {
			return fmt.Errorf("%d: not valid DOT in %.60q: write graph { a -- b }, with straight double quotes around "+
				"names that have other characters than letters, digits and _", number, bytes.TrimSpace(line))
		}
	}
	return fmt.Errorf("%d: the DOT ends early: the file is empty or truncated, or a } is missing", max(number, 1))
}

// dotReader walks the syntax tree of the parser. gonum's own walk recurses along every chain a -- b -- c
// and multiplies subgraphs without a limit.
type dotReader struct {
	*draft
	text     []byte  // until checkNumeral has searched it
	standard float64 // the weight that edge [weight=...] has set in this subgraph or an enclosing one
}

// statements returns the peers that they name, which are the ends of an edge at a subgraph.
func (r *dotReader) statements(list []ast.Stmt) ([]int, error) {
	defer func(outer float64) { r.standard = outer }(r.standard)
	var named []int
	for _, statement := range list {
		var more []int
		var err error
		switch s := statement.(type) {
		case *ast.NodeStmt:
			more, err = r.vertex(s.Node)
		case *ast.EdgeStmt:
			more, err = r.chain(s)
		case *ast.AttrStmt:
			if s.Kind == ast.EdgeKind {
				r.standard, err = r.weightOf(s.Attrs)
			}
		case *ast.Subgraph:
			more, err = r.statements(s.Stmts)
		}
		if err != nil {
			return nil, err
		}
		named = append(named, more...)
	}
	return named, nil
}

// chain joins the vertices of a -- b -- c one after the other.
func (r *dotReader) chain(s *ast.EdgeStmt) ([]int, error) {
	weight, err := r.weightOf(s.Attrs)
	if err != nil {
		return nil, err
	}
	from, err := r.vertex(s.From)
	if err != nil {
		return nil, err
	}
	named := from
	for to := s.To; to != nil; to = to.To {
		ends, err := r.vertex(to.Vertex)
		if err != nil {
			return nil, err
		}
		if err := r.product(from, ends, weight); err != nil {
			return nil, err
		}
		named = append(named, ends...)
		from = ends
	}
	return named, nil
}

// product joins every peer of from with every peer of ends. A few kilobytes may ask for billions.
func (r *dotReader) product(from, ends []int, weight float64) error {
	if len(r.edges)+len(from)*len(ends) > MaxEdges {
		return errEdges
	}
	for _, u := range from {
		for _, v := range ends {
			if err := r.add(u, v, weight); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *dotReader) vertex(v ast.Vertex) ([]int, error) {
	switch v := v.(type) {
	case *ast.Node:
		if err := r.checkNumeral(v.ID); err != nil {
			return nil, err
		}
		peer, err := r.peer(unquote(v.ID))
		return []int{peer}, err
	case *ast.Subgraph:
		return r.statements(v.Stmts)
	default:
		return nil, fmt.Errorf("vertex %v is neither a node nor a subgraph", v)
	}
}

// checkNumeral refuses a name such as gpu-1 or 10.0.0.1 without quotes, which DOT divides into several vertices. It
// examines only the first numeral that may be the rest of a name, so that reading stays linear.
func (r *dotReader) checkNumeral(id string) error {
	if r.text == nil || len(id) > maxName || !strings.HasPrefix(id, "-") && !strings.HasPrefix(id, ".") {
		return nil
	}
	whole := regexp.MustCompile(`(?:^|[\s;{])([\pL\d_.]*[\pL\d_]` + regexp.QuoteMeta(id) + `[\d.]*)`)
	m := whole.FindSubmatch(r.text)
	if r.text = nil; m != nil {
		return divided(m[1])
	}
	return nil
}

// weightOf returns the weight of an edge that has some attributes.
func (r *dotReader) weightOf(attributes []*ast.Attr) (float64, error) {
	var weights []string
	for _, a := range attributes {
		if isWeightKey(unquote(a.Key)) {
			weights = append(weights, unquote(a.Val))
		}
	}
	if weights == nil {
		return r.standard, nil
	}
	return r.weight(weights...)
}

var (
	dotUnescape = strings.NewReplacer(`\"`, `"`, `\\`, `\`, "\\\n", "")
	dotEscape   = strings.NewReplacer(`"`, `\"`, `\`, `\\`)
)

// unquote returns the text of a DOT identifier.
func unquote(id string) string {
	if len(id) < 2 || id[0] != '"' {
		return id
	}
	return dotUnescape.Replace(id[1 : len(id)-1])
}

// writeDOT writes what readDOT reads, peers without neighbours included.
func writeDOT(g *Graph, w io.Writer) error {
	out := bufio.NewWriter(w)
	out.WriteString("strict graph {\n  // Node definitions.\n")
	ids := make([]string, g.N())
	for v := range ids {
		if ids[v] = g.Name(v); g.Names() != nil {
			ids[v] = `"` + dotEscape.Replace(ids[v]) + `"`
		}
		fmt.Fprintf(out, "  %s;\n", ids[v])
	}
	out.WriteString("\n  // Edge definitions.\n")
	for _, e := range g.Edges() {
		fmt.Fprintf(out, "  %s -- %s", ids[e.U], ids[e.V])
		if e.Weight != 1 {
			fmt.Fprintf(out, " [weight=%s]", strconv.FormatFloat(e.Weight, 'f', -1, 64)) // DOT has no exponents
		}
		out.WriteString(";\n")
	}
	out.WriteString("}\n")
	return out.Flush()
}
