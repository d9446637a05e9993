package report

import (
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestOneRunHasNoComparison(t *testing.T) {
	t.Parallel()
	page := files(t, written{recipes: []string{"pulse"}, seeds: 1, bare: true}.write(t))["report.html"]
	if n := elements(t, page)["table"]; n != 1 || strings.Contains(page, "median") { // only "What ran"
		t.Errorf("%d tables in\n%s", n, page)
	}
}

func TestLargeSweep(t *testing.T) {
	t.Parallel()
	var dirs []string
	for i := range maxGroups + 1 {
		sweep := map[string]string{"train.lr": fmt.Sprintf("<i>%d", i)}
		dirs = append(dirs, written{recipes: []string{"auto"}, seeds: 1, sweep: sweep, reached: i == 9}.write(t))
	}
	r, err := Read(dirs...)
	if err != nil {
		t.Fatal(err)
	}
	r.Brief = true
	all := filesOf(t, r)
	if got := elements(t, all["report.html"]); got["svg"] != len(dirs)+2 || got["i"] != 0 {
		t.Errorf("elements %v", got)
	}
	for name := range all {
		if filepath.Ext(name) == ".png" {
			t.Errorf("%s is drawn", name)
		}
	}
	if got := texts(all["plots/overview-1-loss.svg"]); !strings.HasSuffix(got, "|lr=&lt;i&gt;5|6 others|") {
		t.Errorf("the overview has %s", got)
	}
	if table := r.builds[0].overview(); table.Rows[0][0] != "lr=<i>9" || table.Links[0] != "network-10" {
		t.Errorf("the first row is %q and links to %s", table.Rows[0], table.Links[0])
	}
	if !r.Large() {
		t.Error("the sections are not collapsed")
	}
}

func TestNoColourRepeatsInAPlot(t *testing.T) {
	t.Parallel()
	w := written{seeds: 1}
	for i := range 2*len(colours) + 1 {
		w.recipes = append(w.recipes, fmt.Sprintf("%s-%d", strings.Repeat("long", 30), i))
	}
	r, err := Read(w.write(t))
	if err != nil {
		t.Fatal(err)
	}
	f, v := &figures{recipes: r.recipes, brief: true}, &GroupView{}
	if err := f.evaluations(v, r.builds[0].groups[0], "net"); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, file := range f.files {
		legend := regexp.MustCompile(`>long[^<]*…[^<]*`).FindAllString(string(file.Content), -1)
		names = append(names, legend...)
		for _, c := range colours[:len(legend)] {
			stroke := fmt.Sprintf("stroke:#%02X%02X%02X", c.R, c.G, c.B)
			if n := strings.Count(string(file.Content), stroke); n != 2 { // the curve and its entry in the legend
				t.Errorf("%s has %d of %s", file.Name, n, stroke)
			}
		}
	}
	if slices.Sort(names); len(slices.Compact(names)) != len(w.recipes) {
		t.Errorf("the legends have %q", names)
	}
}

func TestDivergedSeedsAreCounted(t *testing.T) {
	t.Parallel()
	if got, want := ranged([]float64{1, math.NaN(), 3}, figure), "2 (1–3; 1 NaN)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
