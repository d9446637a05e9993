package topology

import (
	"bufio"
	"fmt"
	"html"
	"io"
	"slices"
	"unicode/utf8"

	"gonum.org/v1/gonum/spatial/r2"

	"github.com/starling-ml/starling/internal/elide"
)

// Sizes of a drawing, in the units of SVG.
const (
	canvas   = 640.0
	margin   = 30.0
	largest  = 12.0 // radius of a peer
	readable = 8.0  // radius that holds its number
)

// longestLabel is the number of letters beside a peer.
const longestLabel = 24

// drawLimit is the number of edges above which a drawing is unreadable and large.
const drawLimit = 20_000

// DrawSVG writes a drawing of g. A graph that holds the ring 0, 1, ... N-1 is drawn on a circle, any
// other one by a force model that puts neighbours close to one another.
func DrawSVG(g *Graph, w io.Writer) error {
	edges := g.Edges()
	if len(edges) > drawLimit || g.N() > drawLimit {
		return fmt.Errorf("draw %d peers and %d edges: at most %d of each can be drawn", g.N(), len(edges), drawLimit)
	}
	at := place(g)
	out := bufio.NewWriter(w)
	fmt.Fprintf(out, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %g %g" role="img">`+"\n", canvas, canvas)
	fmt.Fprintf(out, "<title>%d peers, %d edges</title>\n", g.N(), len(edges))
	out.WriteString(`<g stroke="#56606b" stroke-width="1.5">` + "\n")
	for _, e := range edges {
		u, v := at[e.U], at[e.V]
		fmt.Fprintf(out, `<line x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f"/>`+"\n", u.X, u.Y, v.X, v.Y)
	}
	out.WriteString("</g>\n" + `<g fill="#0072b2" font-family="sans-serif" font-size="11" text-anchor="middle">` + "\n")
	radius := min(largest, canvas/float64(g.N()))
	inside := !slices.ContainsFunc(g.Names(), func(name string) bool { return utf8.RuneCountInString(name) > 2 })
	for i, p := range at {
		name := html.EscapeString(g.Name(i))
		fmt.Fprintf(out, `<circle cx="%.1f" cy="%.1f" r="%.1f"><title>peer %s</title></circle>`+"\n", p.X, p.Y, radius, name)
		if radius >= readable && inside {
			fmt.Fprintf(out, `<text x="%.1f" y="%.1f" fill="#fff">%s</text>`+"\n", p.X, p.Y+4, name)
		}
	}
	if radius >= readable && !inside {
		for i, label := range elide.Names(g.Names(), longestLabel) {
			drawLabel(out, label, at[i], radius)
		}
	}
	out.WriteString("</g>\n</svg>\n")
	return out.Flush()
}

// drawLabel writes a name above or below its peer, away from the centre and within the canvas.
func drawLabel(out *bufio.Writer, name string, peer r2.Vec, radius float64) {
	const letterWidth = 7.5
	half := float64(letterWidth/2*float64(utf8.RuneCountInString(name))) + 3
	x, y := min(max(peer.X, half), canvas-half), peer.Y+radius+13
	if peer.Y < canvas/2 {
		y = peer.Y - radius - 5
	}
	fmt.Fprintf(out, `<rect x="%.1f" y="%.1f" width="%.1f" height="14" rx="3" fill="#fff" opacity="0.85"/>`+"\n",
		x-half, y-11, 2*half)
	fmt.Fprintf(out, `<text x="%.1f" y="%.1f" fill="#1b1f24">%s</text>`+"\n", x, y, html.EscapeString(name))
}
