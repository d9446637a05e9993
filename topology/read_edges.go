package topology

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// maxLine is the length limit of a line of an edge list in bytes.
const maxLine = 64 << 10

// declaration starts a line that names one vertex. Such lines keep the order of the vertices and those without edges,
// and other programs skip them as comments.
const declaration = "#:vertex "

// edgeReader reads an edge list: "u v" or "u v weight" a line, perhaps after the number of peers or a header. Every
// line is an undirected edge, and may be repeated the other way round as decentralizepy does.
type edgeReader struct {
	*draft
	separator byte
	line      int
	rows      int   // edges read
	count     int   // the number of peers that the file gives, or 0
	declared  bool  // the file declares its vertices
	firstLine []int // on which each vertex appears
	title     error // of the first line with one cell, which is valid only above a header
	hashed    int   // the first comment that starts like a name such as #1, or 0
	header    []string
	ends      [2]int // the columns of the two vertices
}

var separatorLine = regexp.MustCompile(`^"?(?i:sep)=([\t -~])"?[,;\t]*\n`)

func readEdges(d *draft, file []byte, extension string) error {
	text := string(file)
	r := edgeReader{draft: d, ends: [2]int{0, 1}}
	if m := separatorLine.FindStringSubmatch(text[:min(len(text), 100)]); m != nil {
		r.separator, text = m[1][0], text[len(m[0])-1:]
	} else {
		r.separator = separatorOf(text, extension)
	}
	var cells []string
	for line := range strings.Lines(text) {
		var err error
		if r.line++; len(line) > maxLine {
			return fmt.Errorf("%d: longer than %d bytes", r.line, maxLine)
		}
		if name, ok := strings.CutPrefix(line, declaration); ok {
			name, _, _ = cutCell(name, blanks)
			r.declared = true
			_, err = r.vertex(name)
		} else if cells = cellsOf(cells[:0], line, r.separator); len(cells) > 0 {
			err = r.row(cells)
		} else if r.hashed == 0 && len(line) > 1 && line[0] == '#' && !startsComment(line, 0) {
			r.hashed = r.line
		}
		if err != nil {
			return r.explain(err, text)
		}
	}
	return r.finish()
}

// explain adds the line to an error, or replaces it by an earlier cause.
func (r *edgeReader) explain(err error, text string) error {
	if r.count == 0 && r.header == nil && isMatrix(text, r.separator) {
		return fmt.Errorf("%d: %w; %w", r.line, err, errMatrix)
	}
	if r.title != nil {
		return r.title
	}
	return fmt.Errorf("%d: %w", r.line, err)
}

var errMatrix = errors.New("adjacency matrices and adjacency lists are not read: list one edge a line, " +
	"as networkx.write_edgelist does")

// isMatrix reports whether an edge list has about as many rows as its first row has cells.
func isMatrix(text string, separator byte) bool {
	rows, columns := 0, 0
	for line := range strings.Lines(text) {
		cells := cellsOf(nil, line[:min(len(line), maxLine)], separator)
		if rows == 0 {
			columns = len(cells)
		}
		if rows += min(len(cells), 1); rows > columns+1 {
			return false
		}
	}
	return columns > 2 && rows >= columns
}

func (r *edgeReader) row(cells []string) error {
	if r.rows == 0 && r.header == nil && !r.declared {
		if taken, err := r.preamble(cells); taken || err != nil {
			return err
		}
	}
	if r.title != nil {
		return r.title
	}
	weights, err := r.weights(cells)
	if err != nil {
		return err
	}
	weight, err := r.weight(weights...)
	if err != nil {
		return err
	}
	var ends [2]int
	for i, column := range r.ends {
		if ends[i], err = r.vertex(cells[column]); err != nil {
			return err
		}
	}
	r.rows++
	return r.add(ends[0], ends[1], weight)
}

func (r *edgeReader) vertex(name string) (int, error) {
	v, err := r.peer(name)
	if err == nil && v == len(r.firstLine) {
		r.firstLine = append(r.firstLine, r.line)
	}
	return v, err
}

