package topology

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// matrixLimit is the number of peers whose adjacency matrix fits a terminal.
const matrixLimit = 36

// DrawText writes a line for each peer with its neighbours, and the matrix of the edges beside it while
// it fits a terminal.
func DrawText(g *Graph, w io.Writer) error {
	out := bufio.NewWriter(w)
	width := 0
	for v := range g.N() {
		width = max(width, utf8.RuneCountInString(g.names.shown(v)))
	}
	for u := range g.N() {
		fmt.Fprintf(out, "%*s  ", width, g.names.shown(u))
		if g.N() <= matrixLimit {
			for v := range g.N() {
				out.WriteString(cell(g, u, v))
			}
			out.WriteString("  ")
		}
		var neighbours []string
		for _, v := range g.Neighbours(u) {
			neighbours = append(neighbours, g.names.shown(v))
		}
		fmt.Fprintln(out, strings.Join(neighbours, " "))
	}
	return out.Flush()
}

func cell(g *Graph, u, v int) string {
	switch {
	case u == v:
		return `\ `
	case g.Has(u, v):
		return "# "
	default:
		return ". "
	}
}
