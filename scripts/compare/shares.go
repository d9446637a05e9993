package main

import (
	"cmp"
	"fmt"
	"slices"
)

// shares is the table of seconds to the target by the number of slow peers. The recipe whose worst case is fastest
// comes first.
func (g grid) shares() string {
	columns := []scene{{name: "alone"}, {name: "0-of-2"}, {name: "1-of-2"}}
	for slow := range 8 {
		columns = append(columns, scene{name: fmt.Sprintf("%d-of-8", slow)})
	}
	worst := func(recipe string) (longest float64) {
		for _, s := range columns {
			longest = max(longest, g.seconds(s, recipe))
		}
		return longest
	}
	g.recipes = slices.SortedStableFunc(slices.Values(g.recipes), func(a, b string) int {
		return cmp.Compare(worst(a), worst(b))
	})
	return g.table(columns, g.seconds, "%.1f")
}
