package summing

import (
	"cmp"
	"slices"
)

// cover returns disjoint tasks that hold as many parts as possible, in the order of the batch. This is weighted
// interval scheduling. Of equal tasks, it takes the first.
func cover(tasks []Task) []Task {
	tasks = slices.Clone(tasks)
	slices.SortStableFunc(tasks, func(a, b Task) int { return cmp.Compare(a.end(), b.end()) })
	endingBy := func(part int) int {
		count, _ := slices.BinarySearchFunc(tasks, part+1, func(t Task, end int) int { return cmp.Compare(t.end(), end) })
		return count
	}
	most := make([]int, len(tasks)+1) // most[i] is the result's parts for the first i tasks
	for i, t := range tasks {
		most[i+1] = max(most[i], most[endingBy(t.First)]+t.Count)
	}
	var chosen []Task
	for i := len(tasks); i > 0; {
		if most[i] == most[i-1] {
			i--
			continue
		}
		chosen = append(chosen, tasks[i-1])
		i = endingBy(tasks[i-1].First)
	}
	slices.Reverse(chosen)
	return chosen
}

// gaps returns the ranges of a batch that a result of cover leaves out.
func gaps(covered []Task, parts int) (all []Range) {
	next := 0
	for _, t := range covered {
		if t.First > next {
			all = append(all, Range{First: next, Count: t.First - next})
		}
		next = t.end()
	}
	if next < parts {
		all = append(all, Range{First: next, Count: parts - next})
	}
	return all
}
