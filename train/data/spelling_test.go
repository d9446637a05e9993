package data_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train/data"
)

// cities returns a site whose rows go through some cities and classes.
func cities(t *testing.T, n int, names []string, classes ...string) *data.Sheet {
	t.Helper()
	return sheet(t, rows("n,city,y", n, func(i int) string {
		return fmt.Sprintf("%d,%s,%s", i%7, pick(i, names...), pick(i, classes...))
	}))
}

func TestSitesShareAValueInAnyCaseAndSpacing(t *testing.T) {
	t.Parallel()
	large := cities(t, 120, []string{"Oslo", "New York", "Gießen"}, "no rain", "rain")
	small := cities(t, 90, []string{"OSLO", "new\u00a0york", "GIESSEN"}, "No  Rain", "RAIN")
	schema := mustMerge(t, small, large)
	if got := fmt.Sprint(schema.Categories, schema.Classes); got != "map[city:[Gießen New York Oslo]] [no rain rain]" {
		t.Fatalf("the schema has %s", got)
	}
	alone, _ := large.Schema() // which a later site gets
	for _, schema := range []data.Schema{schema, alone} {
		a, b := split(t, large, schema).Train.Set, split(t, small, schema).Train.Set
		x, y := make([]float32, 4), make([]float32, 4)
		for i := range 6 {
			if a.Read(i, x) != b.Read(i, y) || !slices.Equal(x, y) || len(b.Warnings) > 0 {
				t.Errorf("row %d is %v and %v, with warnings %q", i, x, y, b.Warnings)
			}
		}
	}
	if doubts := data.Doubts([]data.Site{{Summary: large.Summary()}, {Summary: small.Summary()}}); doubts != nil {
		t.Errorf("doubts: %q", doubts)
	}
}

func TestValuesThatOneSiteDistinguishesStayApart(t *testing.T) {
	t.Parallel()
	one := cities(t, 120, []string{"MW", "kW"}, "a", "b")
	both := cities(t, 90, []string{"mW", "MW", "KW"}, "a", "A")
	schema := mustMerge(t, one, both)
	if got := fmt.Sprint(schema.Categories, schema.Classes); got != "map[city:[MW kW mW]] [A a b]" {
		t.Errorf("the schema has %s", got)
	}
	alone, _ := one.Schema()
	if _, err := both.Split(alone); err == nil || !strings.Contains(err.Error(), `the class "A"`) {
		t.Errorf("a later site with both classes: %v", err)
	}
	later := split(t, cities(t, 90, []string{"mW", "MW"}, "a", "b"), alone)
	if warnings := later.Train.Warnings; len(warnings) != 1 || !strings.Contains(warnings[0], `no category "mW"`) {
		t.Errorf("a later site with both categories: %q", warnings)
	}
}

func TestOnlyANewModelPredictsFromOtherSpellings(t *testing.T) {
	t.Parallel()
	schema, _ := cities(t, 90, []string{"Bergen", "Oslo"}, "a", "b").Schema()
	path := file(t, "new.csv", []byte("n,city\n1,Oslo\n1,OSLO\n"))
	for _, schema.Folds = range []bool{true, false} {
		in, err := data.ReadInputs(t.Context(), path, data.NewSet("t", schema), false, data.Format{})
		if err != nil {
			t.Fatal(err)
		}
		if got := in.Rows[1][1]; (got == 1) != schema.Folds || math.IsNaN(got) == schema.Folds {
			t.Errorf("with Folds %t, OSLO is category %v", schema.Folds, got)
		}
		if len(in.Warnings) != 1 || strings.Contains(in.Warnings[0], "as one category") != schema.Folds {
			t.Errorf("with Folds %t, the warnings are %q", schema.Folds, in.Warnings)
		}
	}
}

func TestSitesWithoutACommonCategoryGetAWarning(t *testing.T) {
	t.Parallel()
	names := cities(t, 120, []string{"Oslo", "Bergen", "Tromsø", ""}, "a", "b")
	for _, values := range [][]string{{"OSL", "BGO", "TOS", ""}, {"OSL"}} {
		codes := cities(t, 100, values, "a", "b")
		doubts := data.Doubts([]data.Site{{Summary: names.Summary()}, {Summary: codes.Summary()}})
		if len(doubts) != 1 || !strings.Contains(doubts[0], `column "city"`) {
			t.Errorf("doubts about %q: %q", values, doubts)
		}
	}
}
