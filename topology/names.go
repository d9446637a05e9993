package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// maxName is the length limit of a vertex name in bytes.
const maxName = 256

// names holds the names of a graph's vertices. It is never modified, so graphs may share it.
type names struct {
	list    []string // nil if each vertex is called by its index
	index   map[string]int
	numeric bool // some name is a number
}

// Names returns the name of each vertex, or nil if each is called by its index. The caller must not change it.
func (g *Graph) Names() []string { return g.names.list }

// Name returns the name of vertex v, which is its index unless a topology file or SetNames gave another.
func (g *Graph) Name(v int) string { return g.names.of(v) }

func (n names) of(v int) string {
	if n.list == nil {
		return strconv.Itoa(v)
	}
	return n.list[v]
}

// SetNames gives each vertex a distinct, printable name.
func (g *Graph) SetNames(list []string) error {
	if len(list) != g.N() {
		return fmt.Errorf("%d names for %d vertices: give one for each", len(list), g.N())
	}
	n := names{list: make([]string, len(list)), index: make(map[string]int, len(list))}
	indexes := true
	for v, name := range list {
		name = canonical(name)
		if err := checkName(name); err != nil {
			return err
		}
		if _, twice := n.index[name]; twice {
			return fmt.Errorf("two vertices are called %q: rename one", name)
		}
		n.list[v], n.index[name] = name, v
		n.numeric = n.numeric || isNumber(name)
		indexes = indexes && name == strconv.Itoa(v)
	}
	if g.names = n; indexes {
		g.names = names{}
	}
	return nil
}

// Vertex returns the index of the vertex that has a name. A number is taken as an index only if no name is a number,
// so that it never means another vertex than the one that a topology file calls so.
func (g *Graph) Vertex(name string) (int, error) {
	if v, ok := g.names.index[canonical(name)]; ok {
		return v, nil
	}
	if v, err := strconv.Atoi(name); err == nil && !g.names.numeric && 0 <= v && v < g.N() {
		return v, nil
	}
	return 0, fmt.Errorf("no vertex is called %q: vertices are %s", name, g.ListNames())
}

// ListNames returns the names of the vertices for a message, abbreviated if there are many.
func (g *Graph) ListNames() string {
	if g.names.list == nil {
		return fmt.Sprintf("0 to %d", g.N()-1)
	}
	return g.names.summary()
}

// summary lists the first names and the last.
func (n names) summary() string {
	const most = 12
	var shown []string
	for v := range min(len(n.list), most) {
		shown = append(shown, n.shown(v))
	}
	if len(n.list) > most {
		shown[most-2], shown[most-1] = "...", n.shown(len(n.list)-1)
	}
	return strings.Join(shown, ", ")
}

// shown returns the name of v for messages: in quotes if it could be read as several names.
func (n names) shown(v int) string {
	name := n.of(v)
	tuple := strings.HasPrefix(name, "(") && strings.HasSuffix(name, ")")
	if !tuple && strings.ContainsAny(name, ` ,"`) {
		return strconv.Quote(name)
	}
	return name
}

// edge returns an edge for messages.
func (n names) edge(u, v int) string {
	if strings.Contains(n.of(u)+n.of(v), "-") {
		return n.shown(u) + " -- " + n.shown(v)
	}
	return n.shown(u) + "-" + n.shown(v)
}

// canonical removes the differences between names that a reader cannot see.
func canonical(name string) string {
	return norm.NFC.String(strings.ReplaceAll(strings.TrimSpace(name), "\u00a0", " "))
}

// checkName refuses a name that is unsafe to print.
func checkName(name string) error {
	hidden := func(r rune) bool { // some scripts and emoji need the joiners
		return !unicode.IsGraphic(r) && r != '\u200c' && r != '\u200d'
	}
	switch {
	case name == "":
		return errors.New("a vertex has an empty name: name it")
	case len(name) > maxName:
		return fmt.Errorf("vertex name %.40q... is longer than %d bytes: shorten it", name, maxName)
	case strings.ContainsRune(name, unicode.ReplacementChar):
		return fmt.Errorf("vertex name %q is neither UTF-8 nor Windows-1252: save the file in UTF-8", name)
	case strings.ContainsFunc(name, hidden):
		return fmt.Errorf("vertex name %q has a control or invisible character: remove it", name)
	}
	return nil
}

// alike returns the first two vertices whose names differ only in letter case, width, final punctuation or the zeros
// of a whole number.
func (n names) alike() (u, v int, found bool) {
	seen := make(map[string]int, len(n.list))
	for v, name := range n.list {
		key := strings.TrimRight(strings.ToLower(norm.NFKC.String(name)), ".,;")
		if whole, fraction, _ := strings.Cut(key, "."); isNumber(key) && strings.Trim(fraction, "0") == "" {
			key = cmp.Or(strings.TrimLeft(whole, "0"), "0") // 1, 01 and pandas' 1.0
		}
		if u, ok := seen[key]; ok {
			return u, v, true
		}
		seen[key] = v
	}
	return 0, 0, false
}

// isNumber reports whether text is a decimal number. Words such as "inf" and "nan" are not.
func isNumber(text string) bool {
	if strings.Trim(text, "0123456789+-.eE") != "" {
		return false
	}
	_, err := strconv.ParseFloat(text, 64)
	return err == nil
}

// numericOrder returns the indexes of list in increasing order of the names if all are whole numbers, or else nil.
func numericOrder(list []string) []int {
	values, order := make([]int, len(list)), make([]int, len(list))
	for v, name := range list {
		var err error
		if values[v], err = strconv.Atoi(name); err != nil {
			return nil
		}
		order[v] = v
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(values[a], values[b]) })
	return order
}

// Reorder returns g with its vertices in the order of the given names.
func (g *Graph) Reorder(list []string) (*Graph, error) {
	if len(list) != g.N() {
		return nil, fmt.Errorf("%d names for %d vertices: list each vertex once", len(list), g.N())
	}
	d := draft{n: g.N(), edges: g.Edges(), list: make([]string, g.N())}
	order, seen := make([]int, len(list)), make([]bool, len(list))
	for i, name := range list {
		v, err := g.Vertex(name)
		if err != nil {
			return nil, err
		}
		if seen[v] {
			return nil, fmt.Errorf("vertex %s is listed twice: list each vertex once", g.names.shown(v))
		}
		order[i], seen[v], d.list[v] = v, true, g.Name(v)
	}
	d.reorder(order)
	return d.build()
}