// endColumns are the usual headings of the two vertices of an edge.
var endColumns = [][2]string{
	{"source", "target"}, {"from", "to"}, {"src", "dst"}, {"source", "destination"}, {"quelle", "ziel"}, {"von", "nach"},
}

// preamble takes a title, the number of peers or a header, and reports whether the row was one of them.
func (r *edgeReader) preamble(cells []string) (bool, error) {
	if len(cells) == 1 {
		n, err := strconv.Atoi(cells[0])
		switch {
		case r.count > 0:
			return false, nil
		case err == nil && (n < 1 || n > MaxPeers):
			return false, fmt.Errorf("%q is not a number of peers: give 1 to %d", cells[0], MaxPeers)
		case err == nil:
			r.count = n
		case r.title == nil:
			r.title = fmt.Errorf("%d: %.60q is not an edge or a number of peers: start a comment with #", r.line, cells[0])
		}
		return true, nil
	}
	for _, pair := range endColumns {
		var ends [2]int
		for i, heading := range pair {
			ends[i] = slices.IndexFunc(cells, func(cell string) bool { return strings.EqualFold(cell, heading) })
		}
		if min(ends[0], ends[1]) >= 0 {
			r.header, r.ends, r.title = slices.Clone(cells), ends, nil
			return true, nil
		}
	}
	return false, nil
}

// dictionaryEntry matches a key and the start of its value in a dictionary as Python prints it.
var dictionaryEntry = regexp.MustCompile(`['"](\w+)['"]\s*:\s*(?:\w+\.\w+\()?['"]?([^,)}'"]*)`)

// weights checks the shape of a row and returns the weights in it. Under a header, a number in a column that does not
// identify the edge counts as a weight, whatever the language of its heading.
func (r *edgeReader) weights(cells []string) (weights []string, err error) {
	if len(cells) <= max(r.ends[0], r.ends[1]) || len(cells) > max(3, len(r.header)) ||
		len(cells) == 3 && len(r.header) < 3 && !isWeight(cells[2]) {
		return nil, fmt.Errorf("%.80q is not an edge: give two peers and perhaps a weight; quote names with spaces, "+
			"and head other columns with source, target", strings.Join(cells, string(r.separator)))
	}
	for i, cell := range cells {
		heading := "weight"
		if i < len(r.header) {
			heading = strings.ToLower(r.header[i])
		}
		identifies := heading == "" && i == 0 || slices.Contains([]string{"id", "key", "index", "label"}, heading)
		switch {
		case i == r.ends[0] || i == r.ends[1] || identifies:
		case strings.HasPrefix(cell, "{"):
			for _, entry := range dictionaryEntry.FindAllStringSubmatch(cell, -1) {
				if isWeightKey(entry[1]) {
					weights = append(weights, entry[2])
				}
			}
		case isWeightKey(heading) || isWeight(cell):
			weights = append(weights, cell)
		}
	}
	return weights, nil
}

// finish checks what only the whole file shows.
func (r *edgeReader) finish() error {
	if u, v, found := r.names().alike(); found && !r.declared {
		return fmt.Errorf("%d: %q is almost %q of line %d: spell one peer the same way, or give two peers distinct names",
			r.firstLine[v], r.list[v], r.list[u], r.firstLine[u])
	}
	if err := r.checkNames(); err != nil {
		return err
	}
	switch {
	case r.title != nil:
		return r.title
	case r.count > 0:
		return r.applyCount()
	case r.n == 0:
		return errors.New("1: the file has no edges: give two peers a line")
	case r.header != nil || r.declared || r.rows < 2:
		return nil
	}
	first := fmt.Sprintf("%d: %s %s", r.firstLine[0], r.names().shown(0), r.names().shown(1))
	const decide = `delete the line, or put a line "source target" above it if it is an edge`
	if r.firstRowCounts() {
		return fmt.Errorf("%s may be the numbers of peers and edges: %s", first, decide)
	}
	recurs := slices.ContainsFunc(r.edges[1:], func(e Edge) bool { return min(e.U, e.V) < 2 })
	if !recurs && !isNumber(r.list[0]) {
		return fmt.Errorf("%s may be a header, because no other edge has these peers: %s", first, decide)
	}
	return nil
}

