package topology_test

import (
	"bytes"
	"encoding/xml"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/topology"
)

// path returns a path through vertices with the given names.
func path(t *testing.T, names ...string) *topology.Graph {
	t.Helper()
	g := topology.New(len(names))
	err := g.SetNames(names)
	for v := 1; v < len(names); v++ {
		err = errors.Join(err, g.Add(v-1, v, 1))
	}
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestVertex(t *testing.T) {
	t.Parallel()
	const none = -1
	for _, c := range []struct {
		names, name string
		want        int
	}{
		{"0 1 2", "2", 2},
		{"0 1 2", "3", none},
		{"1 2 3", "1", 0},
		{"1 2 3", "3", 2},
		{"1 2 3", "0", none},
		{"01 02 03", "1", none},
		{"1.0 2.0 3.0", "1", none},
		{"a 7 c", "1", none},
		{"a inf c", "1", 1},
		{"a b ö", "o\u0308", 2},
		{"a b c", "A", none},
		{"a b c", "-1", none},
	} {
		got, err := path(t, strings.Fields(c.names)...).Vertex(c.name)
		if (err != nil) != (c.want == none) || err == nil && got != c.want {
			t.Errorf("%s among %s is %d (%v), want %d", c.name, c.names, got, err, c.want)
		}
	}
}

func TestSetNames(t *testing.T) {
	t.Parallel()
	if g := path(t, "0", "1"); g.Names() != nil || g.ListNames() != "0 to 1" {
		t.Errorf("indexes became the names %q", g.Names())
	}
	long := path(t, strings.Split("abcdefghijklmnop", "")...)
	if got := long.ListNames(); got != "a, b, c, d, e, f, g, h, i, j, ..., p" {
		t.Error(got)
	}
	for _, bad := range [][]string{{"a"}, {"a", "a"}, {"a", " "}, {"a", "b\nc"}} {
		if g := topology.New(2); g.SetNames(bad) == nil || g.Names() != nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestReorder(t *testing.T) {
	t.Parallel()
	g := path(t, "a", "b", "c")
	if h, err := g.Reorder([]string{"b", "c", "a"}); err != nil || describe(h) != "b|c|a: b~c b~a" {
		t.Errorf("%v, %v", h, err)
	}
	for _, bad := range [][]string{{"a"}, {"a", "a", "b"}, {"a", "b", "x"}} {
		if _, err := g.Reorder(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestDerivedGraphsKeepNames(t *testing.T) {
	t.Parallel()
	g := path(t, "a", "b", "c", "d")
	derived := []*topology.Graph{topology.Reroute(g, func(u, v int) bool { return u+v == 1 })}
	for _, kind := range topology.ScheduleKinds() {
		h, err := topology.ScheduleGraph(topology.ScheduleSpec{Kind: kind}, g)
		if err != nil {
			t.Fatal(err)
		}
		derived = append(derived, h)
	}
	for i, h := range derived {
		if !slices.Equal(h.Names(), g.Names()) {
			t.Errorf("graph %d has the names %q", i, h.Names())
		}
	}
}

func TestNamesAreShown(t *testing.T) {
	t.Parallel()
	g := path(t, "rack a", "gpu-1", "<b>&")
	r := topology.Inspect(g)
	_, got, _ := strings.Cut(r.String(), "\nnames")
	want := `   "rack a", gpu-1, <b>&` + "\n" + `warning losing one of the edges "rack a" -- gpu-1, gpu-1 -- <b>& splits`
	if !strings.HasPrefix(got, want) {
		t.Errorf("report %s", r)
	}
	if diff := cmp.Diff([][2]string{{"rack a", "gpu-1"}, {"gpu-1", "<b>&"}}, r.BridgeNames); diff != "" {
		t.Error(diff)
	}
	var text, svg strings.Builder
	if err := errors.Join(topology.DrawText(g, &text), topology.DrawSVG(g, &svg)); err != nil {
		t.Fatal(err)
	}
	if line := `   gpu-1  # \ #   "rack a" <b>&` + "\n"; !strings.Contains(text.String(), line) {
		t.Errorf("drawing\n%s", &text)
	}
	var drawing struct {
		Labels []string `xml:"g>text"`
	}
	if err := xml.Unmarshal([]byte(svg.String()), &drawing); err != nil || !slices.Equal(drawing.Labels, g.Names()) {
		t.Errorf("labels %q, %v", drawing.Labels, err)
	}
}

func TestSimilarNamesAreReported(t *testing.T) {
	t.Parallel()
	if w := topology.Inspect(path(t, "a", "A")).Warnings; len(w) != 1 || !strings.HasPrefix(w[0], `"a" and "A" are`) {
		t.Errorf("warnings %q", w)
	}
}

func TestNamesSurviveEveryFormat(t *testing.T) {
	t.Parallel()
	pieces := rapid.SampledFrom(append(strings.Split(`a1 ,;|"'\#%/(){}[]<>-.=:é東`, ""), "source", "target", "graph"))
	name := rapid.Map(rapid.SliceOfN(pieces, 1, 4), func(p []string) string { return strings.Join(p, "") })
	property.Check(t, func(t *rapid.T) {
		g := drawGraph(t, 6)
		names := rapid.SliceOfNDistinct(name, g.N(), g.N(), rapid.ID).Draw(t, "names")
		names[0] += "x" // a file orders its vertices by number if all are numbers
		if g.SetNames(names) != nil {
			return
		}
		for _, format := range topology.Formats() {
			var out bytes.Buffer
			if err := topology.Write(g, format, &out); err != nil {
				t.Fatal(err)
			}
			again, err := read("x."+format, out.String(), topology.ReadOptions{})
			if err != nil || describe(again) != describe(g) {
				t.Fatalf("%v of\n%s", err, &out)
			}
		}
	})
}

func TestErrorsUseNames(t *testing.T) {
	t.Parallel()
	checkRefused(t, topology.ReadOptions{}, []form{
		{"a.edges", "1 2\n2 3\n3 3\n", "a.edges:3: edge 3-3: a peer is not its own neighbour"},
		{"a.edges", "2 1\n3 2 5\n2 3 6\n", "edge 2-3 has weights 5 and 6"},
		{"a.dot", "digraph { 3 -> 2 -> 1 -> 2 }", "edge 3->2 has no 2->3"},
		{"a.dot", `digraph { "rack a" -> b }`, `edge "rack a"->b has no b->"rack a"`},
		{"a.json", `[[[0,1],[0,1]]]`, "edge (0, 1)-(0, 1): a peer is not"},
	})
	if err := path(t, "a", "b").Add(1, 1, 1); err == nil || !strings.HasPrefix(err.Error(), "edge b-b: ") {
		t.Errorf("error %v", err)
	}
	star, err := read("a.edges", "1 9\n2 9\n3 9\n", topology.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if w := topology.Inspect(star).Warnings; len(w) == 0 || !strings.HasPrefix(w[0], "peer 9 is a hub") {
		t.Errorf("warnings %q", w)
	}
}

func TestLabelsStayOnTheCanvas(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("ö", 100)
	var svg bytes.Buffer
	if err := topology.DrawSVG(path(t, long+"a", long+"b", long+"c"), &svg); err != nil {
		t.Fatal(err)
	}
	var drawing struct {
		Boxes []struct {
			X     float64 `xml:"x,attr"`
			Y     float64 `xml:"y,attr"`
			Width float64 `xml:"width,attr"`
		} `xml:"g>rect"`
		Titles []string `xml:"g>circle>title"`
		Labels []string `xml:"g>text"`
	}
	if err := xml.Unmarshal(svg.Bytes(), &drawing); err != nil || len(drawing.Boxes) != 3 {
		t.Fatalf("%d labels, %v", len(drawing.Boxes), err)
	}
	for _, box := range drawing.Boxes {
		if box.X < 0 || box.X+box.Width > 640 || box.Y < 0 || box.Y+14 > 640 {
			t.Errorf("label at %+v", box)
		}
	}
	if drawing.Labels[0] == drawing.Labels[1] {
		t.Errorf("two peers have the label %q", drawing.Labels[0])
	}
	if drawing.Titles[0] != "peer "+long+"a" {
		t.Errorf("the title %q lacks the whole name", drawing.Titles[0])
	}
}