// checkNames refuses the names that show a line to be something else than it was read as.
func (r *edgeReader) checkNames() error {
	if r.declared {
		return nil
	}
	numbers := 0
	for _, name := range r.list {
		if isNumber(name) {
			numbers++
		}
	}
	for v, name := range r.list {
		var cause string
		switch {
		case name == "--" || name == "->":
			cause = "is DOT's sign for an edge: remove it, or put graph { } around the edges in a .dot file"
		case name == "#N/A" || name == "NaN" || name == "NA" && numbers == r.n-1:
			cause = "is a missing value: name the peer, or delete the line"
		case r.header != nil && name == r.header[r.ends[0]] && r.sameLine(v, r.header[r.ends[1]]):
			cause = "repeats the header: delete the line"
		case name[0] == '#' && r.hashed > 0:
			cause = fmt.Sprintf("starts with #, but line %d is read as a comment: put such names in quotes", r.hashed)
		default:
			continue
		}
		return fmt.Errorf("%d: %q %s", r.firstLine[v], name, cause)
	}
	return nil
}

// sameLine reports whether vertex v and the vertex with a name first appear on the same line.
func (r *edgeReader) sameLine(v int, name string) bool {
	u, ok := r.index[name]
	return ok && r.firstLine[u] == r.firstLine[v]
}

// firstRowCounts reports whether the first row fits as the number of vertices and the number of edges that follow.
func (r *edgeReader) firstRowCounts() bool {
	n, err := strconv.Atoi(r.list[0])
	if err != nil || r.list[1] != strconv.Itoa(r.rows-1) {
		return false
	}
	seen := map[int]bool{}
	for _, e := range r.edges[1:] {
		seen[e.U], seen[e.V] = true, true
	}
	return len(seen) == n
}

// applyCount checks the vertices against the number of peers. They are 0 to count-1, some perhaps without edges, or
// else exactly count names. Names must not include 0, so that a mistyped number is not taken for one.
func (r *edgeReader) applyCount() error {
	numbers := make([]int, r.n)
	for v, name := range r.list {
		number, err := strconv.Atoi(name)
		if numbers[v] = number; err == nil && 0 <= number && number < r.count {
			continue
		}
		if _, zero := r.index["0"]; !zero && r.n == r.count {
			return nil
		}
		return fmt.Errorf("%d: %q is not a peer: peers are 0 to %d; to use the %d names in the edges, "+
			"delete the line with the number of peers", r.firstLine[v], name, r.count-1, r.n)
	}
	for i, e := range r.edges {
		r.edges[i].U, r.edges[i].V = numbers[e.U], numbers[e.V]
	}
	r.n, r.list = r.count, nil
	return nil
}

// writeEdges writes what readEdges reads.
func writeEdges(g *Graph, w io.Writer) error {
	out := bufio.NewWriter(w)
	if g.Names() == nil {
		fmt.Fprintf(out, "%d\n", g.N())
	}
	cells := make([]string, g.N())
	for v := range cells {
		if cells[v] = g.Name(v); strings.ContainsFunc(cells[v], needsQuotes) {
			cells[v] = `"` + strings.ReplaceAll(cells[v], `"`, `""`) + `"`
		}
		if g.Names() != nil {
			fmt.Fprintf(out, "%s%s\n", declaration, cells[v])
		}
	}
	for _, e := range g.Edges() {
		if e.Weight == 1 {
			fmt.Fprintf(out, "%s %s\n", cells[e.U], cells[e.V])
		} else {
			fmt.Fprintf(out, "%s %s %v\n", cells[e.U], cells[e.V], e.Weight)
		}
	}
	return out.Flush()
}

func needsQuotes(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`"#%/,;|({`, r) }
